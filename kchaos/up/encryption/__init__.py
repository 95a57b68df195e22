"""Encryption at rest: the EncryptionConfiguration and a served cluster's keys."""
