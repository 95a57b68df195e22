"""Recorded API requests: their format, and how answers are compared."""
