"""Chooses the scenarios to try and runs them, in one process or several.

Of the engine it may import `simulation` and whatever that may import.
"""
