"""Runs a campaign's examples in this process, in worker processes, or first here and then in workers.

The results are the same either way.
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from functools import partial
from typing import Protocol

from kchaos.engine.campaign.examples import Case, Example, Variants, example
from kchaos.engine.simulation.boot import Boot, System, boot
from kchaos.engine.support.cpu_count import processors
from kchaos.engine.support.workers import WorkerDied, Workers

AUTO = 0
"""A value for ``jobs``: use up to one process per CPU, once enough work is left to justify starting them."""
MIN_PARALLEL_WORK_S = 4.0
"""Seconds of remaining work that justify workers. Each needs one or two seconds to load and boot the cluster."""
SAMPLE_SIZE = 5
"""Examples to time before estimating the remaining work."""
SAMPLE_S = 0.3
"""Two examples are enough if they take this long. One is not: the first also fills caches."""
MIN_EXAMPLES_PER_WORKER = 10
"""Minimum number of examples per process."""

Work = tuple[int, Case]


class Runner(Protocol):
    """Runs examples and yields them in the order of the plan."""

    def answers(self, work: Iterator[Work]) -> Iterator[Example]:
        """Run the cases and yield their results in order."""

    def close(self) -> None:
        """Stop any worker processes."""


class LocalRunner:
    """Runs examples in this process."""

    def __init__(self, system: System, booted: Boot, seed: int) -> None:
        self._variants = Variants(system, booted, seed)

    def answers(self, work: Iterator[Work]) -> Iterator[Example]:
        """Run the cases and yield their results in order."""
        for number, case in work:
            yield example(self._variants, number, case)[0]

    def close(self) -> None:
        """Do nothing, because there are no workers."""


def _prepare(first: tuple[System, int]) -> Callable[[Work], Example]:
    """Boot in a worker process and return the function that runs one example there."""
    system, seed = first
    local = LocalRunner(system, boot(system, seed), seed)
    return lambda work: next(iter(local.answers(iter([work]))))


class ParallelRunner:
    """Runs examples in ``jobs`` workers. If they cannot start or one dies, this process runs the rest."""

    def __init__(self, local: LocalRunner, system: System, seed: int, jobs: int) -> None:
        self._local = local
        self._workers: Workers | None = None
        with suppress(OSError, WorkerDied):  # out of processes or memory: run everything here
            self._workers = Workers(jobs, _prepare, (system, seed))

    def answers(self, work: Iterator[Work]) -> Generator[Example]:
        """Run the cases and yield their results in order."""
        pending: deque[Work] = deque()

        def tracked() -> Iterator[Work]:
            for one in work:
                pending.append(one)
                yield one

        if self._workers is not None:
            try:
                for found in self._workers.answers(tracked()):
                    pending.popleft()
                    yield found
            except WorkerDied:
                self.close()
        yield from self._local.answers(iter(pending))
        yield from self._local.answers(work)

    def close(self) -> None:
        """Stop the worker processes."""
        if self._workers is not None:
            self._workers.kill()
            self._workers = None


class AdaptiveRunner:
    """Starts in this process and adds workers once enough work is ``left`` (examples, seconds)."""

    def __init__(self, system: System, booted: Boot, seed: int, left: Callable[[], tuple[float, float]]) -> None:
        self._local = LocalRunner(system, booted, seed)
        self._parallel: ParallelRunner | None = None
        self._start: Callable[[int], ParallelRunner] = partial(ParallelRunner, self._local, system, seed)
        self._left = left
        self._max_workers = processors()
        self._ran, self._took_s = 0, 0.0

    def answers(self, work: Iterator[Work]) -> Iterator[Example]:
        """Run the cases and yield their results in order."""
        for one in work if self._parallel is None else ():
            began = time.monotonic()
            yield from self._local.answers(iter([one]))
            self._took_s += time.monotonic() - began
            self._ran += 1
            if (jobs := self._useful_workers()) > 1:
                self._parallel = self._start(jobs)
                break
        if self._parallel is not None:
            yield from self._parallel.answers(work)

    def _useful_workers(self) -> int:
        """Return how many processes the remaining work justifies."""
        if self._max_workers <= 1 or self._ran < (SAMPLE_SIZE if self._took_s < SAMPLE_S else 2):
            return 1
        examples, seconds = self._left()  # either may be infinite
        return (
            int(min(self._max_workers, examples / MIN_EXAMPLES_PER_WORKER))
            if min(seconds, examples * self._took_s / self._ran) >= MIN_PARALLEL_WORK_S
            else 1
        )

    def close(self) -> None:
        """Stop any worker processes."""
        if self._parallel is not None:
            self._parallel.close()


def runner(system: System, booted: Boot, seed: int, jobs: int, left: Callable[[], tuple[float, float]]) -> Runner:
    """Return a runner for ``jobs`` processes or :data:`AUTO`. ``left`` gives the most examples and seconds left."""
    if jobs == AUTO:
        return AdaptiveRunner(system, booted, seed, left)
    local = LocalRunner(system, booted, seed)
    return local if jobs == 1 else ParallelRunner(local, system, seed, jobs)
