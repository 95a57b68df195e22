"""The story page: a timeline of causes and their effects, and what the cluster is waiting for.

``narrator`` and what it imports run from the start of `kchaos up`, and so import little. The rest runs for a page.
"""
