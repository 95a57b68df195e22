"""Runs a campaign's examples on a pool, and returns them in the order of the plan."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kchaos.engine.campaign.examples import Case, CaseKind, Example, Variants
from kchaos.engine.campaign.shared_runs import Job, examples
from kchaos.engine.campaign.sharing import jobs
from kchaos.harness.pools.pool import Pending, Pool
from kchaos.models.faults.node_upgrade import NODE_UPGRADE


def _length(job: Job) -> int:
    """Guess how long a job takes. One that is long and starts last keeps all other workers waiting."""
    steps = ((step, case.sort) for _, case in job.work for step in case.scenario.steps)
    return sum(step.do == NODE_UPGRADE or sort is CaseKind.DRAWN for step, sort in steps)


class Runner:
    """Submits each case once, whether ahead of its turn or at it. With ``shared``, cases may share a run."""

    def __init__(self, pool: Pool, variants: Variants, shared: bool = False) -> None:
        self._shared = shared
        self._pool = pool
        self._variants = variants
        self._begun: dict[int, tuple[Case, Pending[tuple[Example, ...]], int]] = {}
        """By the identity of a case: the case, its job, and its place in the job."""

    def begin(self, first: int, cases: Sequence[Case]) -> None:
        """Submit cases. ``first`` is the number that the first of them will probably have."""
        work = [one for one in enumerate(cases, first) if id(one[1]) not in self._begun]
        planned = jobs(self._variants, work) if self._shared else [Job((one,)) for one in work]
        for job in sorted(planned, key=_length, reverse=True):
            pending = self._pool.submit(examples, self._variants, job)
            self._begun.update((id(case), (case, pending, place)) for place, (_, case) in enumerate(job.work))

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
