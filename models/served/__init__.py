"""What a cluster needs beyond a simulation when real clients use it."""
