"""How long a controller is waited for."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from kchaos.history.operator.trace import Trace

PATIENCE_S = 65.0
"""kopf tries a failed handler again after 60 s."""
CALM_S = 0.1
"""The silence after an operation whose end state is right, if no fault has disturbed it."""
ALERT_S = 0.35
"""The least silence after a fault."""
LEARNING_S, FIRST_LEARNING_S, LONGEST_LEARNING_S = 2.2, 5.2, 30.0
"""The least silence while the right end state is not known, the same after the samples are created, and the most."""
UNANSWERED_S = 11.0
"""Instead of the second, if the controller has not reacted to the last change: it may look again in ten seconds."""
LOOK_S = 1.0
"""How long a controller that polls may take from reading the samples to its first write."""
DOUBT_S = 3.0
"""The least time without a change after which a wrong end state is looked at."""


class Pace(NamedTuple):
    """The measured timing of a controller."""

    pauses_s: tuple[float, ...] = ()
    """For each operation, the longest silence that it has ended with a change."""
    watched: frozenset[str] = frozenset()
    """The tables that it watches when it has started."""

    @classmethod
    def of(cls, traces: Sequence[Trace]) -> Pace:
        """Return the pace of runs without faults."""
        pauses = [
            min(trace.stages[at].longest_pause_s for trace in traces if at < len(trace.stages))
            for at in range(max(len(trace.stages) for trace in traces))
        ]
        watches = [
            {call.resource for call in trace.calls if (call.verb, call.operation, call.code) == ("watch", 0, 200)}
            for trace in traces
        ]
        return cls((0.0, *pauses[1:]), frozenset(set.intersection(*watches)))

    def alert_s(self, operation: int) -> float:
        """Return the silence that is needed after a fault."""
        return max(ALERT_S, 1.3 * self.pauses_s[operation] if operation < len(self.pauses_s) else 0.0)

    @property
    def never_pauses(self) -> bool:
        """Whether it is known to react at once."""
        return max(self.pauses_s, default=1.0) < 0.5

    @property
    def doubt_s(self) -> float:
        """How long an end state may be wrong before it is looked at."""
        return max(DOUBT_S, 2 * max(self.pauses_s, default=0.0))
