"""Reads --budget, for every command and for the pytest plugin."""

from __future__ import annotations

from typing import NamedTuple

from kchaos.errors import InvalidScenario
from kchaos.harness.durations import read_duration


class BudgetOption(NamedTuple):
    """A limit in examples or in seconds of real time. Without either, the campaign chooses its own.

    With ``level1``, all single faults run even if they exceed ``examples``.
    """

    examples: int | None = None
    seconds: float | None = None
    level1: bool = False

    @classmethod
    def of(cls, text: str | None) -> BudgetOption:
        """Read ``200`` as examples, and ``10s`` or ``1h30m`` as a time. Raises InvalidScenario."""
        if text is None:
            return cls()
        try:
            budget = cls(examples=max(0, int(text)))
        except ValueError:
            budget = cls(seconds=read_duration(text))
        if not (budget.examples or budget.seconds):
            hint = "write a number of examples, such as 200, or a time, such as 10s or 2m"
            raise InvalidScenario(f"not a budget: {text}", hint=hint)
        return budget

    def spent(self, examples: int, seconds: float) -> bool:
        """Return whether this many examples or seconds use up the budget."""
        return (self.examples is not None and examples >= self.examples) or (
            self.seconds is not None and seconds >= self.seconds
        )
