"""Clients for etcd's API, by gRPC and by its JSON gateway."""
