"""Which other faults show one outage, and how long it is then: the longest stands in the finding's own words, these behind it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from kchaos.models.faults.catalog import weakness_of

FIGURE = "others"
"""Where a finding's figures have them: fault -> seconds, None for an outage without an end of its own."""
TOLD = 3

Outages = Mapping[str, float | None]


def outage(figures: Mapping[str, Any]) -> float | None:
    """Return how long an outage was; None if it had no end of its own."""
    return None if figures.get("unbounded") else float(figures["outage_s"])


def others(found: Iterable[tuple[str, float | None]], shown: str) -> dict[str, float | None]:
    """Return the longest outage under each sort of fault but that of ``shown``, the longest first."""
    worst: dict[str, tuple[str, float | None]] = {}
    for name, seconds in sorted(found, key=lambda one: (one[1] is not None, -(one[1] or 0.0), one[0])):
        worst.setdefault(weakness_of(name), (name, seconds))
    worst.pop(weakness_of(shown), None)
    return dict(worst.values())


def words(figures: Mapping[str, Any]) -> str:
    """Return ``; also during drain (6 s) and pod-kill (5 s)``, empty for none."""
    found: Outages = figures.get(FIGURE) or {}
    told = [name if seconds is None else f"{name} ({seconds:.0f} s)" for name, seconds in found.items()]
    if len(told) > TOLD:
        told = [*told[: TOLD - 1], f"{len(told) - TOLD + 1} more"]
    return f"; also during {', '.join(told[:-1])}{' and ' if told[1:] else ''}{told[-1]}" if told else ""
