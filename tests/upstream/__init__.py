"""Kubernetes' own conformance suite, unmodified, against `kchaos up`: `make conformance`."""
