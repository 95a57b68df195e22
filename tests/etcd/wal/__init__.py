"""Tests of `kchaos etcd wal`."""
