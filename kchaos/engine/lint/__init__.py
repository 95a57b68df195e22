"""Finds mistakes in manifests and kchaos.yaml that show without injecting a fault.

Within the engine, it may import `simulation` and the layers below it.
"""
