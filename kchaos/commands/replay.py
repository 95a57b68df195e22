"""`kchaos replay` and `kchaos explain`."""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Any, NamedTuple

import click
import msgspec
from rich.console import Console

from kchaos.check.property import Property, Severity, Violation
from kchaos.commands.application import application
from kchaos.commands.file_types import RESULT, RUN_FILE, SCENARIO_FILE, refuse, sort_of
from kchaos.commands.lists import own_declared
from kchaos.commands.report import read_result
from kchaos.engine.campaign.examples import Variants
from kchaos.engine.inputs.files import only_files
from kchaos.engine.inputs.settings import Accept
from kchaos.engine.pipeline import prepare
from kchaos.engine.results.corpus import Kept, cases
from kchaos.engine.results.replay_command import FLAGS, given
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.scenario_checks import load_system
from kchaos.engine.simulation.session import Outcome
from kchaos.engine.simulation.session import run as run_scenario
from kchaos.engine.statemachine.definition import accepted_by
from kchaos.engine.story.sentences import story
from kchaos.engine.support.output import harmless
from kchaos.errors import ExitCode, InvalidScenario, Location
from kchaos.history.record import Run
from kchaos.history.record import load as load_run
from kchaos.models.faults.objects import as_target
from kchaos.models.manifests.notes import BY_ID
from kchaos.properties.catalog import CATALOG
from kchaos.properties.etcd import ETCD
from kchaos.properties.model_checks import remarked
from kchaos.properties.user.declared import property_of, undecided
from kchaos.reports.terminal import show
from kchaos.scenario import load as load_scenario


class Again(NamedTuple):
    """What a scenario came to: what is accepted, by whom it was said, stands apart and decides nothing."""

    run: Run
    violations: list[tuple[Property, Violation]]
    """Sorted, the worst first."""
    accepted: list[tuple[Property, Violation]]
    steps: list[dict[str, Any]]
    virtual_s: float


def _again(file: Path) -> Again:
    """Run a scenario on what it holds."""
    scenario, system = load_system(file)
    return _judged(run_scenario(system, boot(system, scenario.seed), scenario))


def _today(file: Path, paths: Sequence[str], options: Mapping[str, Any]) -> Again:
    """Run the steps of a scenario on files as they are now, on the machines that `kchaos run` would take for them."""
    scenario = load_scenario(file)
    question, _ = application(paths, options)
    prepared = prepare(question._replace(seed=scenario.seed))
    for note in prepared.loaded.notes:
        if note.level == "error":
            click.echo(harmless(f"warning: {note.file}:{note.line}: {note.message}"), err=True)
    for refused in prepared.booted.refused:
        click.echo(harmless(f"warning: the API server refuses {as_target(refused.obj)}: {refused.message}"), err=True)
    found, gone = cases([Kept(str(file), "", scenario)], prepared.system)
    for why in gone.values():
        hint = "its steps name what these files do not have: it can't be tried on them; without --with it runs on the objects that it holds"
        raise InvalidScenario(why, location=Location(str(file)), hint=hint)
    variants = Variants(prepared.system, prepared.booted, scenario.seed)
    return _judged(run_scenario(*variants.of(found[0]), variants.whole(found[0])), question.settings.accept)


def _judged(outcome: Outcome, accepts: Sequence[Accept] = ()) -> Again:
    found = sorted(
        remarked(outcome.violations, outcome.scenario.steps), key=lambda pair: (pair[1].severity.rank, pair[1].t)
    )
    accepted = [(prop, one) for prop, one in found if accepted_by(accepts, prop.id, one)]
    return Again(outcome.run, [one for one in found if one not in accepted], accepted, outcome.steps, outcome.virtual_s)


def replay(
    file: Path,
    as_json: bool,
    save: Path | None,
    paths: Sequence[str] = (),
    options: Mapping[str, Any] = MappingProxyType({}),
) -> int:
    """Run a scenario again, on today's files if there are ``paths``; exit 1 if it violates something of level error, 3 if that can't be told."""
    only_files(file)
    refuse(file, SCENARIO_FILE)
    if paths:
        again = _today(file, paths, options)
    elif names := given(options) if options else ():
        raise InvalidScenario(
            f"{FLAGS[names[0]]} is for --with: a scenario holds its own objects and machines",
            hint="add --with PATH, or leave it out",
        )
    else:
        again = _again(file)
    if save is not None:
        try:
            again.run.save(save)
        except OSError as error:
            click.echo(f"warning: can't write {save}: {error.strerror}", err=True)
    violations = again.violations
    idle = bool(paths and again.steps) and all(one["status"] != "bit" for one in again.steps)
    code = ExitCode.UNKNOWN if idle or any(undecided(violation) for _, violation in violations) else ExitCode.PASS
    if any(violation.severity is Severity.ERROR for _, violation in violations):
        code = ExitCode.VIOLATION
    if as_json:
        document = {
            "digest": again.run.digest,
            "virtual_s": round(again.virtual_s, 3),
            "steps": again.steps,
            "violations": [
                {"id": prop.id, "property": prop.name, **msgspec.to_builtins(violation)}
                for prop, violation in violations
            ],
        }
        sys.stdout.buffer.write(msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n")
        return int(code)
    about = violations[0][1].object if violations else ""
    for sentence in story(again.run, about):
        click.echo(harmless(sentence))
    click.echo("")
    for prop, violation in violations:
        click.echo(harmless(f"{violation.severity.value:7} {prop.id} {violation.object}: {violation.summary}"))
    for prop, violation in again.accepted:
        click.echo(harmless(f"accepted {prop.id} {violation.object}: {violation.summary}"))
    if not violations:
        click.echo("no violation" if not again.accepted else "no other violation")
    if idle:
        click.echo(
            harmless(
                f"unknown: {_names(again.steps)} had no effect here, so nothing is known of it: `kchaos run` tries every target"
            )
        )
    click.echo(f"digest {again.run.digest}")
    return int(code)


def _names(steps: Sequence[Mapping[str, Any]]) -> str:
    return " and ".join(dict.fromkeys(f"{one['name']} of {one['args'].get('target', '')}" for one in steps))


def explain(what: str) -> int:
    """Tell a rule, or a story."""
    if re.fullmatch(r"(?i)kc\d{3}", what):
        return _rule(what.upper())
    own = next((one for one in own_declared(None) if one.id == what), None) if not Path(what).exists() else None
    if own is not None:
        _tell(property_of(own))
        return 0
    path = Path(what)
    only_files(path)
    try:
        sort = sort_of(path)
    except OSError as error:
        raise InvalidScenario(
            f"neither a rule nor a file that can be read: {error.strerror}",
            location=Location(what),
            hint="write KC202, or a .scenario.json, .run.jsonl or result.json file",
        ) from error
    if sort == RUN_FILE:
        return _story(path)
    if sort == RESULT:
        show(read_result(path), Console(), "", quiet=False)
        return 0
    refuse(path, SCENARIO_FILE)
    again = _again(path)
    for sentence in story(again.run, again.violations[0][1].object if again.violations else ""):
        click.echo(harmless(sentence))
    for prop, violation in again.violations:
        click.echo(harmless(f"\n{prop.id} {prop.name}: {prop.claim}\n  {violation.object}: {violation.summary}"))
        if violation.advice:
            click.echo(harmless(f"  what to change: {violation.advice}"))
        click.echo(f"  source: {prop.source}")
    return 0


def _story(path: Path) -> int:
    """Tell what happened in a saved run."""
    run = load_run(path)
    try:
        sentences = story(run)
    except (KeyError, TypeError, ValueError, AttributeError, IndexError) as error:
        raise InvalidScenario(
            "the run's entries can't be understood",
            location=Location(str(path)),
            hint="the file was edited; run it again",
        ) from error
    for sentence in sentences:
        click.echo(harmless(sentence))
    return 0


def _tell(prop: Property) -> None:
    safety = "safety: judged over all that was recorded" if prop.id in ETCD else "safety: judged at every event"
    kind = "liveness: judged after healing" if prop.liveness else safety
    kind += f"; guaranteed {prop.guarantee.value}" if not prop.file else ""
    click.echo(harmless(f"{prop.id} {prop.name}\n\n{prop.claim}\n\n{kind}\nsource: {prop.source}"))


def _rule(ident: str) -> int:
    prop = CATALOG.get(ident) or ETCD.get(ident)
    if prop is not None:
        _tell(prop)
        return 0
    rule = BY_ID.get(ident)
    if rule is not None:
        click.echo(f"{rule.id} {rule.name}\n\n{rule.claim}\n\nsource: {rule.source}")
        return 0
    raise InvalidScenario(f"no rule {ident}", hint="`kchaos properties` lists them")
