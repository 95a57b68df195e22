"""Runs a workload and faults against a real etcd cluster, and judges what was recorded.

Of the engine it may import `support`.
"""
