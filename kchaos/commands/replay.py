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
from kchaos.commands.file_types import RESULT, RUN_FILE, SCENARIO_FILE, require_type, type_of
from kchaos.commands.lists import user_properties
from kchaos.commands.report import read_result
from kchaos.engine.campaign.examples import Variants
from kchaos.engine.inputs.files import reject_special_file
from kchaos.engine.inputs.settings import Accept
from kchaos.engine.pipeline import prepare
from kchaos.engine.results.corpus import CorpusEntry, cases
from kchaos.engine.results.replay_command import FLAGS, given_options
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.scenario_checks import load_system
from kchaos.engine.simulation.session import Outcome
from kchaos.engine.simulation.session import run as run_scenario
from kchaos.engine.statemachine.definition import accepted_by
from kchaos.engine.story.sentences import story
from kchaos.engine.support.output import terminal_safe
from kchaos.errors import ExitCode, InvalidScenario, Location
from kchaos.history.record import Run
from kchaos.history.record import load as load_run
from kchaos.models.faults.objects import as_target
from kchaos.models.manifests.notes import BY_ID
from kchaos.properties.catalog import CATALOG
from kchaos.properties.etcd import ETCD
from kchaos.properties.model_checks import downgrade_model_bugs
from kchaos.properties.user.declared import property_of, undecided
from kchaos.reports.terminal import show
from kchaos.scenario import load as load_scenario


class Replayed(NamedTuple):
    """The outcome of a replay. Accepted violations are listed separately and do not affect the exit code."""

    run: Run
    violations: list[tuple[Property, Violation]]
    """Sorted, the worst first."""
    accepted: list[tuple[Property, Violation]]
    steps: list[dict[str, Any]]
    virtual_s: float


def _replay_saved(file: Path) -> Replayed:
    """Run a scenario on the objects saved in it."""
    scenario, system = load_system(file)
    return _split_accepted(run_scenario(system, boot(system, scenario.seed), scenario))


def _replay_on_files(file: Path, paths: Sequence[str], options: Mapping[str, Any]) -> Replayed:
    """Run a scenario's steps on the current files, with the nodes that `kchaos run` would choose for them."""
    scenario = load_scenario(file)
    question, _ = application(paths, options)
    prepared = prepare(question._replace(seed=scenario.seed))
    for note in prepared.loaded.notes:
        if note.level == "error":
            click.echo(terminal_safe(f"warning: {note.file}:{note.line}: {note.message}"), err=True)
    for refused in prepared.booted.refused:
        click.echo(
            terminal_safe(f"warning: the API server refuses {as_target(refused.obj)}: {refused.message}"), err=True
        )
    found, gone = cases([CorpusEntry(str(file), "", scenario)], prepared.system)
    for why in gone.values():
        hint = "its steps refer to something that is not in these files; without --with it runs on its saved objects"
        raise InvalidScenario(why, location=Location(str(file)), hint=hint)
    variants = Variants(prepared.system, prepared.booted, scenario.seed)
    return _split_accepted(run_scenario(*variants.of(found[0]), variants.whole(found[0])), question.settings.accept)


def _split_accepted(outcome: Outcome, accepts: Sequence[Accept] = ()) -> Replayed:
    found = sorted(
        downgrade_model_bugs(outcome.violations, outcome.scenario.steps),
        key=lambda pair: (pair[1].severity.rank, pair[1].t),
    )
    accepted = [(prop, one) for prop, one in found if accepted_by(accepts, prop.id, one)]
    return Replayed(
        outcome.run, [one for one in found if one not in accepted], accepted, outcome.steps, outcome.virtual_s
    )


def replay(
    file: Path,
    as_json: bool,
    save: Path | None,
    paths: Sequence[str] = (),
    options: Mapping[str, Any] = MappingProxyType({}),
) -> int:
    """Replay a scenario, on ``paths`` if given. Exit 1 for a violation of level error, 3 if the outcome is unknown."""
    reject_special_file(file)
    require_type(file, SCENARIO_FILE)
    if paths:
        replayed = _replay_on_files(file, paths, options)
    elif names := given_options(options) if options else ():
        raise InvalidScenario(
            f"{FLAGS[names[0]]} is for --with: a scenario contains its own objects and nodes",
            hint="add --with PATH, or leave it out",
        )
    else:
        replayed = _replay_saved(file)
    if save is not None:
        try:
            replayed.run.save(save)
        except OSError as error:
            click.echo(f"warning: can't write {save}: {error.strerror}", err=True)
    violations = replayed.violations
    idle = bool(paths and replayed.steps) and all(one["status"] != "bit" for one in replayed.steps)
    code = ExitCode.UNKNOWN if idle or any(undecided(violation) for _, violation in violations) else ExitCode.PASS
    if any(violation.severity is Severity.ERROR for _, violation in violations):
        code = ExitCode.VIOLATION
    if as_json:
        document = {
            "digest": replayed.run.digest,
            "virtual_s": round(replayed.virtual_s, 3),
            "steps": replayed.steps,
            "violations": [
                {"id": prop.id, "property": prop.name, **msgspec.to_builtins(violation)}
                for prop, violation in violations
            ],
        }
        sys.stdout.buffer.write(msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n")
        return int(code)
    about = violations[0][1].object if violations else ""
    for sentence in story(replayed.run, about):
        click.echo(terminal_safe(sentence))
    click.echo("")
    for prop, violation in violations:
        click.echo(terminal_safe(f"{violation.severity.value:7} {prop.id} {violation.object}: {violation.summary}"))
    for prop, violation in replayed.accepted:
        click.echo(terminal_safe(f"accepted {prop.id} {violation.object}: {violation.summary}"))
    if not violations:
        click.echo("no violation" if not replayed.accepted else "no other violation")
    if idle:
        click.echo(
            terminal_safe(
                f"unknown: {_names(replayed.steps)} had no effect here, so this proves nothing: "
                f"`kchaos run` tries every target"
            )
        )
    click.echo(f"digest {replayed.run.digest}")
    return int(code)


def _names(steps: Sequence[Mapping[str, Any]]) -> str:
    return " and ".join(dict.fromkeys(f"{one['name']} of {one['args'].get('target', '')}" for one in steps))


def explain(what: str) -> int:
    """Describe a rule, or show what happened in a saved scenario, run or result."""
    if re.fullmatch(r"(?i)kc\d{3}", what):
        return _rule(what.upper())
    declared = next((one for one in user_properties(None) if one.id == what), None) if not Path(what).exists() else None
    if declared is not None:
        _print_property(property_of(declared))
        return 0
    path = Path(what)
    reject_special_file(path)
    try:
        file_type = type_of(path)
    except OSError as error:
        raise InvalidScenario(
            f"neither a rule nor a file that can be read: {error.strerror}",
            location=Location(what),
            hint="write KC202, or a .scenario.json, .run.jsonl or result.json file",
        ) from error
    if file_type == RUN_FILE:
        return _story(path)
    if file_type == RESULT:
        show(read_result(path), Console(), "", quiet=False)
        return 0
    require_type(path, SCENARIO_FILE)
    replayed = _replay_saved(path)
    for sentence in story(replayed.run, replayed.violations[0][1].object if replayed.violations else ""):
        click.echo(terminal_safe(sentence))
    for prop, violation in replayed.violations:
        click.echo(terminal_safe(f"\n{prop.id} {prop.name}: {prop.claim}\n  {violation.object}: {violation.summary}"))
        if violation.advice:
            click.echo(terminal_safe(f"  what to change: {violation.advice}"))
        click.echo(f"  source: {prop.source}")
    return 0


def _story(path: Path) -> int:
    """Print what happened in a saved run."""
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
        click.echo(terminal_safe(sentence))
    return 0


def _print_property(prop: Property) -> None:
    safety = "safety: checked over the whole history" if prop.id in ETCD else "safety: checked at every event"
    kind = "liveness: checked after healing" if prop.liveness else safety
    kind += f"; guaranteed {prop.guarantee.value}" if not prop.file else ""
    click.echo(terminal_safe(f"{prop.id} {prop.name}\n\n{prop.claim}\n\n{kind}\nsource: {prop.source}"))


def _rule(ident: str) -> int:
    prop = CATALOG.get(ident) or ETCD.get(ident)
    if prop is not None:
        _print_property(prop)
        return 0
    rule = BY_ID.get(ident)
    if rule is not None:
        click.echo(f"{rule.id} {rule.name}\n\n{rule.claim}\n\nsource: {rule.source}")
        return 0
    raise InvalidScenario(f"no rule {ident}", hint="`kchaos properties` lists them")
