"""`kchaos rbac`."""
