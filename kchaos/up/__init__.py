"""`kchaos up`: builds a cluster, lets it follow real time, and puts it behind the HTTP server."""
