"""Judges one run of a controller."""

from __future__ import annotations

from kchaos.history.operator.trace import Problem, Trace
from kchaos.properties.operator.reference import Reference


def judge(trace: Trace, reference: Reference) -> list[Problem]:
    """Return the problems of a run, the root cause first."""
    return [
        Problem(id="KC501", name="same-end-state", severity="error", object="", summary="The end state differs.",
                root="count", advice="", operation=index, t=stage.ended_s, may_heal=True)
        for index, stage in enumerate(trace.stages)
        if stage.judged and not reference.matches(index, stage.state)
    ][:1]
