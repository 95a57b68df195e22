"""The model of kube-apiserver: the store, the watch caches and the request path.

Of the model layers, this package may import security and api.
"""
