"""Who runs the examples of a campaign: this process, others, or first this one and then others, once that pays. The answers are the same."""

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
from kchaos.engine.support.workers import WorkerGone, Workers

AUTO = 0
"""Instead of a number of processes: as many as there are processors for, once the work that is left is worth their start."""
WORTH_S = 4.0
"""Seconds of work left from which on other processes are started: each takes one or two of its own to load and to boot the cluster."""
TRIED = 5
"""Examples after which it is known how long one takes."""
EACH = 10
"""Examples that each process should have at least."""

Work = tuple[int, Case]


class Runner(Protocol):
    """Runs examples and yields them in the order of the plan."""

    def answers(self, work: Iterator[Work]) -> Iterator[Example]:
        """Run them."""

    def close(self) -> None:
        """End what was started."""


class Alone:
    """Runs examples in this process."""

    def __init__(self, system: System, booted: Boot, seed: int) -> None:
        self._variants = Variants(system, booted, seed)

    def answers(self, work: Iterator[Work]) -> Iterator[Example]:
        """Run them."""
        for number, case in work:
            yield example(self._variants, number, case)[0]

    def close(self) -> None:
        """Nothing to end."""


def _prepare(first: tuple[System, int]) -> Callable[[Work], Example]:
    """Boot in a worker process; return what runs one example there."""
    system, seed = first
    alone = Alone(system, boot(system, seed), seed)
    return lambda question: next(iter(alone.answers(iter([question]))))


class Together:
    """Runs examples on ``jobs`` processes; where none can be started, or one is ended by the system, this one does what is left."""

    def __init__(self, alone: Alone, system: System, seed: int, jobs: int) -> None:
        self._alone = alone
        self._workers: Workers | None = None
        with suppress(
            OSError, WorkerGone
        ):  # no more processes are allowed here, or no memory is left for them: this one does it all
            self._workers = Workers(jobs, _prepare, (system, seed))

    def answers(self, work: Iterator[Work]) -> Generator[Example]:
        """Run them."""
        asked: deque[Work] = deque()

        def noted() -> Iterator[Work]:
            for one in work:
                asked.append(one)
                yield one

        if self._workers is not None:
            try:
                for found in self._workers.answers(noted()):
                    asked.popleft()
                    yield found
            except WorkerGone:
                self.close()
        yield from self._alone.answers(iter(asked))
        yield from self._alone.answers(work)

    def close(self) -> None:
        """End the processes."""
        if self._workers is not None:
            self._workers.kill()
            self._workers = None


class Growing:
    """Begins in this process, so that small runs pay for no other; starts more when ``left`` (examples, seconds) says that it pays."""

    def __init__(self, system: System, booted: Boot, seed: int, left: Callable[[], tuple[float, float]]) -> None:
        self._alone = Alone(system, booted, seed)
        self._together: Together | None = None
        self._start: Callable[[int], Together] = partial(Together, self._alone, system, seed)
        self._left = left
        self._most = processors()
        self._ran, self._took_s = 0, 0.0

    def answers(self, work: Iterator[Work]) -> Iterator[Example]:
        """Run them."""
        for one in work if self._together is None else ():
            began = time.monotonic()
            yield from self._alone.answers(iter([one]))
            self._took_s += time.monotonic() - began
            self._ran += 1
            if (jobs := self._worth()) > 1:
                self._together = self._start(jobs)
                break
        if self._together is not None:
            yield from self._together.answers(work)

    def _worth(self) -> int:
        """Return how many processes the work that is left is worth."""
        if self._most <= 1 or self._ran < TRIED:
            return 1
        examples, seconds = self._left()
        return (
            min(self._most, int(examples / EACH)) if min(seconds, examples * self._took_s / self._ran) >= WORTH_S else 1
        )

    def close(self) -> None:
        """End what was started."""
        if self._together is not None:
            self._together.close()


def runner(system: System, booted: Boot, seed: int, jobs: int, left: Callable[[], tuple[float, float]]) -> Runner:
    """Return who runs examples: on ``jobs`` processes, or :data:`AUTO`. ``left``: how many examples and seconds there still are, at most."""
    if jobs == AUTO:
        return Growing(system, booted, seed, left)
    alone = Alone(system, booted, seed)
    return alone if jobs == 1 else Together(alone, system, seed, jobs)
