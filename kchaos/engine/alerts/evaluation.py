"""Asks promtool which alerts fire in a run, but not about rules whose series are those of an earlier run."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from kchaos.engine.alerts.promtool import Alert, Evaluation, Promtool, Question, RuleFailed
from kchaos.engine.alerts.scope import Judged, Scope, interval_of
from kchaos.engine.alerts.watching import Watched
from kchaos.errors import HarnessError


class Answer(NamedTuple):
    """The alerts of one rule in one run, or why Prometheus could not evaluate it."""

    alerts: Sequence[Alert] = ()
    error: str = ""


_Input = tuple[int, int, bytes]
"""A rule, the time of the fault, and the digest of the rule's series."""


class Asked(NamedTuple):
    """A run whose answers may not be there yet."""

    watched: Watched
    inputs: dict[int, _Input]
    running: list[tuple[list[Judged], Evaluation]]


class Evaluator:
    """Evaluates the runs of one scope. Their answers must be taken in the order in which they were asked for."""

    def __init__(self, scope: Scope, tool: Promtool) -> None:
        self._scope = scope
        self._tool = tool
        self._answers: dict[_Input, Answer] = {}

    def ask(self, watched: Watched) -> Asked:
        """Start one promtool for each interval: it has only one for all groups."""
        inputs: dict[int, _Input] = {}
        by_interval: dict[int, list[Judged]] = {}
        for alert in self._scope.judged:
            key = inputs[alert.number] = (alert.number, watched.begin_s, watched.series.digest(alert.selectors))
            if key not in self._answers:
                self._answers[key] = Answer()
                by_interval.setdefault(interval_of(self._scope.rules[alert.number]), []).append(alert)
        return Asked(watched, inputs, [(alerts, self._start(alerts, watched)) for alerts in by_interval.values()])

    def answers(self, asked: Asked) -> dict[int, Answer]:
        """Wait for the answer of each judged rule."""
        while asked.running:
            alerts, evaluation = asked.running.pop()
            try:
                found = evaluation.alerts()
            except RuleFailed as failed:  # promtool stops there, but Prometheus goes on with the other rules
                broken = [one for one in alerts if {one.number, *one.records} & set(failed.numbers)]
                if not broken:
                    raise HarnessError(f"promtool could not evaluate the rules: {failed}") from failed
                self._answers |= {asked.inputs[one.number]: Answer(error=str(failed)) for one in broken}
                if rest := [one for one in alerts if one not in broken]:
                    asked.running.append((rest, self._start(rest, asked.watched)))
                continue
            for one in alerts:
                self._answers[asked.inputs[one.number]] = Answer([it for it in found if it.number == one.number])
        return {number: self._answers[key] for number, key in asked.inputs.items()}

    def _start(self, alerts: Sequence[Judged], watched: Watched) -> Evaluation:
        rules = self._scope.rules
        numbers = sorted({number for one in alerts for number in (one.number, *one.records)})
        return self._tool.ask(
            Question(
                {number: rules[number] for number in numbers},
                watched.series.lines_for(selector for one in alerts for selector in one.selectors),
                interval_of(rules[alerts[0].number]),
                watched.begin_s,
                watched.begin_s + self._scope.hold_s,
            )
        )
