"""What kchaos knows of etcd: its files, its API, how to start and break it, and how to check a history of it.

The campaigns are in :mod:`kchaos.etcd_campaigns`, and the simulated etcd is :mod:`kchaos.models.etcd`.
"""
