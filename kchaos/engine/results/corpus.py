"""The corpus: shrunk failures in the user's own repository, replayed first the next time.

A folder for each input (``kchaos-corpus/NAME``), a scenario file for each failure (``KC204-0a1b2c3d.scenario.json``: rule and fingerprint).
Each is whole and can be replayed alone. A campaign takes only its steps, seed and noise, and runs them on what the input is *now*: a failure
that was mended passes, and stays as a guard.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from kchaos.check.property import Severity
from kchaos.check.verdict import prints
from kchaos.engine.campaign.examples import Case, Example, Sort
from kchaos.engine.results.baseline import of_level1
from kchaos.engine.results.result import Result
from kchaos.engine.simulation.boot import System
from kchaos.engine.simulation.scenario_checks import check_steps
from kchaos.errors import InvalidScenario, Location
from kchaos.scenario import Scenario
from kchaos.scenario import load as load_scenario

FOLDER = "kchaos-corpus"
OF_BASELINE = "baseline:"
"""What the names of failures that no file of the corpus holds begin with."""
WRITE_ANEW = "write the result anew with kchaos run -o json"
_FILE = re.compile(r"([A-Za-z][A-Za-z0-9._-]*)-([0-9a-f]{8})\.scenario\.json")


class Kept(NamedTuple):
    """One failure of the corpus: its file, the start of its fingerprint, and its scenario."""

    file: str
    fingerprint: str
    scenario: Scenario


def read(folder: Path) -> tuple[list[Kept], list[str]]:
    """Return the failures that a folder keeps, by file name, and what is wrong with files that can't be read, in words."""
    found: list[Kept] = []
    problems: list[str] = []
    for path in sorted(folder.glob("*.scenario.json")):
        match = _FILE.fullmatch(path.name)
        try:
            found.append(Kept(str(path), match[2] if match else "", load_scenario(path)))
        except InvalidScenario as error:
            problems.append(str(error))
    return found, problems


def cases(kept: Sequence[Kept], system: System) -> tuple[list[Case], dict[str, str]]:
    """Return what to run on the system as it is now, and the files whose steps make no sense here, with why."""
    out: list[Case] = []
    gone: dict[str, str] = {}
    for one in kept:
        try:
            check_steps(one.scenario.steps, system)
        except InvalidScenario as error:
            gone[one.file] = str(error)
            continue
        scenario = msgspec.structs.replace(one.scenario, name="", topology={}, inputs={})
        masters = int(one.scenario.topology.get("masters", system.topology.masters))
        out.append(Case(Sort.CORPUS, scenario, masters))
    return out, gone


def of_result(file: str, result: Result, faults: Sequence[str] | None, known: Sequence[str]) -> list[Kept]:
    """Return the findings of an earlier result that level 1 does not try anyway, to be tried again; ``faults``: only with these.

    ``known``: beginnings of fingerprints that are tried already. Raises InvalidScenario.
    """
    out = []
    anyway = [one.fingerprint for one in result.findings if of_level1(one)]
    for print_, plain in result.scenarios.items():
        rest = {key: value for key, value in plain.items() if key != "masters"}
        try:
            scenario = msgspec.convert(
                {**rest, "topology": {"masters": plain.get("masters", 1)}, "inputs": {}}, Scenario
            )
        except msgspec.ValidationError as error:
            raise InvalidScenario(
                f"scenarios.{print_} is no scenario: {error}", location=Location(file), hint=WRITE_ANEW
            ) from error
        fit = faults is None or all(step.do in faults for step in scenario.steps)
        if fit and scenario.steps and print_ not in anyway and not any(print_.startswith(one) for one in known if one):
            out.append(Kept(f"{OF_BASELINE}{print_}", print_, scenario))
    return out


def told_again(kept: Sequence[Kept], gone: Mapping[str, str], examples: Sequence[Example]) -> dict[str, Any]:
    """Return what became of earlier failures: of the corpus by file, of the baseline by fingerprint. ``gone``: what makes no sense here, and why."""
    ran = [one for one in examples if one.case.sort is Sort.CORPUS]
    fine = [one for one, example in zip(kept, ran, strict=False) if not _again(one, example)]
    files = [one for one in kept if not one.file.startswith(OF_BASELINE)]
    other = {file: why for file, why in gone.items() if not file.startswith(OF_BASELINE)}
    return {
        "replayed": len(files),
        "mended": [one.file for one in fine if one in files],
        "other": list(other),
        "why": other,
        "passed": [one.fingerprint for one in fine if one not in files],
    }


def _again(one: Kept, example: Example) -> bool:
    """Tell whether a failure was seen again; of one whose file has no fingerprint, whether anything was violated."""
    bad = [print_ for ident, v in example.violations if v.severity is not Severity.INFO for print_ in prints(ident, v)]
    return any(print_.startswith(one.fingerprint) for print_ in bad)
