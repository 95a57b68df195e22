"""The names, files and lines that report a state machine's failure, on any store."""

from __future__ import annotations

import os
import re
import sys
from pathlib import Path

from kchaos.check.property import Property, Violation
from kchaos.engine.campaign.examples import describe_step
from kchaos.engine.modes.statemachine.definition import Definition, MachineBase
from kchaos.engine.results.saved_failure import FailureToSave, short_fingerprint, test_name_of
from kchaos.engine.simulation.scenario_checks import has_upgrade
from kchaos.scenario import Scenario

SUFFIX = ".scenario.json"


def key_of(machine: type) -> str:
    """Return a unique folder name for a class, such as ``test_shop.Shop``."""
    return re.sub(r"[^A-Za-z0-9._]+", "-", f"{machine.__module__}.{machine.__qualname__}")


def to_save(
    machine: type[MachineBase],
    subject: Definition,
    scenario: Scenario,
    prop: Property,
    violation: Violation,
    user_defined: bool,
) -> tuple[FailureToSave, list[str]]:
    """Return the failure to save, and warnings about files that cannot be generated."""
    file = getattr(sys.modules.get(machine.__module__), "__file__", None)
    importable = file is not None and "." not in machine.__qualname__
    name = file_of(prop, violation)
    manifests = [machine.manifests] if isinstance(machine.manifests, str) else machine.manifests
    as_saved = has_upgrade(scenario) or any("\n" in one for one in manifests)  # the class names only the old version
    written = () if as_saved else tuple(str(subject.folder / one) for one in manifests)
    case = FailureToSave(
        who=current_test(subject.name),
        scenario=scenario,
        prop=prop.name,
        claim=prop.claim,
        summary=violation.summary,
        scenario_file=name,
        test_file="" if user_defined and not importable else test_name_of(key_of(machine), name.removesuffix(SUFFIX)),
        manifests=written,
        config=subject.folder / machine.config if machine.config else None,
        fail_on=subject.fail_on,
        judge=(Path(file), machine.__qualname__) if user_defined and importable and file is not None else None,
    )
    warning = (
        f"no pytest file: class {machine.__qualname__} is not at the top level of a module, so it can't be imported"
    )
    return case, [warning] if not case.test_file else []


def file_of(prop: Property, violation: Violation) -> str:
    """Return the name of the scenario file of a problem, the same each time."""
    return f"{prop.name}-{short_fingerprint(prop.id, violation.root or violation.object)}{SUFFIX}"


def current_test(name: str) -> str:
    """Return the id of the current pytest test, or else the class's name."""
    return os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" (")[0] or name


def title(prop: Property, violation: Violation) -> str:
    """Return a violation in one line."""
    name = f"{prop.id} {prop.name}" if prop.id.startswith("KC") else prop.id
    about = f"{violation.object}: " if violation.object != prop.id else ""
    return f"{name}: {about}{violation.summary}"


def step_lines(scenario: Scenario, before: int) -> list[str]:
    """Return the steps of a scenario that was shrunk from ``before`` steps."""
    count = len(scenario.steps)
    smaller = f" (of {before})" if before > count else ""
    return [
        "",
        f"after {count} step{'s' if count != 1 else ''}{smaller}:",
        *(f"  {describe_step(step)}" for step in scenario.steps),
    ]
