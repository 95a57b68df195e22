"""`kchaos shrink`: the smallest scenario that fails as a saved one does."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import click

from kchaos.commands.file_types import SCENARIO_FILE, STEPS_ON_ETCD, require_type
from kchaos.engine.campaign.examples import Case, Variants
from kchaos.engine.findings.reruns import Reruns
from kchaos.engine.findings.shrink_system import ShrinkGoal, booted_system, shrink_scenario
from kchaos.engine.inputs.files import reject_special_file
from kchaos.engine.results.replay_command import replay_command
from kchaos.engine.simulation.session import Outcome, run
from kchaos.engine.story.sentences import story
from kchaos.engine.support.local_pool import LocalPool
from kchaos.engine.support.output import terminal_safe, write_atomically
from kchaos.engine.support.signals import INTERRUPTED, TERMINATED, Terminated
from kchaos.errors import ExitCode, HarnessError, InvalidScenario, Location
from kchaos.models.manifests.stand_ins import StandIns
from kchaos.scenario import Scenario, load

SUFFIX = ".scenario.json"


def shrink(file: Path, target: Path | None, tries: int, rule: str | None) -> int:
    """Shrink the scenario and exit 1, because the written scenario fails. Ctrl-C keeps the smallest one so far.

    Raises InvalidScenario if the scenario violates nothing, or does not violate ``rule``.
    """
    reject_special_file(file)
    if require_type(file, SCENARIO_FILE, STEPS_ON_ETCD) == STEPS_ON_ETCD:
        raise InvalidScenario(
            f"this is {STEPS_ON_ETCD.name}, which can't be shrunk: equal steps do not give equal runs",
            location=Location(str(file)),
            hint=f"run again with fewer --faults, or remove steps by hand and try `{replay_command(str(file))}`",
        )
    scenario = StandIns().scenario(load(file))
    try:
        system, booted = booted_system(scenario)
    except InvalidScenario as error:
        raise InvalidScenario(error.message, location=Location(str(file)), hint=error.hint) from error
    where = target or file.with_name(file.name.removesuffix(SUFFIX) + ".small" + SUFFIX)
    if where.is_dir() or not where.parent.is_dir():
        what = "a folder" if where.is_dir() else "in a folder that does not exist"
        raise InvalidScenario(f"{where} is {what}", hint="give the name of a file to write")
    with closing(LocalPool(fork=True)) as pool:
        reruns = Reruns(Variants(system, booted, scenario.seed), pool)
        wanted = _wanted(file, reruns.of(Case.of(scenario)).result(), rule)
        found = shrink_scenario(scenario, wanted, reruns, tries=tries)
    again = run(*booted_system(found.scenario), found.scenario)
    try:
        write_atomically(where, found.scenario.save)
    except OSError as error:
        raise HarnessError(f"can't write {where}: {error.strerror}") from error
    for sentence in story(again.run, wanted.object):
        click.echo(terminal_safe(sentence))
    violation = wanted.best(again.violations)
    assert violation is not None, "the shrinker returned a scenario that does not fail"
    click.echo(terminal_safe(f"\n{violation.severity.value} {wanted.id} {violation.object}: {violation.summary}"))
    early = (
        " (interrupted: the smallest so far)"
        if found.stopped is not None
        else ""
        if found.finished
        else " (--tries ended the search)"
    )
    click.echo(terminal_safe(f"{_sizes(scenario, found.scenario)} in {found.tried} tries{early}"))
    click.echo(terminal_safe(f"reproduce: {replay_command(str(where))}"))
    if found.stopped is not None:
        return TERMINATED if isinstance(found.stopped, Terminated) else INTERRUPTED
    return int(ExitCode.VIOLATION)


def _wanted(file: Path, outcome: Outcome, rule: str | None) -> ShrinkGoal:
    violations = [pair for pair in outcome.violations if rule is None or pair[0].id.upper() == rule.upper()]
    if not violations:
        what = f"does not violate {rule}" if rule else "violates nothing"
        known = ", ".join(sorted({prop.id: None for prop, _ in outcome.violations}))
        hint = (
            f"it violates {known}"
            if known
            else "only a failing scenario can be shrunk; `kchaos replay` shows what it does"
        )
        raise InvalidScenario(f"this scenario {what}", location=Location(str(file)), hint=hint)
    prop, violation = min(violations, key=lambda pair: (pair[1].severity.rank, pair[1].t))
    return ShrinkGoal.of(prop, violation)


def _sizes(before: Scenario, after: Scenario) -> str:
    rows = [
        (len(before.steps), len(after.steps), "steps"),
        (len(before.inputs["objects"]), len(after.inputs["objects"]), "objects"),
        (len(before.topology["nodes"]), len(after.topology["nodes"]), "nodes"),
    ]
    return ", ".join(f"{old} {what} to {new}" for old, new, what in rows)
