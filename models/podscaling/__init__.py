"""Pod autoscalers that are installed beside Kubernetes: KEDA and the VerticalPodAutoscaler."""
