"""What simulated containers answer: logs, commands, ports and usage.

No image is run, nothing is executed on the host and no connection is made. Answers come from the objects of the
cluster and from the kubelets' state.
"""
