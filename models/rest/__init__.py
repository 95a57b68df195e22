"""The complete API machinery of a served cluster: every verb, option and subresource of the real server."""
