"""Runs a workload and faults against a real etcd cluster, and checks what was recorded.

Within the engine, it may import only `support`.
"""
