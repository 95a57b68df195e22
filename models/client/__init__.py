"""The model of client-go: requests, informers, work queues, event recording and leader election.

Of the model layers, this package may import apiserver, security and api.
"""
