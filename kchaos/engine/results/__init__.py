"""Builds, saves, compares and merges the result of a campaign.

Of the engine it may import `findings` and whatever that may import.
"""
