"""The metrics of kube-state-metrics."""
