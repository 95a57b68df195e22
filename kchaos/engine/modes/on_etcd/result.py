"""Builds the result of a run on etcd."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, Verdict
from kchaos.engine.campaign.examples import Case, CaseKind, Example, Variants, example
from kchaos.engine.campaign.rounds import CampaignRun
from kchaos.engine.findings.advised_fields import with_places
from kchaos.engine.findings.consequences import by_cause
from kchaos.engine.findings.grouping import (
    FindingWithExample,
    findings_from_examples,
    findings_from_notes,
    unknowns,
)
from kchaos.engine.lint.jobs import why_nothing_runs
from kchaos.engine.lint.manifests import not_modelled
from kchaos.engine.modes.on_etcd.causes import CRASHES, STORE, Clocks, Found
from kchaos.engine.modes.on_etcd.options import MASTERS
from kchaos.engine.modes.on_etcd.saved_run import NOT_COMPARED
from kchaos.engine.modes.on_etcd.session import EtcdSession
from kchaos.engine.modes.on_etcd.story import story_of
from kchaos.engine.modes.on_etcd.timeline import timeline_of
from kchaos.engine.pipeline import CampaignOutput, build_result
from kchaos.engine.preparation import InputNotes
from kchaos.engine.request import Prepared, RunRequest
from kchaos.engine.results.baseline import decide_verdict
from kchaos.engine.results.inputs import about_inputs
from kchaos.engine.results.result import CoverageResult, Result
from kchaos.engine.results.store import StoreResult
from kchaos.engine.results.summary import assumptions, counts, faults, note_results, workloads
from kchaos.engine.results.user_properties import undecided_in, user_property_results
from kchaos.engine.simulation.figures import measure
from kchaos.engine.simulation.session import FinishedRun
from kchaos.etcd_campaigns.real.result import FaultLine
from kchaos.history.record import Write
from kchaos.models.faults.etcd import PREFIX, etcd_catalog
from kchaos.properties import store
from kchaos.properties.etcd import ETCD
from kchaos.properties.user.declared import undecided
from kchaos.scenario import Scenario


def result_of(
    request: RunRequest,
    prepared: Prepared,
    session: EtcdSession,
    outcome: FinishedRun,
    names: Sequence[str],
    interrupted: bool,
) -> Result:
    """Return the result of a finished session in which the faults ``names`` were enabled."""
    loaded, system = prepared.loaded, prepared.system
    done = CampaignRun((_example(outcome, prepared),), (0, 0), (0, 0), interrupted)
    notes = InputNotes(request, prepared).after(done)
    manifests, accepts = {one.id: one for one in loaded.manifests}, request.settings.accept
    properties = [*store.PROPERTIES, *ETCD.values(), *system.properties]
    shown = [*findings_from_examples(done, manifests, accepts, properties), *findings_from_notes(notes, accepts)]
    known = {one.finding.fingerprint for one in shown}
    shown += [
        FindingWithExample(msgspec.structs.replace(one, examples=0, t=0.0), None)
        for one, _ in findings_from_examples(_without_faults(request, prepared), manifests, accepts, properties)
        if one.severity is Severity.ERROR and one.fingerprint not in known
    ]
    clocks = Clocks(session.etcd_run)
    findings = sorted(
        (
            story_of(finding, outcome.run, session.etcd_run, clocks) if shown_by is not None else finding
            for finding, shown_by in by_cause(shown)
        ),
        key=_rank,
    )
    part = _store(session, outcome, findings, clocks)
    effective = {one.name for one in part.steps if one.bit}
    reasons = [*unknowns(findings), *undecided_in(findings), *_untested(request, part, names, effective)]
    if not prepared.booted.workloads and (why := why_nothing_runs(loaded, notes, ())):
        reasons.append(why)
    reasons += [
        f"{workload} had {up} of its {wanted} pods ready on etcd before any fault, so its recovery was not checked"
        for workload, wanted in prepared.booted.ready_before.items()
        if (up := session.booted.ready_before.get(workload, 0)) < wanted
        and not workload.startswith(("Job/", "CronJob/"))
    ]
    verdict = decide_verdict(findings, request.fail_on, bool(reasons))
    return Result(
        verdict=verdict.value,
        exit_code=int(verdict.exit_code),
        reasons=tuple(dict.fromkeys(reasons)),
        fail_on=request.fail_on.value,
        seed=request.seed,
        digest=outcome.run.digest,
        kubernetes=request.kubernetes,
        topology=prepared.cluster_nodes.words,
        examples=counts(done),
        objects=len(loaded.manifests) + len(loaded.custom),
        workloads=workloads(session.booted, done._replace(examples=()), manifests),
        findings=with_places(findings, loaded, prepared.context),
        faults=faults(done, etcd_catalog()),
        notes=note_results(notes),
        not_modelled=tuple(not_modelled(loaded, request.settings.webhooks)),
        assumptions=assumptions(system, session.booted, request.settings),
        command=request.command,
        again=request.again,
        **about_inputs(request.texts, request.context, request.settings),
        coverage=CoverageResult(
            faults=(len(effective.intersection(names)), len(names)),
            never=tuple(name for name in names if name not in effective),
        ),
        properties=user_property_results(system.properties, done.examples),
        store=part,
    )


def result_of_files(request: RunRequest, prepared: Prepared) -> Result:
    """Return the result of a run that was interrupted before the application was up on etcd."""
    done = CampaignRun((), (0, 0), (0, 0), interrupted=True)
    result = build_result(request, prepared, CampaignOutput(done, InputNotes(request, prepared).after(done), {}, 0.0))[
        1
    ]
    verdict = decide_verdict(result.findings, request.fail_on, True)
    reasons = ("the application was not yet up on etcd", *result.reasons)
    return msgspec.structs.replace(result, verdict=verdict.value, exit_code=int(verdict.exit_code), reasons=reasons)


def _without_faults(request: RunRequest, prepared: Prepared) -> CampaignRun:
    """Simulate a run without faults. Only such a run tells that an application never comes up, and why."""
    case = Case(CaseKind.LEVEL1, Scenario(seed=request.seed), prepared.system.topology.masters)
    calm, _ = example(Variants(prepared.system, prepared.booted, request.seed), 0, case)
    return CampaignRun((calm,), (0, 0), (0, 0), False)


def without_remarks(found: Sequence[Found]) -> list[Found]:
    """Drop the remarks on what many faults at once do to an application, which every run on etcd would have."""
    return [(prop, one) for prop, one in found if one.severity is not Severity.INFO or undecided(one)]


def _example(outcome: FinishedRun, prepared: Prepared) -> Example:
    found = [(prop.id, one) for prop, one in without_remarks(outcome.violations)]
    return Example(
        0,
        Case(CaseKind.DRAWN, outcome.scenario, MASTERS),
        outcome.run.digest,
        tuple(found),
        tuple(outcome.steps),
        measure(outcome.run, prepared.system.settings.get("rates", {})),
        round(outcome.virtual_s, 3),
        exercised=outcome.exercised,
    )


def _rank(one: Finding) -> tuple[bool, int, bool, bool, float]:
    """Lost objects come first; then the earliest, because it may have caused the others."""
    return bool(one.accepted), one.severity.rank, one.id != store.KEPT, one.id in ETCD, one.t


def _untested(request: RunRequest, part: StoreResult, names: Sequence[str], effective: set[str]) -> Iterator[str]:
    """Yield the reasons why a run without findings proves too little."""
    if part.etcd.verdict is Verdict.UNKNOWN:
        yield from part.etcd.reasons
    elif part.properties[store.KEPT] == "not exercised":
        yield NOT_COMPARED
    named = [name.strip() for name in (request.faults or "").split(",")]
    idle = [name for name in names if name not in effective and {name, name.removeprefix(PREFIX)} & set(named)]
    if idle:
        yield f"{', '.join(idle)} never had an effect, although --faults names it: try a longer --budget"
    elif names and not effective.intersection(names):
        yield "no fault had an effect: try a longer --budget"


def _store(session: EtcdSession, outcome: FinishedRun, findings: Sequence[Finding], clocks: Clocks) -> StoreResult:
    steps, kinds, options = tuple(_steps(outcome, clocks)), etcd_catalog(), session.etcd.options
    phases = {mark.data["name"]: mark.t for mark in session.etcd_run.marks("phase")}
    chaos_s = phases.get("heal", session.etcd_result.seconds) - phases["chaos"]
    violated, ready_s = {one.id for one in findings}, list(session.ready_s.values())
    clean = "unknown" if session.forked else "held"  # nothing after a fork was judged
    return StoreResult(
        etcd=session.etcd_result,
        speed=options.speed,
        actual_speed=min(options.speed, round(session.t / max(chaos_s, 0.001), 1)),
        links=options.links(),
        steps=steps,
        operations=tuple(sorted({one.name for one in steps if kinds.get(one.name).operation})),
        faults_bit=sum(one.bit and not kinds.get(one.name).operation for one in steps),
        writes=sum(isinstance(entry, Write) for entry in outcome.run.entries),
        properties={
            ident: "violated" if ident in violated else clean if ident in outcome.exercised else "not exercised"
            for ident in sorted(STORE)
        },
        settled="final" in phases
        and not session.forked
        and any(mark.data["name"] == "settle" for mark in outcome.run.marks("phase")),
        timeline=timeline_of(outcome.run, session.etcd_run),
        first_ready_s=round(ready_s[0], 2) if ready_s else None,
        pods_per_s=round(len(ready_s) / (ready_s[-1] - session.applied_s), 1) if ready_s else None,
    )


def _steps(outcome: FinishedRun, clocks: Clocks) -> Iterator[FaultLine]:
    times = {(mark.data["step"], mark.data["action"]): clocks.real(mark.t) for mark in outcome.run.marks("fault")}
    for line in outcome.steps:
        began, healed = times.get((line["step"], "injected")), times.get((line["step"], "healed"))
        yield FaultLine(
            name=line["name"],
            at_s=round(began if began is not None else times.get((line["step"], "unresolved"), 0.0), 2),
            until_s=round(healed, 2) if healed is not None and line["name"] not in CRASHES else None,
            targets=tuple(line.get("targets", [line["args"]["target"]])),
            args={name: value for name, value in line["args"].items() if name != "target"},
            bit=line["status"] == "bit",
            evidence=line["evidence"],
            why=line.get("why", ""),
        )
