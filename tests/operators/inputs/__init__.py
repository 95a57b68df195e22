"""What `kchaos operator` reads and saves."""
