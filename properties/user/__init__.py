"""User-defined properties: the cluster state that they see, CEL and Python predicates over it, and their monitors.

May import the rest of :mod:`kchaos.properties`, the models and the layers below them, but not the engine.
"""
