"""`kchaos comment`."""
