"""A scenario gives the same digest across repeats, processes, hash seeds and Python versions."""

from __future__ import annotations

import os
import subprocess
import sys
from contextlib import closing
from functools import cache
from pathlib import Path

import pytest

from kchaos.engine.campaign.rounds import campaign
from kchaos.engine.campaign.sweep import sweep
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.session import run
from kchaos.harness.budget import BudgetOption
from kchaos.harness.pools.local_pool import LocalPool
from kchaos.scenario import Scenario
from tests.conftest import OTHER_PYTHON
from tests.random_scenarios import TEXT, scenarios
from tests.support import GUESTBOOK, ROOT, system_of


def pairs(count: int, seed: int) -> None:
    """Run each scenario twice, from separate boots, and compare the digests."""
    system = system_of(TEXT)
    first = {s: boot(system, s) for s in range(5)}
    second = {s: boot(system, s) for s in range(5)}
    for scenario in scenarios(count, seed):
        one = run(system, first[scenario.seed], scenario).run.digest
        assert run(system, second[scenario.seed], scenario).run.digest == one, scenario


@pytest.mark.slow
def test_pairs() -> None:
    """Forty random scenarios, each run twice, give equal digests."""
    pairs(40, 0)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(100, 140))
def test_many_pairs(seed: int) -> None:
    """Ten thousand random scenarios, each run twice, give equal digests."""
    pairs(250, seed)


SCRIPT = """
import sys
from tests.random_scenarios import TEXT, scenarios
from tests.support import system_of
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.session import run
system = system_of(TEXT)
boots = {}
for scenario in scenarios(12, 9):
    if scenario.seed not in boots:
        boots[scenario.seed] = boot(system, scenario.seed)
    print(run(system, boots[scenario.seed], scenario).run.digest)
"""


@cache
def _digests(python: str | Path, hash_seed: str) -> str:
    env = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)}
    done = subprocess.run(
        [str(python), "-c", SCRIPT], cwd=ROOT, env=env, capture_output=True, text=True, encoding="utf-8", check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.slow
def test_hash_seeds() -> None:
    """Other processes and other string hashes change nothing."""
    assert _digests(sys.executable, "0") == _digests(sys.executable, "1") == _digests(sys.executable, "random")


@pytest.mark.slow
@pytest.mark.needs("other-python")
def test_other_python() -> None:
    """Another version of Python changes nothing."""
    ours = _digests(sys.executable, "0")
    theirs = _digests(OTHER_PYTHON, "0")
    assert ours == theirs


@pytest.mark.slow
def test_number_of_processes() -> None:
    """What is found depends on seed and count alone, never on -j."""
    text = "---\n".join(path.read_text(encoding="utf-8") for path in sorted(GUESTBOOK.glob("*.yaml")))
    system = system_of(text)
    booted = boot(system)
    plan = sweep(system, booted)
    budget = BudgetOption(examples=24)
    alone = campaign(system, booted, plan, budget=budget)
    with closing(LocalPool(2)) as pool:
        together = campaign(system, booted, plan, budget=budget, pool=pool)
    assert alone.digest() == together.digest()
    assert alone.examples == together.examples


def test_seeds_differ() -> None:
    """Another seed is another run: digests are not constant."""
    system = system_of(TEXT)
    digests = {run(system, boot(system, seed), Scenario(seed=seed)).run.digest for seed in range(3)}
    assert len(digests) == 3


UNDER_LOAD = """
from tests.properties.test_load import INGRESS, SPIKE, ZONE
from tests.under_load import one, prepare, request
prepared = prepare(request("nodes-come-late", more=INGRESS, overload="slower"))
print(one(prepared.system, SPIKE, ZONE, booted=prepared.booted).run.digest)
"""


@pytest.mark.slow
def test_load_and_autoscalers_do_not_depend_on_the_hash_seed() -> None:
    first, second = (
        subprocess.check_output(
            [sys.executable, "-c", UNDER_LOAD], cwd=ROOT, env={**os.environ, "PYTHONHASHSEED": seed}
        )
        for seed in "12"
    )
    assert first == second and first.strip()
