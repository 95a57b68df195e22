"""Runs a campaign's examples on a pool, and returns them in the order of the plan."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kchaos.engine.campaign.examples import Case, Example, Variants, example
from kchaos.engine.support.local_pool import AUTO
from kchaos.engine.support.pool import Pending, Pool

Work = tuple[int, Case]
Job = tuple[Work, ...]
"""The examples that a worker gets at once."""


def _examples(variants: Variants, job: Job) -> tuple[Example, ...]:
    return tuple(example(variants, number, case)[0] for number, case in job)


class Runner:
    """Submits each case once, whether ahead of its turn or at it."""

    def __init__(self, pool: Pool, variants: Variants) -> None:
        self._pool = pool
        self._variants = variants
        self._begun: dict[int, tuple[Case, Pending[tuple[Example, ...]], int]] = {}
        """By the identity of a case: the case, its job, and its place in the job."""

    def begin(self, first: int, cases: Sequence[Case]) -> None:
        """Submit cases. ``first`` is the number that the first of them will probably have."""
        work = [one for one in enumerate(cases, first) if id(one[1]) not in self._begun]
        for job in [(one,) for one in work]:
            pending = self._pool.submit(_examples, self._variants, job)
            self._begun.update((id(case), (case, pending, place)) for place, (_, case) in enumerate(job))

    def answers(self, first: int, cases: Sequence[Case]) -> Iterator[Example]:
        """Yield the examples of cases that have begun, numbered from ``first``."""
        for number, case in enumerate(cases, first):
            _, pending, place = self._begun[id(case)]
            yield pending.result()[place]._replace(number=number, case=case)
            del self._begun[id(case)]

    def close(self) -> None:
        """Cancel what has begun and was not asked for."""
        for _, pending, _ in self._begun.values():
            pending.cancel()


__all__ = ["AUTO", "Runner"]
