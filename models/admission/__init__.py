"""The admission chain of a served cluster, in the order of the real server."""
