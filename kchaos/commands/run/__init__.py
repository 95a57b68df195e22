"""`kchaos run`."""
