"""Faults for a real etcd cluster, each with evidence of its effect.

Network faults use Toxiproxy and process faults use signals. May import the rest of `kchaos.nemesis`, `kchaos.real` and
the layers below it.
"""
