"""Serves a cluster's metrics and targets to Prometheus."""
