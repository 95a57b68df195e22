"""The number of processes depends on the CPUs and the work, and does not affect the findings."""

from __future__ import annotations

import os
import subprocess
import sys
from functools import cache, partial
from pathlib import Path

import pytest

from kchaos.engine.campaign import runners
from kchaos.engine.campaign.rounds import BudgetOption, CampaignRun, campaign
from kchaos.engine.campaign.runners import AUTO
from kchaos.engine.campaign.sweep import search_space, sweep
from kchaos.engine.simulation.boot import boot
from kchaos.engine.support import workers
from kchaos.engine.support.cpu_count import processors
from tests.support import SITUATIONS, system_of


def group(folder: Path, **files: str) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name.replace("__", ".")).write_text(text)


@pytest.mark.parametrize(
    ("limit", "allowed"), [("max 100000", 8), ("150000 100000", 2), ("50000 100000", 1), ("1600000 100000", 8)]
)
def test_a_container_limits_the_processors(
    limit: str, allowed: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Limits of parent groups count too, in cgroup v1 and v2."""
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(8)), raising=False)
    (cgroup := tmp_path / "own").write_text("0::/a/b\n")
    group(tmp_path / "v2" / "a" / "b", cpu__max="max 100000")
    group(tmp_path / "v2" / "a", cpu__max=limit)
    assert processors(tmp_path / "v2", cgroup) == allowed
    cgroup.write_text("5:memory:/x\n4:cpu,cpuacct:/a\n")
    quota, _, period = limit.partition(" ")
    group(tmp_path / "v1" / "cpu" / "a", cpu__cfs_quota_us=quota.replace("max", "-1"), cpu__cfs_period_us=period)
    assert processors(tmp_path / "v1", cgroup) == allowed
    assert processors(tmp_path / "none", tmp_path / "none") == 8


def ran(jobs: int) -> CampaignRun:
    system = system_of((SITUATIONS / "one-replica.yaml").read_text(encoding="utf-8"))
    booted = boot(system)
    return campaign(system, booted, sweep(system, booted), budget=BudgetOption(examples=12), jobs=jobs)


alone = cache(partial(ran, 1))


@pytest.mark.slow
def test_workers_start_when_enough_work_is_left(monkeypatch: pytest.MonkeyPatch) -> None:
    """None start for a small run or on one CPU. The results equal those of one process."""
    started: list[int] = []

    class Counted(workers.Workers):
        def __init__(self, count: int, *rest: object) -> None:
            started.append(count)
            super().__init__(count, *rest)  # type: ignore[arg-type]

    monkeypatch.setattr(runners, "Workers", Counted)
    monkeypatch.setattr(runners, "processors", lambda: 2)
    monkeypatch.setattr(runners, "MIN_PARALLEL_WORK_S", 10**9)
    assert ran(AUTO) == alone()
    assert started == []
    monkeypatch.setattr(runners, "MIN_PARALLEL_WORK_S", 0)
    monkeypatch.setattr(runners, "MIN_EXAMPLES_PER_WORKER", 3)
    together = ran(AUTO)
    assert started == [2]
    assert together == alone()
    monkeypatch.setattr(runners, "processors", lambda: 1)
    assert ran(AUTO) == alone() and started == [2]


@pytest.mark.slow
def test_workers_do_not_load_hypothesis() -> None:
    """It would add a third to the time that they need to start."""
    code = f"import sys, {runners.__name__}; assert 'hypothesis' not in sys.modules"
    subprocess.run([sys.executable, "-c", code], check=True)


def test_runs_locally_if_workers_cannot_start(monkeypatch: pytest.MonkeyPatch) -> None:
    """This happens under a process limit or in a sandbox."""

    def refused(*_: object) -> None:
        raise BlockingIOError(11, "Resource temporarily unavailable")

    monkeypatch.setattr(workers.Workers, "_start", refused)
    assert ran(2) == alone()


@pytest.mark.slow
def test_work_of_a_dead_worker_runs_locally(monkeypatch: pytest.MonkeyPatch) -> None:
    """The system may kill a worker when memory is short."""
    real = workers.Workers.answers

    def answers(self, questions):  # type: ignore[no-untyped-def]
        for number, one in enumerate(real(self, questions)):
            if number == 3:
                next(iter(self._pipes.values())).kill()
            yield one

    monkeypatch.setattr(workers.Workers, "answers", answers)
    assert ran(2) == alone()


def test_workers_start_under_a_time_budget(monkeypatch: pytest.MonkeyPatch) -> None:
    """With `--budget 1000s`, the number of examples left is infinite."""

    class Started(Exception):
        pass

    def start(count: int, *_: object) -> None:
        raise Started(count)

    monkeypatch.setattr(runners, "Workers", start)
    monkeypatch.setattr(runners, "processors", lambda: 2)
    system = system_of((SITUATIONS / "one-replica.yaml").read_text(encoding="utf-8"))
    booted = boot(system)
    plan = sweep(system, booted)
    with pytest.raises(Started, match="2"):
        campaign(
            system,
            booted,
            plan,
            budget=BudgetOption.of("1000s"),
            jobs=AUTO,
            space=search_space(system, booted, ["drain"], 0),
        )
