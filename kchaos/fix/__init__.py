"""Suggests fixes: small edits of the user's files, each simulated before it is suggested.

Start at ``suggest``. May import the engine and the layers below it, but not reports or commands.
"""
