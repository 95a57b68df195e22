"""`kchaos run` from texts to result: load, boot, sweep, judge, tell the stories. Files are written by the caller."""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from kchaos.check.property import Severity
from kchaos.check.verdict import Finding, Verdict
from kchaos.engine.campaign.examples import Example, Variants
from kchaos.engine.campaign.jobs import met
from kchaos.engine.campaign.random_scenarios import Space
from kchaos.engine.campaign.rounds import BudgetOption, Done, campaign, planned
from kchaos.engine.campaign.shard import Shard
from kchaos.engine.campaign.sweep import Sweep, choose, space, sweep
from kchaos.engine.campaign.write_sweep import operations
from kchaos.engine.environment.nodes import Machines
from kchaos.engine.findings.deciding_scenarios import deciding
from kchaos.engine.findings.grouping import Shown, first_causes, of_examples, of_notes, unknowns
from kchaos.engine.findings.order import order
from kchaos.engine.findings.replays import STORIES, SUFFIX, Replay, Told, name_of, named, tell
from kchaos.engine.findings.sensitivity import SHARE, Flips, flips, tries_of
from kchaos.engine.findings.shrink import TRIES
from kchaos.engine.inputs.property_rules import merged
from kchaos.engine.inputs.settings import Settings, SettingsFile
from kchaos.engine.inputs.size_limit import refuse_too_many
from kchaos.engine.lint.idle import idle
from kchaos.engine.lint.jobs import ended, why_nothing_runs
from kchaos.engine.lint.manifests import checks, not_modelled
from kchaos.engine.lint.settings import unfit_settings, unknown_namespaces, unknown_workloads
from kchaos.engine.lint.user_properties import refuse_unknown_keys
from kchaos.engine.lint.webhooks import unfit_answers
from kchaos.engine.results.baseline import against, judge
from kchaos.engine.results.corpus import Kept, cases, of_result, told_again
from kchaos.engine.results.matrix import matrix
from kchaos.engine.results.merge_shards import unfinished
from kchaos.engine.results.result import NoteResult, Result
from kchaos.engine.results.summary import assumptions, counts, coverage, faults, workloads
from kchaos.engine.results.timelines import timelines
from kchaos.engine.results.user_properties import never_exercised, own_properties, undecided_in
from kchaos.engine.simulation.boot import Boot, System, boot
from kchaos.engine.simulation.system import build, inputs_of
from kchaos.engine.support.signals import Terminated
from kchaos.errors import InvalidScenario
from kchaos.models.api.ids import object_id
from kchaos.models.api.tree import Obj
from kchaos.models.autoscalers import made_by_keda
from kchaos.models.faults.catalog import catalog
from kchaos.models.manifests.load import Loaded, Text, load
from kchaos.models.manifests.notes import Note
from kchaos.properties.catalog import CATALOG
from kchaos.properties.user.declared import Declared
from kchaos.scenario import At, Scenario, Step

CORRUPTION = "corruption"
"""Faults of this group are only tried when they are named: what a corrupted store breaks is no fault of the application."""
WORTH_KEEPING_S = 5.0
"""A campaign that took so long is told of before its stories are."""
SHRINKING = 0.5
"""Share of a budget that shrinking may take on top of it."""


class Question(NamedTuple):
    """What `kchaos run` is asked."""

    texts: Sequence[Text]
    machines: Callable[[Sequence[Obj]], Machines]
    settings: Settings = Settings()
    context: Sequence[Text] = ()
    faults: str | None = None
    budget: BudgetOption = BudgetOption()
    seed: int = 0
    fail_on: Severity = Severity.ERROR
    jobs: int = 1
    kubernetes: str = "1.34"
    namespace: str = "default"
    command: str = ""
    again: str = ""
    """What `kchaos replay` takes to try a finding on the same files, as they are then."""
    triggers: bool = False
    """Instead of single faults: operations, and each fault at each event of each of them."""
    corpus: Sequence[Kept] = ()
    """Failures of earlier runs, to be tried first."""
    only_corpus: bool = False
    """Nothing else is tried."""
    smaller: bool = True
    """Whether what the answer holds for the corpus is made to fail on a smaller cluster: that takes tries."""
    shard: Shard = Shard()
    """Which part of it runs here."""
    properties: Sequence[Declared] = ()
    """What users claim, beside what the settings say."""
    baseline: tuple[str, Result] | None = None
    """An earlier result and its file: what it has decides nothing."""


class Known(NamedTuple):
    """A result before its stories are told, and the scenarios of its findings, by name."""

    result: Result
    scenarios: Mapping[str, Scenario]


class Listener:
    """What a progress display hears; this one says nothing."""

    def loaded(self, loaded: Loaded, machines: Machines) -> None:
        """The input was read."""

    def planned(self, level1: int, total: int) -> None:
        """The sweep is known."""

    def ran(self, one: Example) -> None:
        """One example ran."""

    def known(self, known: Known) -> None:
        """So much is known so far: before stories are told, and now and then in a long campaign. A process that is killed keeps this."""


class Answer(NamedTuple):
    """The result; the replays of its findings, by fingerprint; the scenarios that are to be kept in the corpus, by name."""

    result: Result
    replays: dict[str, Replay]
    corpus: dict[str, Scenario]
    prepared: Prepared
    done: Done
    terminated: bool = False
    """Interrupted by SIGTERM rather than Ctrl-C, in the campaign or while its stories were told."""
    scenarios: Mapping[str, Scenario] = {}
    """Those of findings whose story was not told, for want of time; by name."""


class Prepared(NamedTuple):
    """A question's input, read and booted."""

    loaded: Loaded
    context: Loaded
    machines: Machines
    system: System
    booted: Boot


class Found(NamedTuple):
    """What a campaign found, what is said of the input, what of the corpus was replayed, and when all of it began."""

    done: Done
    notes: list[Note]
    corpus: dict[str, Any]
    began: float


def prepare(question: Question, listener: Listener | None = None) -> Prepared:
    """Read and boot what a question asks of. Raises InvalidScenario if nothing can be run; then its ``notes`` say why."""
    loaded = load(question.texts, question.namespace, question.kubernetes, question.settings.custom_resources)
    context = load(question.context, question.namespace, question.kubernetes)
    if not loaded.manifests and not loaded.custom:
        raise NothingToRun(loaded.notes, [text.name for text in question.texts])
    return assemble(question, loaded, context, listener)


def assemble(question: Question, loaded: Loaded, context: Loaded, listener: Listener | None = None) -> Prepared:
    """Put what was read on machines and boot it. Raises InvalidScenario if that can't be."""
    listener = listener or Listener()
    objects = [one.obj for one in loaded.manifests]
    made = made_by_keda(one.obj for one in [*loaded.custom, *context.custom])
    manifests = [*loaded.manifests, *context.manifests]
    refuse_too_many(manifests)
    machines = question.machines([*objects, *made])
    refuse_too_many(manifests, machines.topology.nodes)
    beside = [*machines.objects, *made, *(one.obj for one in context.manifests)]
    names = {one.id for one in loaded.manifests}
    declared = merged(question.settings.declared(), question.properties)
    inputs = inputs_of(
        objects,
        [one for one in beside if object_id(one) not in names],
        question.settings,
        question.kubernetes,
        declared,
    )
    topology: dict[str, Any] = msgspec.to_builtins(machines.topology)
    system = build(topology, inputs)
    listener.loaded(loaded, machines)
    booted = boot(system, question.seed)
    refuse_unknown_keys(declared, booted)
    return Prepared(loaded, context, machines, system, booted)


def execute(question: Question, listener: Listener | None = None) -> Answer:
    """Answer a question. Raises InvalidScenario if nothing can be run; then its ``notes`` say why."""
    listener = listener or Listener()
    return _conclude(question, *_tried(question, listener), listener)


def verdict_alone(question: Question) -> Result:
    """Return verdict and findings without the work that explains them: no stories, nothing made smaller, no assumption changed."""
    prepared, found, _ = _tried(question, Listener())
    return _judged(question, prepared, found)[1]


def _tried(question: Question, listener: Listener) -> tuple[Prepared, Found, Variants]:
    """Try all that the budget allows."""
    prepared = prepare(question, listener)
    system, booted = prepared.system, prepared.booted
    variants = Variants(system, booted, question.seed)
    plan, drawn = _planned(question, system, booted)
    budget = question.budget
    began = time.monotonic()
    earlier = [*question.corpus, *_of_baseline(question)]
    corpus, gone = cases(earlier, system)
    replayed = question.shard.part([one for one in earlier if one.file not in gone])
    listener.planned(len(plan.level1), planned(plan, budget, drawn, question.shard) + len(replayed))

    def found(done: Done) -> Found:
        return Found(done, remarks(question, prepared, done), told_again(replayed, gone, done.examples), began)

    done = campaign(
        system,
        booted,
        plan,
        seed=question.seed,
        budget=budget,
        jobs=question.jobs,
        progress=listener.ran,
        corpus=corpus,
        space=drawn,
        shard=question.shard,
        keep=lambda done: listener.known(_known(question, variants, *_judged(question, prepared, found(done)))),
    )
    return prepared, found(done), variants


def _of_baseline(question: Question) -> list[Kept]:
    """Return what the baseline's findings took several steps for: the same of them are seldom tried twice, and what is gone may be mended."""
    if (
        question.baseline is None
        or question.only_corpus
        or not question.shard.whole
        or question.seed != question.baseline[1].seed
    ):
        return []
    chosen = choose(question.faults, catalog()) if question.faults is not None else None
    return of_result(*question.baseline, chosen, [one.fingerprint for one in question.corpus])


def remarks(question: Question, prepared: Prepared, done: Done) -> list[Note]:
    """Return what is said of the input: by the loader, and by checks that know what ran."""
    loaded, context, _, system, booted = prepared
    notes = [
        *loaded.notes,
        *context.notes,
        *checks(loaded, booted, [one.obj for one in context.manifests], question.settings.webhooks),
    ]
    notes += ended(loaded, booted, met(done.examples))
    notes += idle(loaded, booted)
    notes += unfit_answers(question.settings, [*loaded.manifests, *context.manifests])
    notes += unknown_workloads(question.settings, booted)
    notes += unknown_namespaces(question.settings, [*system.objects, *system.context])
    seen = dict.fromkeys(name for one in done.examples for _, v in one.violations for name in (v.object, v.root))
    notes += unfit_settings(question.settings, loaded, seen)
    notes += never_exercised(system.properties, done.examples)
    return notes


def _planned(question: Question, system: System, booted: Boot) -> tuple[Sweep, Space | None]:
    """Return what is swept, and what is drawn from."""
    kinds = catalog()
    chosen = choose(question.faults, kinds)
    if question.only_corpus:
        return Sweep((), ()), None
    plan = _triggers(question, system, booted) if question.triggers else sweep(system, booted, chosen, question.seed)
    drawn = chosen if question.faults is not None else [kind.name for kind in kinds if kind.klass != CORRUPTION]
    return plan, space(system, booted, drawn, question.seed)


def _triggers(question: Question, system: System, booted: Boot) -> Sweep:
    """Return the trigger sweep: what brings events about, and which faults meet them.

    Chosen faults of level 1 (operations, crashes, lost nodes) bring events about, the others meet them. Without a choice of the one or the
    other: the operations of the sweep over writes, all faults that can matter.
    """
    kinds = catalog()
    chosen = choose(question.faults, kinds) if question.faults is not None else None
    mine = [name for name in chosen or () if kinds.get(name).level1]
    faults = tuple(name for name in chosen or () if name not in mine)
    steps = operations(system, booted, mine or None)
    names = ["scale-up"] if not mine or "scale-up" in mine else []
    steps += [
        Step(do="scale-up", args={**step.args, "by": 2})  # two new pods at once compete for what there is
        for step in sweep(system, booted, names).singles
        if step.args["target"].startswith("StatefulSet/")
    ]
    drains = (
        [step for (step,) in sweep(system, booted, ["drain"]).level1[1:3]]
        if any(step.do == "drain" for step in steps)
        else []
    )
    two = [(drains[0], msgspec.structs.replace(drains[1], when=At(1.0)))] if len(drains) == 2 else []  # people do that
    return Sweep(
        ((), *((step,) for step in steps), *two),
        (),
        triggers=True,
        at_events=None if chosen is None or (mine and not faults) else faults,
    )


class NothingToRun(InvalidScenario):
    """No object could be read; ``notes`` say why."""

    def __init__(self, notes: Sequence[Note], names: Sequence[str]) -> None:
        self.notes = tuple(notes)
        where = names[0] if len(names) == 1 else f"{len(names)} files"
        super().__init__(
            f"nothing to run: no Kubernetes object in {where}",
            hint="give YAML or JSON manifests, a chart or a kustomization",
        )


def _conclude(question: Question, prepared: Prepared, found: Found, variants: Variants, listener: Listener) -> Answer:
    done = found.done
    shown, result = _judged(question, prepared, found)
    stopped: KeyboardInterrupt | None = None
    try:
        if done.interrupted or time.monotonic() - found.began >= WORTH_KEEPING_S:
            listener.known(_known(question, variants, shown, result))
    except KeyboardInterrupt as stop:
        stopped = stop
    told = _told(question, variants, shown, found, interrupted=done.interrupted or stopped is not None)
    result = msgspec.structs.replace(result, findings=tuple(told.findings), scenarios=_scenarios(told))
    stopped = stopped or told.stopped
    try:
        rates = prepared.system.settings.get("rates", {})
        result = msgspec.structs.replace(result, timelines=timelines(told.findings, told.replays, rates))
        if stopped is None:
            result = msgspec.structs.replace(
                result, flips=_flips(question, variants, shown, told, found, Verdict(result.verdict))
            )
    except KeyboardInterrupt as stop:
        stopped = stop
    if stopped is not None:
        result = msgspec.structs.replace(result, examples=msgspec.structs.replace(result.examples, interrupted=True))
    result = _held_against(question, result)
    return Answer(
        result,
        told.replays,
        told.corpus,
        prepared,
        done,
        done.terminated or isinstance(stopped, Terminated),
        told.scenarios,
    )


def _judged(question: Question, prepared: Prepared, found: Found) -> tuple[list[Shown], Result]:
    """Return what was found, and the result before stories are told."""
    loaded, _, machines, system, booted = prepared
    done, notes = found.done, found.notes
    manifests = {one.id: one for one in loaded.manifests}
    accepts = question.settings.accept
    earlier = {one.fingerprint for one in question.baseline[1].findings} if question.baseline is not None else ()
    shown = order(
        first_causes([*of_examples(done, manifests, accepts, system.properties), *of_notes(notes, accepts)]), earlier
    )
    findings = tuple(one.finding for one in shown)
    unknown, reasons = _doubts(question, loaded, booted, done, notes, findings)
    if undecided := undecided_in(findings):
        unknown, reasons = True, [*reasons, *undecided]
    verdict = judge(findings, question.fail_on, unknown or not done.complete)
    return shown, Result(
        verdict=verdict.value,
        exit_code=int(verdict.exit_code),
        reasons=tuple(dict.fromkeys(reasons)),
        fail_on=question.fail_on.value,
        shard="" if question.shard.whole else str(question.shard),
        seed=question.seed,
        digest=done.digest(),
        kubernetes=question.kubernetes,
        topology=machines.words,
        examples=counts(done),
        objects=len(loaded.manifests) + len(loaded.custom),
        workloads=workloads(booted, done, manifests),
        findings=findings,
        faults=faults(done),
        notes=tuple(
            NoteResult(rule=n.rule, level=n.level, file=n.file, line=n.line, message=n.message, hint=n.hint)
            for n in notes
        ),
        not_modelled=tuple(not_modelled(loaded, question.settings.webhooks)),
        assumptions=assumptions(system, booted, question.settings),
        command=question.command,
        again=question.again,
        inputs=_inputs(question),
        coverage=coverage(done, question.shard),
        corpus=found.corpus,
        matrix=matrix(
            done.examples, {kind.name: kind.klass for kind in catalog()}, [*system.properties, *CATALOG.values()]
        ),
        properties=own_properties(system.properties, done.examples),
    )


def _held_against(question: Question, result: Result) -> Result:
    return against(result, question.baseline[1], question.baseline[0]) if question.baseline is not None else result


def _known(question: Question, variants: Variants, shown: Sequence[Shown], result: Result) -> Known:
    """Return what is known before anything is told or made smaller: each finding with the scenario that showed it, as it ran."""
    told = [(finding, example) for finding, example in shown if example is not None][:STORIES]
    scenarios = {name_of(finding): named(variants.whole(example.case), finding) for finding, example in told}
    findings = tuple(
        msgspec.structs.replace(one, replay=f"{name_of(one)}{SUFFIX}") if name_of(one) in scenarios else one
        for one in result.findings
    )
    return Known(_held_against(question, msgspec.structs.replace(result, findings=findings)), scenarios)


def _scenarios(told: Told) -> dict[str, dict[str, Any]]:
    """Return what showed each finding, without the input that the result's files have."""
    found = {
        print_: msgspec.structs.replace(one.scenario, topology={}, inputs={}, name="")
        for print_, one in told.replays.items()
    }
    return {
        print_: {"masters": told.replays[print_].scenario.topology.get("masters", 1), **msgspec.to_builtins(one)}
        for print_, one in found.items()
    }


def _doubts(
    question: Question, loaded: Loaded, booted: Boot, done: Done, notes: Sequence[Note], findings: Sequence[Finding]
) -> tuple[bool, list[str]]:
    """Return whether something could not be told, and why the verdict may be no pass, in words."""
    reasons = unknowns(findings)
    unknown = bool(reasons)
    if not booted.at_rest:
        unknown = True
        reasons.append("the cluster did not come to rest within 15 minutes after the objects were applied")
    if not done.complete:
        reasons.append(unfinished(*done.level1, "" if question.shard.whole else str(question.shard)))
    if question.triggers and not done.triggers[0]:
        unknown = True
        reasons.append(
            "no fault was tried at any event: choose operations and faults of requests, watches or processes, and a larger --budget"
        )
    if not booted.workloads and not unknown and (why := why_nothing_runs(loaded, notes, met(done.examples))):
        reasons.append(why)
        unknown = True
    return unknown, reasons


def _told(question: Question, variants: Variants, shown: Sequence[Shown], found: Found, interrupted: bool) -> Told:
    """Tell the stories of findings; shrinking may take half of the budget on top of it."""
    budget = question.budget
    tries = TRIES if budget.examples is None else int(budget.examples * SHRINKING)
    until = found.began + budget.seconds * (1 + SHRINKING) if budget.seconds is not None else None
    return tell(
        variants,
        shown,
        fail_on=question.fail_on,
        known=[one.fingerprint for one in question.corpus],
        tries=tries,
        interrupted=interrupted,
        until=lambda: until is not None and time.monotonic() >= until,
        smaller=question.smaller,
    )


def _flips(
    question: Question, variants: Variants, shown: Sequence[Shown], told: Told, found: Found, verdict: Verdict
) -> Flips:
    """Change assumptions, one at a time; it may take a tenth of the budget on top of it, after what shrinking may take."""
    budget, done = question.budget, found.done
    if done.interrupted:
        return Flips()
    until = found.began + budget.seconds * (1 + SHRINKING + SHARE) if budget.seconds is not None else None
    return flips(
        deciding(shown, told, variants, done.examples, question.fail_on),
        verdict=verdict.value,
        fail_on=question.fail_on,
        accepts=question.settings.accept,
        tries=tries_of(len(done.examples), budget.examples),
        until=lambda: until is not None and time.monotonic() >= until,
    )


def _inputs(question: Question) -> dict[str, str]:
    """Return the hash of each file that the answer follows from."""
    found = {text.name: hashlib.sha256(text.data).hexdigest() for text in (*question.texts, *question.context)}
    settings = question.settings
    return (
        {**found, settings.file: settings.sha256} if isinstance(settings, SettingsFile) and settings.sha256 else found
    )
