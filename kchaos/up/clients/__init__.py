"""Points clients at a served cluster, and finds a running one by its kubeconfig."""
