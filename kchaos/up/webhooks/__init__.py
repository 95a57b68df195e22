"""Calls real admission and conversion webhooks for a served cluster."""
