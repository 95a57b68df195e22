"""`kchaos operator`."""
