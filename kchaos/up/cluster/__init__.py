"""Boots the cluster to serve, applies its files, and keeps it in step with real time."""
