"""`kchaos up` and `kchaos inject`."""
