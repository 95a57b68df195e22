"""Nodes that are added for pending pods and removed when idle."""
