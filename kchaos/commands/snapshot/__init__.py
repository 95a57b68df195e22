"""`kchaos snapshot`, and the real cluster that `run` and `up` start from."""
