"""Why a run is undecided, apart from what it found."""

from __future__ import annotations

from collections.abc import Sequence

from kchaos.check.verdict import Finding
from kchaos.engine.campaign.jobs import jobs_hit_by_faults
from kchaos.engine.campaign.rounds import CampaignRun
from kchaos.engine.campaign.shard import Shard
from kchaos.engine.findings.grouping import unknowns
from kchaos.engine.lint.jobs import why_nothing_runs
from kchaos.engine.results.merge_shards import unfinished
from kchaos.engine.simulation.boot import Boot
from kchaos.models.manifests.load import Loaded
from kchaos.models.manifests.notes import Note


def unknown_reasons(
    loaded: Loaded,
    booted: Boot,
    done: CampaignRun,
    notes: Sequence[Note],
    findings: Sequence[Finding],
    shard: Shard,
    triggers: bool,
    old: Boot | None = None,
) -> tuple[bool, list[str]]:
    """Return whether something is undecided, and the reasons why the run cannot pass.

    With an ``old`` version, only what is new counts, and an upgrade is worth judging even without pods.
    """
    reasons = unknowns(findings)
    unknown = bool(reasons)
    if not booted.at_rest and (old is None or old.at_rest):
        unknown = True
        reasons.append("the cluster did not settle within 15 minutes after the objects were applied")
    if done.stopped_early:
        return True, ["--fail-fast stopped the run at the first finding: the rest was not tried", *reasons]
    if not done.complete:
        reasons.append(unfinished(*done.level1, "" if shard.whole else str(shard)))
    if triggers and not done.triggers[0]:
        unknown = True
        reasons.append(
            "no fault was tried at any event: choose operations and faults of requests, watches or processes, "
            "and a larger --budget"
        )
    if (
        not booted.workloads
        and old is None
        and booted.room is None
        and not unknown
        and not any(figures.pod_hours for one in done.examples for figures in one.figures.load.values())
        and (why := why_nothing_runs(loaded, notes, jobs_hit_by_faults(done.examples)))
    ):
        reasons.append(why)
        unknown = True
    return unknown, reasons
