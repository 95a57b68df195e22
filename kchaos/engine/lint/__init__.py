"""Finds mistakes in manifests and kchaos.yaml that show without injecting a fault.

Of the engine it may import `simulation` and whatever that may import.
"""
