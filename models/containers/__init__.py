"""What simulated containers answer: logs, commands, ports and resource usage."""
