"""One measured value and its target."""

from __future__ import annotations

from typing import NamedTuple


class Figure(NamedTuple):
    """One measurement. ``at_least``: the target is a lower bound."""

    name: str
    value: float
    target: float | None
    """None if the figure is only for comparing commits."""
    unit: str
    at_least: bool = False

    @property
    def met(self) -> bool:
        if self.target is None:
            return True
        return self.value >= self.target if self.at_least else self.value <= self.target
