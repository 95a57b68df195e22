"""Checks the cluster's properties during a controller's run, and works out its smallest role."""
