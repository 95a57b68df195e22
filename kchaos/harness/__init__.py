"""Deals with the operating system: signals (Ctrl-C), worker processes and output folders.

It may import no other part of the engine.
"""
