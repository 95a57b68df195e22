"""Holds the reference etcd to real ones: both answer the same generated sequences (docs/trust/etcd-model.md)."""
