"""The transport of logs, commands and forwarded ports: WebSocket and SPDY."""
