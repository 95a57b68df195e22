"""Saves and restores a served cluster: --state, saved moments, and the moment of a finding."""
