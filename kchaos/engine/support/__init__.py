"""Deals with the operating system: signals (Ctrl-C), worker processes and output folders.

It may import nothing else of the engine.
"""
