"""The proxy between the controller and the API server: records requests, and serves stale views."""
