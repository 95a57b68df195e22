"""`kchaos verify`."""
