"""The model of kube-controller-manager, with one module per controller.

Larger controllers keep their pure decision functions in modules with the same prefix, such as ``job_decide``. Of the
model layers, this package may import client, apiserver, security and api.
"""
