"""The Kubernetes API as data: kinds, JSON trees, selectors, quantities, defaults and validation.

This is the lowest model layer, so it imports none of the others.
"""
