"""Reads and checks the clusters file and Karmada's policies."""
