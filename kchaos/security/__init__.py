"""The security tools: `kchaos rbac`, `kchaos certs` and `kchaos security`."""
