"""Boots several clusters, and runs one scenario on them with one clock."""
