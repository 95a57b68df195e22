"""`ClusterMachine`, the Hypothesis state machine over a simulated cluster, and `kchaos.replay`.

It may import all of the engine except `etcd`.
"""
