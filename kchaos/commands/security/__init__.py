"""`kchaos security`."""
