"""Sorts findings by their harm to the application's users, the worst first."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from kchaos.check.diagnosis import Effect
from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, fingerprint
from kchaos.engine.findings.grouping import FindingWithExample
from kchaos.engine.findings.weights import ENTRANCE
from kchaos.engine.rules import traits_of
from kchaos.models.faults.catalog import catalog
from kchaos.models.manifests.notes import ASSUMED, UNBOUNDED, UNGUARDED
from kchaos.properties.disruption import TOO_EARLY
from kchaos.properties.lost_requests import AT_SIGTERM
from kchaos.properties.messages import Reason
from kchaos.properties.preemption import RULE as PREEMPTED
from kchaos.properties.single_pod import TAKES_ALL
from kchaos.properties.upgrades.declared import BY_ID as OF_UPGRADES

MINUTE_S = 60.0
OF_MOST, NOT_SHOWN, SINGLE_POD = 1, 2, 3
PECULIAR = ("started by hand", "stays on a dead node", "preempted")
"""Causes of the outage of a single pod that a second one would not mend."""
OF_A_ROLLOUT = (fingerprint("KC202", TOO_EARLY), fingerprint("KC202", TAKES_ALL))
"""At an entrance, users meet these with each rollout. So they are not told as one more outage of a single pod."""
PROBES_AND_HOOKS = (fingerprint("KC202", TOO_EARLY), fingerprint("KC205", AT_SIGTERM))


def order(shown: Sequence[FindingWithExample], known: Collection[str] = ()) -> list[FindingWithExample]:
    """Sort findings by severity, then the peculiar and those that need no fault first, then by harm.

    ``known`` fingerprints come after new ones; bugs in kchaos and accepted findings come last. An info finding that
    repeats an error or warning is dropped.
    """
    reported = {
        (s.finding.id, s.finding.object, s.finding.summary) for s in shown if s.finding.severity is not Severity.INFO
    }
    preempted = {s.finding.object for s in shown if s.finding.id == PREEMPTED and s.finding.severity is Severity.ERROR}
    shown = [
        s
        for s in shown
        if (
            s.finding.severity is not Severity.INFO
            or (s.finding.id, s.finding.object, s.finding.summary) not in reported
        )
        and not (s.finding.object in preempted and _lacks_room(s.finding))
    ]
    return sorted(shown, key=lambda s: place_of(s.finding, s.finding.known or s.finding.among(known)))


def _lacks_room(finding: Finding) -> bool:
    full = Reason.INSUFFICIENT in finding.diagnosis.values.get("reasons", ())
    return full and PREEMPTED in traits_of(finding.id).symptom_of


def place_of(finding: Finding, known: bool) -> tuple[float | str, ...]:
    """Return the key by which the findings of a whole run, and of merged shards, are sorted."""
    kinds, steps = catalog(), () if finding.id in OF_UPGRADES else finding.steps  # every release is an upgrade
    return (
        bool(finding.accepted),
        finding.please_report,
        known,
        finding.severity.rank,
        commonness(finding),
        bool(steps),
        harm(finding),
        sum(step.do not in kinds or not kinds.get(step.do).planned for step in steps),
        -finding.weight,
        -float(finding.figures.get("outage_s", 0.0)),
        -finding.examples,
        finding.id,
        finding.fingerprint,
    )


def commonness(finding: Finding) -> int:
    """Return 0 for what is peculiar, then a missing probe or hook, a common risk, and a single pod's outage."""
    if finding.fingerprint in OF_A_ROLLOUT and finding.weight >= ENTRANCE:
        return OF_MOST * (finding.fingerprint in PROBES_AND_HOOKS)
    if Effect.ONLY_POD_DOWN in finding.diagnosis.consequences and finding.diagnosis.kind not in PECULIAR:
        return SINGLE_POD
    if finding.cause in (ASSUMED, UNBOUNDED, UNGUARDED):
        return NOT_SHOWN
    return OF_MOST * (finding.id == "KC210" or finding.fingerprint in PROBES_AND_HOOKS)


def harm(finding: Finding) -> int:
    """Rank the harm: 0 permanent, 1 an outage of minutes, 2 one of seconds, 3 lost requests, 4 anything less."""
    figures = finding.figures
    if figures.get("unbounded") or (traits_of(finding.id).permanent and "outage_s" not in figures):
        return 0
    if "outage_s" in figures:
        return 1 if float(figures["outage_s"]) >= MINUTE_S else 2
    return 3 if figures.get("lost_requests") else 4
