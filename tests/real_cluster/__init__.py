"""A real Kubernetes of three nodes in namespaces, and kchaos held to it. See docs/trust/real-cluster.md."""
