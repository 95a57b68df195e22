"""Starts, watches and removes real etcd clusters, with Toxiproxy between the members."""
