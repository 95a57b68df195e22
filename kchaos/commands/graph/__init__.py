"""`kchaos graph`."""
