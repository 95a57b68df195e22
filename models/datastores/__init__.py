"""Infers where a workload stores its data, and plans a volume for it."""
