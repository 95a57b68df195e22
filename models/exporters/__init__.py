"""What the components of a cluster tell Prometheus, under their real names. Nothing here changes a cluster."""
