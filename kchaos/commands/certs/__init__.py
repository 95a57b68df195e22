"""`kchaos certs`."""
