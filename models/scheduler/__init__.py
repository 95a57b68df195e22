"""The model of kube-scheduler: filtering, scoring and preemption.

``engine`` makes the decisions, and ``shell`` runs the queue and talks to the API server. Of the model layers, this
package may import controllers, client, apiserver, security and api.
"""
