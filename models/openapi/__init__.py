"""What is known about each served kind: its names and schema, discovery, OpenAPI and typed decoding."""
