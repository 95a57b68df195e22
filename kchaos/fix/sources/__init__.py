"""Carries edits of rendered objects over to the values, bases and overlays that they were rendered from.

Each step is a guess until rendering again shows the wanted field.
"""
