"""Conformance checks: replay stories recorded on a real cluster against the models, and compare the logs.

This is the top layer of the models. It may import all other models, and none of them imports it.
"""
