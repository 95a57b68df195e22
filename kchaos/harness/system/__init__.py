"""Ctrl-C and SIGTERM, output folders and their locks."""
