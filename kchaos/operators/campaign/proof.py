"""Confirms a problem: shrinks it to the smallest case, repeats that, and runs it without faults as a control."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from msgspec.structs import replace

from kchaos.check.property import Severity
from kchaos.history.operator.steps import CRASHES, KINDS, Operation
from kchaos.history.operator.trace import Problem, Trace
from kchaos.operators.campaign.fault_candidates import Faults
from kchaos.operators.campaign.outcome import Proof
from kchaos.operators.campaign.scheduler import Known, RunScheduler, together
from kchaos.operators.campaign.sweep import Root, Sighting, root_of
from kchaos.operators.setup import Case, Setup
from kchaos.operators.trial.job import Job

SURE = 3
"""A smaller case is taken if it shows the problem in so many runs in a row."""
RIVALS = 3
"""So many faults that have shown a problem are tried for one that shows it every time."""
CONTROLS = 5
REFERENCES = 3
REPLAY_PATIENCE_S = 10.0


class _Trying(NamedTuple):
    """A candidate case: faults within the first ``length`` operations of a reference."""

    known: Known
    length: int
    faults: Faults

    @property
    def operations(self) -> tuple[Operation, ...]:
        return self.known.operations[: self.length]


def case_of(setup: Setup, operations: tuple[Operation, ...], faults: Faults, problem: Problem, pause_s: float) -> Case:
    """Return the case for a problem. ``pause_s`` is the longest that the controller has taken to heal."""
    return Case(
        setup=replace(setup, operations=operations),
        faults=faults,
        id=problem.id,
        root=problem.root,
        summary=problem.summary,
        patience_s=round(max(REPLAY_PATIENCE_S, 1.2 * pause_s), 1),
    )


def length_of(sighting: Sighting) -> int:
    """Return how many operations it takes to show a problem."""
    return max([sighting.problem.operation, *(fault.until or fault.operation for fault in sighting.faults)]) + 1


def shown(known: Known, trace: Trace, root: Root) -> Problem | None:
    """Return the problem with this root, if a run has it."""
    return next((problem for problem in known.problems(trace) if root_of(problem) == root), None)


class Prover:
    """Improves a proof step by step, so that it is valid whenever the campaign is interrupted."""

    def __init__(self, lab: RunScheduler, known: Known, proof: Proof, patience_s: float) -> None:
        self._lab, self._known, self._proof, self._patience_s = lab, known, proof, patience_s
        self._root = root_of(proof.problem)

    async def prove(self, sightings: Sequence[Sighting], repeats: int, shrink: bool) -> None:
        """Choose the surest of the runs that have shown the problem, shrink it, and repeat it."""
        proof = self._proof
        best = await self._surest(sightings)
        if shrink:
            best = await self._smallest(best)
        again = await self._repeat(best, repeats)
        proof.repeats = (len(again), repeats)
        if not best.faults:
            proof.controls = proof.repeats
        else:
            controls = await self._runs(best._replace(faults=()), min(CONTROLS, repeats))
            proof.controls = (sum(shown(best.known, one, self._root) is not None for one in controls), len(controls))
            proof.control = best.known.traces[0]
        if repeats and not again and proof.problem.severity == "error":
            proof.problem = replace(proof.problem, severity="warning")

    async def _runs(self, trying: _Trying, times: int) -> list[Trace]:
        job = Job(trying.operations, trying.faults, trying.known.reference, trying.known.pace)
        return await together(self._lab.run(job) for _ in range(times))

    async def _repeat(self, trying: _Trying, times: int) -> list[tuple[Problem, Trace]]:
        traces = await self._runs(trying, times)
        return [(problem, trace) for trace in traces if (problem := shown(trying.known, trace, self._root)) is not None]

    def _take(self, trying: _Trying, problem: Problem, trace: Trace) -> None:
        proof = self._proof
        setup = replace(proof.case.setup, operations=trying.operations)
        proof.case = replace(proof.case, setup=setup, faults=trying.faults, summary=problem.summary)
        proof.problem, proof.trace, proof.control = problem, trace, trying.known.traces[0]

    async def _is_sure(self, trying: _Trying) -> bool:
        again = await self._repeat(trying, SURE)
        if len(again) == SURE:
            self._take(trying, *again[0])
        return len(again) == SURE

    async def _surest(self, sightings: Sequence[Sighting]) -> _Trying:
        def rank(one: Sighting) -> tuple[object, ...]:
            kind = list(KINDS).index(one.faults[0].kind) if one.faults else len(KINDS)
            earlier = takewhile(lambda call: not call.fault, one.trace.calls)
            return (
                Severity(one.problem.severity).rank,
                kind,
                length_of(one),
                sum(bool(call.revision) for call in earlier),
            )

        ranked = list({one.faults: one for one in sorted(sightings, key=rank, reverse=True)}.values())[::-1]
        rivals = [(one, _Trying(self._known, length_of(one), one.faults)) for one in ranked[:RIVALS]]
        best, most = rivals[0], -1
        by_crash = [one.faults and one.faults[0].kind in CRASHES for one, _ in rivals[:2]] == [True, True]
        for rival in rivals if len(rivals) > 1 and not by_crash else ():  # two crashes that show it leave little doubt
            if (times := len(await self._repeat(rival[1], SURE))) > most:
                best, most = rival, times
            if times == SURE:
                break
        self._take(best[1], best[0].problem, best[0].trace)
        return best[1]

    async def _smallest(self, best: _Trying) -> _Trying:
        for faults in _fewer_faults(best.faults):
            if await self._is_sure(smaller := best._replace(faults=faults)):
                best = smaller
                break
        for kept in _fewer_operations(best, self._proof.problem.operation):
            operations = tuple(best.operations[at] for at in kept)
            known = await self._lab.learn(operations, REFERENCES, self._patience_s, self._known.pace)
            faults = tuple(
                replace(fault, operation=kept.index(fault.operation), until=fault.until and kept.index(fault.until))
                for fault in best.faults
            )
            whole = all(len(trace.stages) == len(kept) for trace in known.traces)
            if whole and await self._is_sure(smaller := _Trying(known, len(kept), faults)):
                return smaller
        return best


def _fewer_faults(faults: Faults) -> Iterator[Faults]:
    """Yield smaller sets, the smallest first."""
    if len(faults) > 1:
        yield from ((fault,) for fault in faults)


def _fewer_operations(trying: _Trying, shown_in: int) -> Iterator[list[int]]:
    """Yield the indexes of the operations to keep, the fewest first. Faults and the problem keep theirs."""
    needed = {0, 1, shown_in, *(at for fault in trying.faults for at in (fault.operation, fault.until or 0))}
    changes = {at for at, operation in enumerate(trying.operations) if operation.verb == "patch"}
    before = {max(0, at - 1) for at in needed}
    tried = {trying.length}
    for kept in (needed, set(range(trying.length)) - changes | needed, needed | before):
        indexes = sorted(at for at in kept if at < trying.length)
        if len(indexes) not in tried:
            tried.add(len(indexes))
            yield indexes
