"""Chooses and runs the scenarios for several clusters, and searches for the spare capacity that they need."""
