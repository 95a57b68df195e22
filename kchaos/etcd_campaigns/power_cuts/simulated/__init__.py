"""Crash points of simulated etcd members: every call to a disk, and every state that a power cut may leave after it."""
