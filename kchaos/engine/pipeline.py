"""`kchaos run` from manifests to result: load, boot, run the campaign, explain. The caller writes the files."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, NamedTuple

import msgspec

from kchaos.check.property import Property
from kchaos.check.verdict import Verdict, known_from
from kchaos.engine.campaign.examples import Example, Variants
from kchaos.engine.campaign.jobs import jobs_hit_by_faults
from kchaos.engine.campaign.rounds import CampaignRun, campaign, planned
from kchaos.engine.campaign.search_space import SearchSpace
from kchaos.engine.campaign.sweep import Sweep, parse_faults, search_space, sweep
from kchaos.engine.campaign.trigger_plan import plan_triggers
from kchaos.engine.findings.confirmation import confirmed
from kchaos.engine.findings.consequences import by_cause
from kchaos.engine.findings.deciding_scenarios import deciding
from kchaos.engine.findings.early import EarlyFindings
from kchaos.engine.findings.grouping import (
    FindingWithExample,
    findings_from_examples,
    findings_from_notes,
    unknowns,
)
from kchaos.engine.findings.made_up import hedged
from kchaos.engine.findings.order import order
from kchaos.engine.findings.refused_budgets import naming_refused_budgets
from kchaos.engine.findings.replays import MAX_STORIES, SUFFIX, Stories, build_stories, name_of, named
from kchaos.engine.findings.sensitivity import SHARE, Flips, flips, tries_of
from kchaos.engine.findings.weights import weights
from kchaos.engine.inputs.property_rules import merge_properties
from kchaos.engine.inputs.settings.read import Settings
from kchaos.engine.inputs.size_limit import refuse_too_many, refuse_too_much_load
from kchaos.engine.lint.idle import idle_notes
from kchaos.engine.lint.jobs import job_notes
from kchaos.engine.lint.large_clusters import left_out_by_size
from kchaos.engine.lint.load import load_notes
from kchaos.engine.lint.manifests import manifest_notes, not_modelled
from kchaos.engine.lint.placement import placement_notes
from kchaos.engine.lint.programs import program_notes
from kchaos.engine.lint.routes import route_notes
from kchaos.engine.lint.settings import mismatched_settings, unknown_namespaces, unknown_workloads
from kchaos.engine.lint.user_properties import refuse_unknown_keys
from kchaos.engine.lint.webhooks import mismatched_webhooks
from kchaos.engine.request import Listener, PartialResult, Prepared, RunOutput, RunRequest
from kchaos.engine.results.baseline import apply_baseline, decide_verdict
from kchaos.engine.results.corpus import CorpusEntry, cases, entries_from_result, replay_summary
from kchaos.engine.results.inputs import about_inputs
from kchaos.engine.results.load import load_of_findings, load_results
from kchaos.engine.results.matrix import matrix
from kchaos.engine.results.result import Result
from kchaos.engine.results.summary import assumptions, counts, coverage, faults, note_results, workloads
from kchaos.engine.results.timelines import timelines
from kchaos.engine.results.unknown import unknown_reasons
from kchaos.engine.results.user_properties import never_exercised, undecided_in, user_property_results
from kchaos.engine.simulation.boot import Boot, System, boot
from kchaos.engine.simulation.judging import built_in
from kchaos.engine.simulation.system import build, inputs_of
from kchaos.errors import InvalidScenario
from kchaos.harness.shrink import TRIES
from kchaos.harness.system.signals import Terminated
from kchaos.models.api.ids import object_id
from kchaos.models.autoscaling.autoscalers import keda_autoscalers
from kchaos.models.faults.catalog import catalog
from kchaos.models.faults.certificates import CERTIFICATES
from kchaos.models.faults.load import DAY, SPIKE, load_targets
from kchaos.models.load.plan import fully_grown, plan_of
from kchaos.models.manifests.load import Loaded, load
from kchaos.models.manifests.notes import Note
from kchaos.nemesis.fault import Catalog
from kchaos.scenario import Scenario

CORRUPTION = "corruption"
"""These faults run only when named, because the application is not to blame for a corrupted store."""
WORTH_KEEPING_S = 5.0
"""After a campaign this long, a partial result is saved before the stories are built."""
SHRINKING = 0.5
"""Extra time or examples for shrinking, as a fraction of the budget."""


class CampaignOutput(NamedTuple):
    """A campaign's outcome, the notes about the input, the corpus summary and the start time."""

    done: CampaignRun
    notes: list[Note]
    corpus: dict[str, Any]
    began: float
    weights: dict[str, int] | None = None
    """How much each workload matters."""


def prepare(request: RunRequest, listener: Listener | None = None, even_empty: bool = False) -> Prepared:
    """Load and boot the input. Raises InvalidScenario if nothing can be run; then its ``notes`` say why."""
    loaded = load(request.texts, request.namespace, request.kubernetes, request.settings.custom_resources)
    context = load(request.context, request.namespace, request.kubernetes, stand_ins=loaded.stand_ins)
    if not (loaded.manifests or loaded.custom or even_empty):
        raise NothingToRun(loaded.notes, [text.name for text in request.texts])
    prepared = assemble(request, loaded, context, listener)
    refuse_unknown_keys(merge_properties(request.settings.declared(), request.properties), prepared.booted)
    return prepared


def assemble(request: RunRequest, loaded: Loaded, context: Loaded, listener: Listener | None = None) -> Prepared:
    """Choose nodes for the loaded objects and boot them. Raises InvalidScenario."""
    listener = listener or Listener()
    objects = [one.obj for one in loaded.manifests]
    custom = [one.obj for one in [*loaded.custom, *context.custom]]
    generated = keda_autoscalers(custom)
    manifests = [*loaded.manifests, *context.manifests]
    refuse_too_many(manifests)
    around = [one.obj for one in context.manifests]
    plan = plan_of({"objects": objects, "context": around, "custom": custom, "load": request.settings.load})
    refuse_too_much_load(plan, [*objects, *generated], request.settings)
    nodes = request.cluster_nodes(fully_grown([*objects, *generated], plan))
    refuse_too_many(manifests, nodes.topology.nodes)
    beside = [*nodes.objects, *generated, *around]
    names = {one.id for one in loaded.manifests}
    declared = merge_properties(request.settings.declared(), request.properties)
    inputs = inputs_of(
        objects,
        [one for one in beside if object_id(one) not in names],
        request.settings,
        request.kubernetes,
        declared,
        custom,
        request.members,
    )
    topology: dict[str, Any] = msgspec.to_builtins(nodes.topology)
    system = build(topology, inputs)
    listener.loaded(loaded, nodes)
    return Prepared(loaded, context, nodes, system, boot(system, request.seed))


def execute(request: RunRequest, listener: Listener | None = None) -> RunOutput:
    """Run the whole pipeline. Raises InvalidScenario if nothing can be run; then its ``notes`` say why."""
    listener = listener or Listener()
    return _conclude(request, *_run_campaign(request, listener), listener)


def execute_verdict_only(request: RunRequest) -> Result:
    """Return only the verdict and findings, without stories, shrinking or changed assumptions."""
    prepared, found, _ = _run_campaign(request, Listener())
    return build_result(request, prepared, found)[1]


def _run_campaign(request: RunRequest, listener: Listener) -> tuple[Prepared, CampaignOutput, Variants]:
    """Boot the input and run the campaign within its budget."""
    prepared = prepare(request, listener, request.part is not None or any(text.unknown for text in request.texts))
    system, booted = prepared.system, prepared.booted
    variants = Variants(system, booted, request.seed)
    plan, drawn = plan_campaign(request, system, booted)
    budget = request.budget
    began = time.monotonic()
    earlier = (
        [] if request.only_reads(booted) else [*request.corpus, *baseline_failures(request, catalog(system.members))]
    )
    corpus, skipped = cases(earlier, system)
    replayed = request.shard.part([one for one in earlier if one.file not in skipped])
    listener.planned(len(plan.level1), planned(plan, budget, drawn, request.shard) + len(replayed))

    before = request.baseline[1].findings if request.baseline is not None else ()
    checked = [*built_in(system.members).values(), *system.properties]
    early = EarlyFindings(
        prepared.loaded.manifests,
        checked,
        request.settings.accept,
        request.fail_on,
        before,
        prepared.cluster_nodes.by_default,
    )
    notes, weighed = InputNotes(request, prepared), weights(system, booted)
    for finding in early.of_notes(notes.at_once):
        listener.found(finding)

    def ran(one: Example) -> None:
        listener.ran(one)
        for finding in early.of_example(one):
            listener.found(finding)

    def found(done: CampaignRun) -> CampaignOutput:
        return CampaignOutput(done, notes.after(done), replay_summary(replayed, skipped, done.examples), began, weighed)

    done = campaign(
        system,
        booted,
        plan,
        seed=request.seed,
        budget=budget,
        pool=request.pool,
        progress=ran,
        corpus=corpus,
        space=drawn,
        shard=request.shard,
        keep=lambda done: listener.known(
            partial_result(request, variants.of_example, *build_result(request, prepared, found(done)))
        ),
        enough=lambda: request.fail_fast and early.failed,
        variants=variants,
        shared=request.shared_runs,
    )
    return prepared, found(confirmed(done, variants, request.pool, weighed)), variants


def baseline_failures(request: RunRequest, kinds: Catalog[Any]) -> list[CorpusEntry]:
    """Return the baseline's multi-step failures. Only a replay shows whether they are fixed."""
    if (
        request.baseline is None
        or request.only_corpus
        or not request.shard.whole
        or request.seed != request.baseline[1].seed
    ):
        return []
    chosen = parse_faults(request.faults, kinds) if request.faults is not None else None
    return entries_from_result(*request.baseline, chosen, [one.fingerprint for one in request.corpus])


class InputNotes:
    """The notes about the input, from the loader and from lint. Most are known before the first example."""

    def __init__(self, request: RunRequest, prepared: Prepared) -> None:
        loaded, context, _, system, booted = self._prepared = prepared
        settings = self._settings = request.settings
        around = [one.obj for one in context.manifests]
        self._first = [*loaded.notes, *context.notes, *manifest_notes(loaded, booted, around, settings.webhooks)]
        woken = [key for key, one in system.load.targets.items() if one.autoscaled and key not in booted.workloads]
        self._later = [
            *program_notes(loaded, around, settings),
            *placement_notes(loaded, prepared.cluster_nodes, booted),
            *route_notes(loaded, system, booted),
            *(one for one in idle_notes(loaded, booted) if one.level != "info" or one.object not in woken),
            *mismatched_webhooks(settings, [*loaded.manifests, *context.manifests]),
            *unknown_workloads(settings, booted, loaded),
            *load_notes(settings, system, booted),
            *unknown_namespaces(settings, [*system.objects, *system.context]),
        ]
        self._own = partial(request.own_notes, booted=booted)
        self.at_once = self._own([*self._first, *self._later])

    def with_jobs(self, done: CampaignRun) -> list[Note]:
        """Return those known at once, and those about Jobs."""
        loaded, _, _, _, booted = self._prepared
        return [*self._first, *job_notes(loaded, booted, jobs_hit_by_faults(done.examples), self._later), *self._later]

    def after(self, done: CampaignRun) -> list[Note]:
        """Return all notes."""
        return self._own([*self.with_jobs(done), *unused_settings(self._settings, self._prepared, done)])


def unused_settings(settings: Settings, prepared: Prepared, done: CampaignRun) -> list[Note]:
    """Return notes on what never applied. A campaign that stopped at its first finding says nothing about that."""
    if done.stopped_early:
        return []
    violated = (name for one in done.examples for _, v in one.violations for name in (v.object, v.root))
    notes = mismatched_settings(settings, prepared.loaded, dict.fromkeys(violated))
    return [*notes, *never_exercised(prepared.system.properties, done.examples)]


def plan_campaign(request: RunRequest, system: System, booted: Boot) -> tuple[Sweep, SearchSpace | None]:
    """Return the sweep and the space of random scenarios."""
    kinds = catalog(system.members)
    chosen = parse_faults(request.faults, kinds)
    if request.only_corpus or request.only_reads(booted):
        return Sweep((), ()), None
    if chosen and set(chosen) <= {SPIKE, DAY} and not any(load_targets(name, system.load) for name in chosen):
        raise InvalidScenario(
            f"{chosen[0]} has nothing to play: no workload has a {'spike' if chosen[0] == SPIKE else 'curve'}",
            hint="state one under `load` in kchaos.yaml, for a workload or host of these files",
        )
    if request.triggers:
        plan = plan_triggers(system, booted, request.faults)
    else:
        plan = sweep(system, booted, chosen, request.seed)
    usual = [kind.name for kind in kinds if kind.klass not in (CORRUPTION, CERTIFICATES)]
    drawn = chosen if request.faults is not None else usual
    return plan, search_space(system, booted, drawn, request.seed)


class NothingToRun(InvalidScenario):
    """No object could be read; ``notes`` say why."""

    def __init__(self, notes: Sequence[Note], names: Sequence[str]) -> None:
        self.notes = tuple(notes)
        where = names[0] if len(names) == 1 else f"{len(names)} files"
        super().__init__(
            f"nothing to run: no Kubernetes object in {where}",
            hint="give YAML or JSON manifests, a chart or a kustomization",
        )


def _conclude(
    request: RunRequest, prepared: Prepared, found: CampaignOutput, variants: Variants, listener: Listener
) -> RunOutput:
    done = found.done
    shown, result = build_result(request, prepared, found)
    stopped: KeyboardInterrupt | None = None
    try:
        listener.searched()
        if done.interrupted or time.monotonic() - found.began >= WORTH_KEEPING_S:
            listener.known(partial_result(request, variants.of_example, shown, result))
    except KeyboardInterrupt as stop:
        stopped = stop
    stories = explain(request, variants, shown, found, interrupted=done.interrupted or stopped is not None)
    findings = naming_refused_budgets(stories.findings, prepared.loaded, prepared.booted)
    result = msgspec.structs.replace(result, findings=findings, scenarios=bare_scenarios(stories))
    stopped = stopped or stories.stopped
    try:
        rates = prepared.system.settings.get("rates", {})
        result = msgspec.structs.replace(result, timelines=timelines(stories.findings, stories.replays, rates))
        result = msgspec.structs.replace(result, load_of_findings=load_of_findings(stories.findings, stories.replays))
        if stopped is None and request.members:
            from kchaos.engine.results.raft_views import raft_views  # a run in memory need not load it

            result = msgspec.structs.replace(result, raft=raft_views(stories, done.examples, variants))
        if stopped is None:
            result = msgspec.structs.replace(
                result, flips=_flips(request, variants, stories, found, Verdict(result.verdict))
            )
    except KeyboardInterrupt as stop:
        stopped = stop
    if stopped is not None:
        result = msgspec.structs.replace(result, examples=msgspec.structs.replace(result.examples, interrupted=True))
    result = with_baseline(request, result)
    return RunOutput(
        result,
        stories.replays,
        stories.corpus,
        prepared,
        done,
        done.terminated or isinstance(stopped, Terminated),
        stories.scenarios,
    )


def build_result(
    request: RunRequest,
    prepared: Prepared,
    found: CampaignOutput,
    kinds: Catalog[Any] | None = None,
    more: Sequence[Property] = (),
) -> tuple[list[FindingWithExample], Result]:
    """Return the findings with their examples, and the result without stories. ``more`` extends the properties."""
    loaded, _, nodes, system, booted = prepared
    kinds, usual = kinds or catalog(system.members), list(built_in(system.members).values())
    done, notes = found.done, found.notes
    manifests = {one.id: one for one in loaded.manifests}
    accepts, own = request.settings.accept, [*system.properties, *more]
    earlier = known_from(request.baseline[1].findings) if request.baseline is not None else ()
    shown = [
        *findings_from_examples(done, manifests, accepts, [*usual, *own], found.weights),
        *findings_from_notes(notes, accepts),
    ]
    findings = naming_refused_budgets(
        (hedged(one.finding, manifests, nodes.by_default) for one in shown), loaded, booted
    )
    shown = order(by_cause([one._replace(finding=new) for one, new in zip(shown, findings, strict=True)]), earlier)
    findings = tuple(one.finding for one in shown)
    unknown, reasons = unknown_reasons(loaded, booted, done, notes, findings, request.shard, request.triggers)
    if request.only_reads(booted):
        reasons = unknowns(findings)
        unknown = bool(reasons)
    if undecided := undecided_in(findings):
        unknown, reasons = True, [*reasons, *undecided]
    verdict = decide_verdict(findings, request.fail_on, unknown or not done.complete)
    return shown, Result(
        verdict=verdict.value,
        exit_code=int(verdict.exit_code),
        reasons=tuple(dict.fromkeys(reasons)),
        fail_on=request.fail_on.value,
        shard="" if request.shard.whole else str(request.shard),
        seed=request.seed,
        digest=done.digest(),
        kubernetes=request.kubernetes,
        topology=nodes.words,
        examples=counts(done),
        objects=len(loaded.manifests) + len(loaded.custom),
        workloads=workloads(booted, done, manifests, notes),
        findings=findings,
        faults=faults(done, kinds),
        load=load_results(done.examples),
        notes=note_results(notes),
        not_modelled=(
            *left_out_by_size(system, booted),
            *not_modelled(loaded, request.settings.webhooks, system.load.targets),
        ),
        assumptions=assumptions(system, booted, request.settings),
        command=request.command,
        again=request.again,
        **about_inputs(request.texts, request.context, request.settings),
        coverage=coverage(done, request.shard),
        corpus=found.corpus,
        matrix=matrix(done.examples, {kind.name: kind.klass for kind in kinds}, [*own, *usual]),
        members=system.members,
        properties=user_property_results(system.properties, done.examples),
    )


def with_baseline(request: RunRequest, result: Result) -> Result:
    """Return the result as the baseline, if there is one, makes it."""
    if request.baseline is None:
        return result
    return apply_baseline(result, request.baseline[1], request.baseline[0], request.part.name if request.part else "")


def partial_result(
    request: RunRequest, whole: Callable[[Example], Scenario], shown: Sequence[FindingWithExample], result: Result
) -> PartialResult:
    """Return a partial result in which each finding has its original scenario and no story."""
    stories = [(finding, example) for finding, example in shown if example is not None][:MAX_STORIES]
    scenarios = {name_of(finding): named(whole(example), finding) for finding, example in stories}
    findings = tuple(
        msgspec.structs.replace(one, replay=f"{name_of(one)}{SUFFIX}") if name_of(one) in scenarios else one
        for one in result.findings
    )
    return PartialResult(with_baseline(request, msgspec.structs.replace(result, findings=findings)), scenarios)


def bare_scenarios(stories: Stories) -> dict[str, dict[str, Any]]:
    """Return the scenario of each finding without its inputs, by fingerprint."""
    found = {
        fingerprint: msgspec.structs.replace(one.scenario, topology={}, inputs={}, name="")
        for fingerprint, one in stories.replays.items()
    }
    return {
        fingerprint: {
            "masters": stories.replays[fingerprint].scenario.topology.get("masters", 1),
            **msgspec.to_builtins(one),
        }
        for fingerprint, one in found.items()
    }


def shrinking_budget(request: RunRequest, found: CampaignOutput) -> tuple[int, Callable[[], bool]]:
    """Return the tries for shrinking, and whether its time is over. It may take an extra half of the budget."""
    budget = request.budget
    tries = TRIES if budget.examples is None else int(budget.examples * SHRINKING)
    until = found.began + budget.seconds * (1 + SHRINKING) if budget.seconds is not None else None
    return tries, lambda: until is not None and time.monotonic() >= until


def explain(
    request: RunRequest,
    variants: Variants,
    shown: Sequence[FindingWithExample],
    found: CampaignOutput,
    interrupted: bool,
) -> Stories:
    """Shrink the findings and build their stories."""
    tries, until = shrinking_budget(request, found)
    return build_stories(
        variants,
        shown,
        fail_on=request.fail_on,
        known=[one.fingerprint for one in request.corpus],
        tries=tries,
        interrupted=interrupted,
        until=until,
        pool=request.pool,
        smaller=request.smaller and not found.done.stopped_early,
        kept=request.keeps_corpus,
    )


def _flips(request: RunRequest, variants: Variants, stories: Stories, found: CampaignOutput, verdict: Verdict) -> Flips:
    """Change one assumption at a time. This may take an extra tenth of the budget, after shrinking."""
    budget, done = request.budget, found.done
    if done.interrupted or done.stopped_early:
        return Flips()
    until = found.began + budget.seconds * (1 + SHRINKING + SHARE) if budget.seconds is not None else None
    return flips(
        variants,
        deciding(stories, done.examples, request.fail_on),
        verdict=verdict.value,
        fail_on=request.fail_on,
        accepts=request.settings.accept,
        pool=request.pool,
        tries=tries_of(len(done.examples), budget.examples),
        until=lambda: until is not None and time.monotonic() >= until,
    )
