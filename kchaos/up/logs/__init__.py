"""Collects the logs of a served cluster's components, and ships them to a log store."""
