"""Schedules a controller's runs, limits how many run at once, and records its behaviour without faults."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Coroutine, Iterable, Sequence
from contextlib import asynccontextmanager
from types import TracebackType
from typing import Any, TypeVar

from kchaos.check.property import Severity
from kchaos.errors import InvalidScenario
from kchaos.harness.pools.cpu_count import processors
from kchaos.harness.words import listed
from kchaos.history.operator.steps import START, Operation
from kchaos.history.operator.trace import Problem, Trace
from kchaos.operators.campaign.runners import InProcessRunner, NoOwnNetwork, Pool, Runner
from kchaos.operators.setup import Setup
from kchaos.operators.trial.job import Job, Linger
from kchaos.operators.trial.process import Launcher
from kchaos.operators.trial.refusals import NotAController, lost_a_port
from kchaos.operators.trial.timeouts import Pace
from kchaos.properties.operator.oracles import judge
from kchaos.properties.operator.reference import CLAIMS, Reference

T = TypeVar("T")
RUNS_PER_PROCESSOR, MAX_JOBS = 4, 24
"""A run waits most of its time."""
SLOW_S = 5.0
WARM_UP_S = 2.5
MAX_IDLE = 16
"""Runs that only wait out the patience come on top of the jobs."""


async def _never(_: Trace) -> bool:
    return False


async def together(work: Iterable[Coroutine[Any, Any, T]]) -> list[T]:
    """Return all results. The first error ends the rest, and is raised as it is."""
    try:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(one) for one in work]
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from errors.exceptions[0].__cause__
    return [task.result() for task in tasks]


class Known:
    """The baseline for one list of operations, from runs without faults."""

    def __init__(self, traces: Sequence[Trace]) -> None:
        self.traces = list(traces)
        self.operations = traces[0].operations
        self.reference, self.pace = Reference(self.traces), Pace.of(traces)

    def add(self, trace: Trace) -> None:
        """Take one more run as right."""
        self.traces.append(trace)
        self.reference = Reference(self.traces)

    def problems(self, trace: Trace) -> list[Problem]:
        """Return the problems of a run, the worst first."""
        found = judge(trace, self.reference)
        said = {("KC245", one.object) for one in found if one.severity == "error" and one.resource == CLAIMS}
        found += [one for one in trace.problems if (one.id, one.object) not in said]  # one lost claim is one finding
        return sorted(found, key=lambda problem: Severity(problem.severity).rank)


class Slot:
    """A concurrency slot for one run. A run that is only waiting releases it early."""

    def __init__(self, lab: RunScheduler) -> None:
        self._lab, self._held = lab, lab.slots

    async def __aenter__(self) -> Slot:
        await self._held.acquire()
        return self

    async def __aexit__(self, *_: type[BaseException] | BaseException | TracebackType | None) -> None:
        self._held.release()

    async def idle(self) -> None:
        """Give way to others, unless runs must be made one after the other."""
        if self._lab.jobs > 1 and self._held is self._lab.slots:
            await self._lab.idle_slots.acquire()
            self._held.release()
            self._held = self._lab.idle_slots

    def run(self, job: Job, linger: Linger = _never) -> Awaitable[Trace]:
        """Make the run. Raises KchaosError."""
        return self._lab.runner.run(job, linger)


class RunScheduler:
    """Schedules runs. Call :meth:`open` first, and always call :meth:`close`."""

    def __init__(self, setup: Setup, jobs: int | None, launcher: Launcher | None) -> None:
        self._setup, self._launcher = setup, launcher
        self.jobs = 1 if launcher is not None else jobs or min(RUNS_PER_PROCESSOR * processors(), MAX_JOBS)
        self._chooses_jobs = jobs is None
        self._own_network = setup.network == "own"
        self.runner: Runner = Pool(setup, self._own_network) if launcher is None else InProcessRunner(setup, launcher)
        self.slots, self.idle_slots = asyncio.Semaphore(self.jobs), asyncio.Semaphore(MAX_IDLE)
        hooks = setup.webhooks or any(one["kind"].endswith("WebhookConfiguration") for one in setup.installed)
        self.takes_two = launcher is None and not hooks
        """Whether two replicas can run at once. Calls of a webhook would go to the first for ever."""
        self.notes: list[str] = []
        self._may_collide = False
        """Whether the first runs side by side are still to show that it has no port which a start does not reveal."""

    async def open(self) -> None:
        """Start the controller once, and choose the network. Raises InvalidScenario."""
        try:
            ports = (await self._probe()).ports
        except NoOwnNetwork as error:
            raise InvalidScenario(f"--network own: {error}", hint="leave it out") from error
        except NotAController as error:
            if not (error.port_is_taken and await self._move()):
                raise
            self.notes.append("A port that it listens on is taken here, so each run had a network of its own.")
            return
        if ports and not self._own_network:
            await self._keep_apart(f"It listens on port {listed(ports, 3)}")
        self._may_collide = not ports and not self._own_network and self.jobs > 1

    async def _keep_apart(self, listens: str) -> None:
        if await self._move():
            self.notes.append(
                f"{listens}, so each run had a network of its own. If it needs other servers, give --network host."
            )
        else:
            self.jobs, self.slots, self.takes_two = 1, asyncio.Semaphore(1), False
            self.notes.append(
                f"{listens}, so runs were made one after the other, and without a second replica. "
                "Switch its ports off to be faster."
            )

    async def _probe(self) -> Trace:
        return await self.run(Job((START,), probe=True))

    async def _move(self) -> bool:
        """Go on in network namespaces if there are any, and the controller starts there."""
        if self._setup.network != "auto" or self._launcher is not None:
            return False
        await self.runner.close()
        self.runner = Pool(self._setup, own_network=True)
        try:
            await self._probe()
        except (NoOwnNetwork, NotAController):
            await self.runner.close()
            self.runner = Pool(self._setup, own_network=False)
            return False
        self._own_network = True
        return True

    async def run(self, job: Job) -> Trace:
        """Make a run when its turn has come. Raises KchaosError."""
        async with Slot(self) as slot:
            return await slot.run(job)

    async def run_idle(self, job: Job) -> Trace:
        """Make a run that mostly waits, at once if runs may overlap. Raises KchaosError."""
        return await (self.runner.run(job, _never) if self.jobs > 1 else self.run(job))

    async def learn(
        self, operations: tuple[Operation, ...], runs: int, patience_s: float, pace: Pace | None = None
    ) -> Known:
        """Make runs without faults. They are shorter if the controller's ``pace`` is known."""
        job, first = Job(operations, pace=pace or Pace(), patience_s=patience_s), []
        if self.jobs == 1 and pace is None:
            first = [await self.run(job)]
            job = job._replace(pace=Pace.of(first))
        traces = [*first, *await together(self.run(job) for _ in range(runs - len(first)))]
        collided, self._may_collide = self._may_collide and any(map(lost_a_port, traces)), False
        if collided:
            await self._keep_apart("It listens on a port")
            return await self.learn(operations, runs, patience_s, pace)
        return Known(traces)

    @asynccontextmanager
    async def warming_up(self) -> AsyncIterator[None]:
        """Start workers meanwhile, slowly: while runs without faults wait, the processors have nothing to do."""

        async def add_workers() -> None:
            for _ in range(self.jobs if self.jobs > 1 else 0):
                await asyncio.sleep(WARM_UP_S)
                if isinstance(self.runner, Pool):
                    await self.runner.add_worker()

        adding = asyncio.create_task(add_workers())
        try:
            yield
        finally:
            adding.cancel()
            await asyncio.gather(adding, return_exceptions=True)  # a worker that cannot start is said when needed

    def fit_to(self, pace: Pace) -> None:
        """Make twice as many runs at a time of a controller that pauses, unless their number is given."""
        if self._chooses_jobs and self.jobs > 1 and sum(pace.pauses_s) > SLOW_S:
            for _ in range(more := min(self.jobs, MAX_JOBS - self.jobs)):
                self.slots.release()
            self.jobs += more

    async def close(self) -> None:
        """End all processes."""
        await self.runner.close()
