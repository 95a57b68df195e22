"""The story of what followed a cause, and what the cluster waits for.

``narrator`` and what it imports run from the start of `kchaos up`, and so import little. The rest runs for a page.
"""
