"""The audit log of a served cluster: which requests are logged, and their events."""
