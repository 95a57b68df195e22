"""Turns manifests into a result. `pipeline.py` drives the trip: inputs, simulation, campaign, findings, results.

May import the properties, the models and all layers below them.
"""
