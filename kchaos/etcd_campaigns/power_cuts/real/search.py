"""Tries the chosen power cuts of some recordings, and groups those that fail by cause."""

from __future__ import annotations

import random
import threading
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from itertools import dropwhile
from typing import NamedTuple

from kchaos.check.verdict import Verdict
from kchaos.etcd.cluster.single import Workspace
from kchaos.etcd_campaigns.power_cuts.real.causes import ASSUMPTIONS, root, simpler
from kchaos.etcd_campaigns.power_cuts.real.judge import Failure
from kchaos.etcd_campaigns.power_cuts.real.recorder import Recording
from kchaos.etcd_campaigns.power_cuts.real.result import CrashResult, Finding
from kchaos.etcd_campaigns.power_cuts.real.sample import ordered
from kchaos.etcd_campaigns.power_cuts.real.trials import Trials
from kchaos.harness.pools.cpu_count import processors
from kchaos.sim.power.states import Moment, Point, describe

LEARNER_SHARE = 5
"""One point in five is the learner's: it has fewer kinds of them, and each takes two starts."""
MOST_THREADS = 3
MOST_HANGS = 3
"""Each takes the whole time limit, and more of them would not change the verdict."""


class Case(NamedTuple):
    """A power cut that failed."""

    root: str
    trials: Trials
    point: Point
    failure: Failure
    log: str


def search(
    space: Workspace,
    recordings: Sequence[Recording],
    points: int | None,
    seed: int,
    progress: Callable[[str], None],
    interrupts: list[KeyboardInterrupt] | None = None,
) -> tuple[CrashResult, dict[str, Case]]:
    """Try this many power cuts, or all. Return the result, and the case that is shown for each root.

    With ``interrupts``, a Ctrl-C after the first failure is added to that list, and what was tried is judged.
    """
    all_trials = [Trials(space, one, seed) for one in recordings]
    turns = [
        ((at + 1) * (LEARNER_SHARE - 1 if trials.recording.leaders else 1), trials, point)
        for trials in all_trials
        for at, point in enumerate(ordered(_usable(trials.recording), trials.recording.steps, random.Random(seed)))
    ]
    chosen = [(trials, point) for _, trials, point in sorted(turns, key=lambda one: one[0])[:points]]
    tried, cases = _try_all(space, chosen, progress, interrupts)
    shown: dict[str, Case] = {}
    for case in sorted(cases, key=lambda one: (one.point.state.loss != "nothing", one.point.moment.number)):
        shown.setdefault(case.root, case)
    found = [_finding(case, sum(one.root == case.root for one in cases)) for case in shown.values()]
    findings = tuple(one for one in found if not one.assumption)
    incomplete = [f"the load ended early: {one.stopped_early}" for one in recordings if one.stopped_early]
    if len(tried) < len(chosen):
        why = "an interruption" if interrupts else f"etcd hung {MOST_HANGS} times"
        incomplete.append(f"{len(chosen) - len(tried):,} power cuts were left out after {why}")
    verdict = Verdict.FAIL if findings else Verdict.UNKNOWN if incomplete else Verdict.PASS
    result = CrashResult(
        verdict=verdict,
        exit_code=int(verdict.exit_code),
        etcd=space.version,
        seed=seed,
        requests=sum(len(one.requests) for one in recordings),
        calls=sum(len(one.moments) for one in recordings),
        states=len(turns),
        points=len(tried),
        starts=sum(len(one.starts) for one in all_trials),
        by_loss=dict(Counter(str(point.state.loss) for _, point in tried).most_common()),
        by_step=dict(Counter(trials.step(point) for trials, point in tried).most_common()),
        incomplete=tuple(incomplete),
        findings=findings,
        notes=tuple(one for one in found if one.assumption),
    )
    return result, shown


def _usable(recording: Recording) -> Sequence[Moment]:
    """Leave out a learner's time before its log. The leader is from later, and would not let it join a second time."""
    if not recording.leaders:
        return recording.moments
    return list(dropwhile(lambda one: not one.call.path.startswith("member/wal/0000"), recording.moments))


def _try_all(
    space: Workspace,
    chosen: Sequence[tuple[Trials, Point]],
    progress: Callable[[str], None],
    interrupts: list[KeyboardInterrupt] | None,
) -> tuple[list[tuple[Trials, Point]], list[Case]]:
    tried: list[tuple[Trials, Point]] = []
    cases: list[Case] = []
    enough = threading.Event()

    def attempt(trials: Trials, point: Point) -> None:
        if enough.is_set():
            return
        if case := _simplest(trials, point):
            cases.append(case)
            if sum(one.failure.rule == "hangs" and one.root not in ASSUMPTIONS for one in cases) >= MOST_HANGS:
                enough.set()
        tried.append((trials, point))

    with ThreadPoolExecutor(min(MOST_THREADS, processors())) as singles, ThreadPoolExecutor(1) as learners:
        try:
            running = [(learners if one[0].recording.leaders else singles).submit(attempt, *one) for one in chosen]
            for done in as_completed(running):
                done.result()
                progress(f"tried {len(tried):,} of {len(chosen):,} power cuts")
        except BaseException as stop:  # Ctrl-C included
            so_far = list(tried), list(cases)  # members that are ended now would look like failures
            enough.set()
            space.closing.set()
            if not (isinstance(stop, KeyboardInterrupt) and interrupts is not None and so_far[1]):
                raise
            interrupts.append(stop)
            return so_far
    return tried, cases


def _simplest(trials: Trials, point: Point) -> Case | None:
    """Try a point. If it fails, return the smallest loss at that moment that fails too, since that is the cause."""
    if trials.run(point)[0] is None:
        return None
    for state in (*simpler(point.state, point.moment.states), point.state):
        smaller = Point(point.moment, state)
        failure, log = trials.run(smaller)
        if failure:
            return Case(root(failure, state, trials.step(point)), trials, smaller, failure, log)
    return None


def _finding(case: Case, points: int) -> Finding:
    return Finding(
        root=case.root,
        message=case.failure.message,
        points=points,
        member=case.trials.recording.address.name,
        during=case.trials.step(case.point),
        call=case.point.moment.number,
        after=describe(case.point.moment.call),
        lost=str(case.point.state),
        etcd_said=case.failure.said,
        assumption=ASSUMPTIONS.get(case.root, ""),
    )
