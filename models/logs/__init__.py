"""What the components of a cluster write to their logs. Nothing here changes a cluster."""
