"""``kchaos run --sweep triggers`` finds each planted race as an error with a small replay.

To take only seconds, the quick test covers a few races and names the operation and faults; test_races.py covers them
all. The soak tests run the command on every race, also without these hints, for a minute each.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from kchaos.check.property import Severity
from kchaos.engine.request import RunOutput
from kchaos.models.faults.catalog import catalog
from tests.engine.campaign.races.planted import RACES, Race
from tests.support import ask

EXAMPLES = "60"
SOME = ("daemonset-waits-for-what-failed",)
races = pytest.mark.parametrize("race", RACES, ids=[race.name for race in RACES])
some = [pytest.param(race, id=race.name, marks=() if race.name in SOME else pytest.mark.soak) for race in RACES]


def run_with_race(race: Race, folder: Path, patch: pytest.MonkeyPatch, faults: str | None, budget: str) -> RunOutput:
    """Plant a race and run the command on its application."""
    race.plant(patch)
    file = folder / "app.yaml"
    file.write_text(race.text, encoding="utf-8")
    return ask([file], faults=faults, triggers=True, budget=budget, nodes=6, zones=3)


def assert_small_failure(answer: RunOutput) -> None:
    """Assert that the verdict is fail, and that an error shrank to at most eight steps and two faults."""
    assert answer.result.verdict == "fail", answer.result.reasons
    kinds = catalog()
    worst = [one.fingerprint for one in answer.result.findings if one.severity is Severity.ERROR]
    steps = min((answer.replays[print_].scenario.steps for print_ in worst if print_ in answer.replays), key=len)
    assert 1 <= len(steps) <= 8
    assert sum(not kinds.get(step.do).operation for step in steps) <= 2


@pytest.mark.slow
@pytest.mark.parametrize("race", some)
def test_the_command_finds_it(race: Race, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The operation and the faults are specified."""
    names = dict.fromkeys([*(step.do for step in race.operation), *race.faults])
    answer = run_with_race(race, tmp_path, monkeypatch, ",".join(names), EXAMPLES)
    assert_small_failure(answer)
    assert any(one.id == race.caught_by for one in answer.result.findings)


@pytest.mark.soak
@races
def test_the_command_finds_it_without_hints(race: Race, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It gets only the file, and one minute."""
    assert_small_failure(run_with_race(race, tmp_path, monkeypatch, None, "60s"))
