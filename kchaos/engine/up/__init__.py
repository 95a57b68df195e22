"""Runs a cluster in real time behind the HTTP layer."""
