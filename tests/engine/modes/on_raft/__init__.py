"""The cluster on a simulated etcd."""
