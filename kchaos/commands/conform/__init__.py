"""`kchaos conform`."""
