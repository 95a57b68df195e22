"""Reads what the user gives: manifests, charts, GitOps folders, kchaos.yaml and property files.

Of the engine it may import `support`.
"""
