"""Suggestions for names that the user may have mistyped."""

from __future__ import annotations

import difflib
from collections.abc import Iterable

_LISTED = 6


def similar(name: str, names: Iterable[str], count: int = 3, cutoff: float = 0.6) -> list[str]:
    """Return the most similar names, best first. ``cutoff`` is the least similarity that counts, from 0 to 1."""
    return difflib.get_close_matches(name, names, n=count, cutoff=cutoff)


def closest(name: str, names: Iterable[str], cutoff: float = 0.6) -> str:
    """Return the most similar name, or an empty string if none is similar enough."""
    return next(iter(similar(name, names, 1, cutoff)), "")


def did_you_mean(name: str, names: Iterable[str], otherwise: str | None = None) -> str:
    """Return "did you mean X?". If no name is similar, return ``otherwise``, by default the first few known names."""
    known = list(names)
    if found := closest(name, known):
        return f"did you mean {found}?"
    return f"known: {', '.join(known[:_LISTED])}" if otherwise is None else otherwise
