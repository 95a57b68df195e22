"""Parses YAML and JSON into Kubernetes objects, each with its file and line.

It reads no files itself. Within the models, it imports only `api` and `scaled_objects`.
"""
