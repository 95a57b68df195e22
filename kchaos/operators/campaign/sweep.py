"""Tries each fault in turn, and distinguishes a wrong end state from a slow recovery."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from kchaos.history.operator.steps import CRASHES, FAMILY_OF
from kchaos.history.operator.trace import Problem, Trace
from kchaos.operators.campaign.fault_candidates import Faults, last_operation
from kchaos.operators.campaign.outcome import Tried
from kchaos.operators.campaign.scheduler import Known, RunScheduler, Slot
from kchaos.operators.trial.job import Job

ATTEMPTS = 3
"""For a crash point that does not come: the number of status writes, for one, depends on timing."""
WAITERS = 4
"""So many runs with one problem and one kind of fault wait at a time for it to heal."""
Root = tuple[str, str]


class Sighting(NamedTuple):
    """A run that has shown a problem. It has no ``faults`` if the problem came before their injection."""

    problem: Problem
    faults: Faults
    trace: Trace


def root_of(problem: Problem) -> Root:
    """Return what is equal for two problems that are one finding."""
    return problem.id, problem.root


def struck_text(trace: Trace) -> str:
    """Return what has struck in a run."""
    return "; ".join(mark.data["text"] for mark in trace.marks if mark.what == "fault")


@dataclass(slots=True)
class _Doubt:
    """A problem that may heal, and the runs that wait for that."""

    waiters: dict[asyncio.Future[Trace], str] = field(default_factory=dict)
    stands: bool = False
    news: asyncio.Event = field(default_factory=asyncio.Event)

    def done_waiting(self, run: asyncio.Future[Trace]) -> None:
        del self.waiters[run]
        self.news.set()
        self.news = asyncio.Event()


@dataclass(slots=True)
class _Attempt:
    """The state of a run that has reached a wrong end state."""

    run: asyncio.Future[Trace] = field(init=False)
    so_far: Trace | None = None
    doubt: _Doubt | None = None
    waits: bool = False


class Sweep:
    """Runs the faults. ``sighted`` gets each lasting problem, ``finished`` each run; ``spent`` says if time is up."""

    def __init__(
        self,
        lab: RunScheduler,
        known: Known,
        baseline: Trace,
        patience_s: float,
        sighted: Callable[[Sighting], None],
        finished: Callable[[Trace], None],
        spent: Callable[[Faults], bool],
    ) -> None:
        self._lab, self._known, self._baseline, self._patience_s = lab, known, baseline, patience_s
        self._sighted, self._finished, self._spent = sighted, finished, spent
        self._usual = set.intersection(*({root_of(one) for one in known.problems(trace)} for trace in known.traces))
        """What every run without faults has is no news. What only some have, a fault may show more surely."""
        self._doubts: dict[tuple[Root, str], _Doubt] = defaultdict(_Doubt)
        """By family too: what stays after a crash may heal after an error, by a back-off."""
        self._controls: dict[int, asyncio.Future[None]] = {}
        self.healed_after_s: dict[str, float] = {}
        """By kind of fault, the longest that the controller has taken to mend a wrong end state."""
        self.late_changes_s: dict[int, float] = {}
        """By operation, the pause after which it went on without a fault, when the reference had ended."""
        self.waiting = 0

    def _problems(self, trace: Trace) -> list[Problem]:
        return [problem for problem in self._known.problems(trace) if root_of(problem) not in self._usual]

    async def attempt(self, faults: Faults, began: Callable[[], None] = lambda: None) -> Tried:
        """Try faults until they have struck and their outcome is certain. ``began`` is called before each run."""
        attempts, begun = 0, False
        while attempts < ATTEMPTS:
            async with Slot(self._lab) as slot:
                if not begun and self._spent(faults):
                    return Tried(faults, "not run")
                begun = True
                began()
                trace, attempt = await self._run(slot, faults)
            self._finished(trace)
            if not await self._is_certain(trace, attempt):
                attempts += attempt.waits
                continue
            problems = self._problems(trace)
            struck_s = next((mark.t for mark in trace.marks if mark.what == "fault"), float("inf"))
            further = (one for one in problems[1:] if one in trace.problems and one.object != problems[0].object)
            for problem in (*problems[:1], *further):
                self._sighted(Sighting(problem, faults if problem.t >= struck_s else (), trace))
            if struck_s < float("inf") and (trace.struck or problems):
                return self._tried(faults, trace, problems, attempt)
            attempts += 1 if faults[0].kind in CRASHES or problems else ATTEMPTS
        return Tried(faults, "not reached")

    def _tried(self, faults: Faults, trace: Trace, problems: list[Problem], attempt: _Attempt) -> Tried:
        if problems and problems[0].severity != "info":
            return Tried(faults, "problem", struck_text(trace), *root_of(problems[0]))
        so_far = attempt.so_far  # what was late before the fault is not the fault's doing
        if not (attempt.waits and so_far is not None and so_far.struck and self._problems(so_far)):
            return Tried(faults, "held", struck_text(trace))
        pause_s, kind = max(stage.longest_pause_s for stage in trace.stages[1:]), faults[0].kind
        self.healed_after_s[kind] = max(self.healed_after_s.get(kind, 0.0), pause_s)
        return Tried(faults, "healed late", struck_text(trace))

    async def _run(self, slot: Slot, faults: Faults) -> tuple[Trace, _Attempt]:
        known, attempt = self._known, _Attempt()

        async def linger(so_far: Trace) -> bool:
            problem = next(iter(self._problems(so_far)), None)
            if attempt.waits:  # a second time in one run
                return problem is not None and problem.may_heal
            if problem is None or not problem.may_heal or problem.severity == "info":
                return False
            attempt.so_far, attempt.doubt = so_far, (doubt := self._doubts[root_of(problem), FAMILY_OF[faults[0].kind]])
            if doubt.stands or list(doubt.waiters.values()).count(faults[0].kind) >= WAITERS:
                return False
            attempt.waits, doubt.waiters[attempt.run] = True, faults[0].kind
            self._control(len(so_far.stages) - 1)
            self.waiting += 1
            await slot.idle()
            return True

        operations = known.operations[: last_operation(faults, self._baseline) + 1]
        job = Job(operations, faults, known.reference, known.pace, self._patience_s)
        attempt.run = asyncio.ensure_future(slot.run(job, linger))
        try:
            await asyncio.wait([attempt.run])
        finally:
            self.waiting -= attempt.waits
            await _end(attempt.run)
        if attempt.run.cancelled():  # another run has waited long enough for the same problem
            assert attempt.so_far is not None
            return attempt.so_far, attempt
        return attempt.run.result(), attempt

    async def _is_certain(self, trace: Trace, attempt: _Attempt) -> bool:
        """Return whether a run can be judged as it is. Otherwise it has ended too early, and is made again."""
        if (doubt := attempt.doubt) is None:
            return True
        if not attempt.waits:
            while not doubt.stands and len(doubt.waiters) >= WAITERS:
                await doubt.news.wait()
            return doubt.stands
        try:
            last = len(trace.stages) - 1
            if self._known.reference.matches(last, trace.stages[last].state):
                return last == len(trace.operations) - 1 or bool(self._problems(trace))
            if trace is attempt.so_far:  # another run has waited long enough
                return True
            await asyncio.shield(self._control(last))
            if not (problems := self._problems(trace)):
                return False
            stands = self._doubts[root_of(problems[0]), FAMILY_OF[trace.faults[0].kind]]
            stands.stands = True
            for run in stands.waiters:
                run.cancel()
            return True
        finally:
            doubt.done_waiting(attempt.run)

    def _control(self, operation: int) -> asyncio.Future[None]:
        """Return the one patient run without faults up to an operation: the reference may have ended too early."""

        async def wait_out() -> None:
            known = self._known
            job = Job(known.operations[: operation + 1], (), known.reference, known.pace, self._patience_s, True)
            trace = await self._lab.run_idle(job)
            last = trace.stages[-1]
            if len(trace.stages) > operation and not known.reference.matches(operation, last.state):
                known.add(trace)
                if last.longest_pause_s > known.pace.doubt_s:
                    self.late_changes_s[operation] = last.longest_pause_s

        if operation not in self._controls:
            self._controls[operation] = asyncio.ensure_future(wait_out())
        return self._controls[operation]

    async def close(self) -> None:
        """End the controls that nobody waits for."""
        for control in self._controls.values():
            await _end(control)


async def _end(task: asyncio.Future[Trace] | asyncio.Future[None]) -> None:
    if task.cancel():
        await asyncio.wait([task])
