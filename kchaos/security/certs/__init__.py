"""`kchaos certs check`: finds the certificates of a folder or a cluster, judges them, and plans their renewal."""
