"""A small input for each change between versions of Kubernetes that can alter a verdict."""
