"""Assembles API servers, controller managers and schedulers on a store: memory, real etcd or simulated etcd."""
