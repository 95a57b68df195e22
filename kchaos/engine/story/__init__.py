"""Explains one recorded run as numbered sentences and as data for diagrams.

Of the engine it may import `support`.
"""
