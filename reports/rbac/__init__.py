"""The answers of `kchaos rbac`, as text and as JSON."""
