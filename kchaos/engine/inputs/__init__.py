"""Reads the user's input: manifests, charts, GitOps folders, kchaos.yaml and property files.

Within the engine, it may import only `support`.
"""
