"""In which order findings are shown: the worst first, by what it does to the people who use the application."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from kchaos.check.property import Severity
from kchaos.engine.findings.grouping import Shown
from kchaos.models.faults.catalog import catalog
from kchaos.properties.preemption import FOLLOWS
from kchaos.properties.preemption import RULE as PREEMPTED

ENDLESS = ("KC069", "KC201", "KC203", "KC204", "KC206", "KC208", "KC210", "KC211", "KC213")
"""Rules of what never ends, never begins or never comes back, though no time stands with their findings."""
MINUTE_S = 60.0
NO_ROOM = "nsufficient"
"""What the scheduler says of a full node: whoever is told to have room for one pod more since another preempts it is told that once."""


def order(shown: Sequence[Shown], known: Collection[str] = ()) -> list[Shown]:
    """Return findings, the worst first: by severity, then what is wrong without any fault, then by harm; accepted ones and mistakes of kchaos last.

    Those whose fingerprint is ``known`` come after the new. A remark that says what a finding says already is left out.
    """
    said = {
        (s.finding.id, s.finding.object, s.finding.summary) for s in shown if s.finding.severity is not Severity.INFO
    }
    crowded = {s.finding.object for s in shown if s.finding.id == PREEMPTED and s.finding.severity is Severity.ERROR}
    shown = [
        s
        for s in shown
        if (s.finding.severity is not Severity.INFO or (s.finding.id, s.finding.object, s.finding.summary) not in said)
        and not (s.finding.object in crowded and s.finding.id in FOLLOWS and NO_ROOM in s.finding.summary)
    ]
    return sorted(
        shown,
        key=lambda s: (
            bool(s.finding.accepted),
            s.finding.please_report,
            s.finding.among(known),
            s.finding.severity.rank,
            bool(s.example and s.example.steps),
            harm(s),
            _rare(s),
            -float(s.finding.figures.get("outage_s", 0.0)),
            -s.finding.examples,
            s.finding.id,
            s.finding.fingerprint,
        ),
    )


def harm(shown: Shown) -> int:
    """Return how bad it is while it happens: 0 for ever, 1 nobody answers for minutes, 2 for seconds, 3 some requests are lost, 4 less."""
    figures = shown.finding.figures
    if figures.get("unbounded") or (shown.finding.id in ENDLESS and "outage_s" not in figures):
        return 0
    if "outage_s" in figures:
        return 1 if float(figures["outage_s"]) >= MINUTE_S else 2
    return 3 if figures.get("lost_requests") else 4


def _rare(shown: Shown) -> int:
    """Return how many faults it takes that nobody plans: people drain, roll out and scale every day."""
    kinds = catalog()
    return sum(1 for step in (shown.example.steps if shown.example else ()) if not kinds.get(step.do).planned)
