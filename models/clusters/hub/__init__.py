"""The hub that places replicas in clusters, and moves them when one is lost."""
