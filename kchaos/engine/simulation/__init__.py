"""Boots the application once and runs one scenario on it.

Of the engine it may import `environment`, `inputs`, `story` and `support`.
"""
