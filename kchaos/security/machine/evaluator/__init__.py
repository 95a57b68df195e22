"""What Kubernetes' documentation says that a request gets, worked out on a state of its own.

Nothing here may import the models: a mistake that both shared would go unseen.
"""
