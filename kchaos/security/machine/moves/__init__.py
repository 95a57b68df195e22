"""What the rules of the security state machine do. Each move sends a few requests that lie close to a boundary."""
