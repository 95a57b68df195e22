"""Runs the members of a real etcd as containers."""
