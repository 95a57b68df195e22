"""The HTTP layer of a served cluster: TLS, routing, encodings and streams. It decides nothing about objects."""
