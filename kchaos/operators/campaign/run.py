"""`kchaos operator` from start to end: the runs without faults, the sweep, the proofs and the smallest role."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Coroutine
from contextlib import nullcontext, suppress
from typing import Any, TypeVar

from msgspec.structs import replace

from kchaos.errors import KchaosError
from kchaos.harness.system.signals import cancel_on_signal
from kchaos.history.operator.trace import WRITES, Call, Trace
from kchaos.operators.campaign.fault_candidates import Faults, candidates, in_order
from kchaos.operators.campaign.options import OTHERS, Listener, Options
from kchaos.operators.campaign.outcome import CampaignOutcome, Proof, Tried
from kchaos.operators.campaign.proof import REFERENCES, Prover, case_of, length_of, shown
from kchaos.operators.campaign.remarks import gaps_of, notes_of, waits_of
from kchaos.operators.campaign.scheduler import Known, RunScheduler, Slot, together
from kchaos.operators.campaign.sweep import Root, Sighting, Sweep, root_of, struck_text
from kchaos.operators.checks import role
from kchaos.operators.checks.cluster import unchecked
from kchaos.operators.inputs.operations import is_guess
from kchaos.operators.setup import Case, Setup
from kchaos.operators.trial.job import Job
from kchaos.operators.trial.process import Launcher
from kchaos.operators.trial.refusals import check_operations, check_work

T = TypeVar("T")
FOREMOST, AFTER_ERROR_S = 25, 75.0
"""With an error to report and no budget given, only the crash points and so many other faults begin after that time."""
FULL_PROOFS, SHORT_REPEATS = 3, 5
"""Further errors, a second of one rule and kind, and warnings are not shrunk, and are repeated less often."""


def run_campaign(
    setup: Setup, options: Options, listener: Listener, launcher: Launcher | None = None
) -> CampaignOutcome:
    """Return what a campaign finds, also after Ctrl-C. ``launcher`` starts a controller in this process.

    Raises KchaosError, and KeyboardInterrupt if that comes before there is anything to report.
    """
    outcome, began_s = CampaignOutcome(setup), time.monotonic()
    try:
        _until_signal(_Campaign(outcome, options, listener, launcher).run())
    except KeyboardInterrupt as signal:
        if outcome.baseline is None:
            raise
        outcome.interrupted, outcome.signal = True, signal
    except KchaosError as error:  # such as a program that is built anew meanwhile
        if not any(proof.problem.severity == "error" for proof in outcome.proofs):
            raise
        outcome.reasons.append(f"it ended before all faults were tried: {error}")
    outcome.duration_s = time.monotonic() - began_s
    return outcome


def replay(case: Case, times: int, launcher: Launcher | None = None) -> Proof:
    """Run a case again, against new runs without faults. Raises KchaosError.

    ``repeats`` of the result says how often its finding came. If never, ``problem`` is only the case's.
    """
    return _until_signal(_replay(case, times, launcher))


def _until_signal(work: Coroutine[Any, Any, T]) -> T:
    """Return the result of some work. A signal lets it clean up, and is raised then."""

    async def guarded() -> T | KeyboardInterrupt:
        task = asyncio.current_task()
        assert task is not None
        with cancel_on_signal(task) as received, suppress(asyncio.CancelledError):
            return await work
        return received[0]

    if isinstance(result := asyncio.run(guarded()), KeyboardInterrupt):
        raise result
    return result


async def _replay(case: Case, times: int, launcher: Launcher | None) -> Proof:
    lab, root = RunScheduler(case.setup, case.jobs, launcher), (case.id, case.root)
    try:
        await lab.open()
        known = await lab.learn(case.setup.operations, REFERENCES, case.patience_s)
        check_operations(known.traces[0])
        check_work(known.traces[0])

        async def once() -> Trace:
            async with Slot(lab) as slot:

                async def linger(_: Trace) -> bool:
                    await slot.idle()
                    return True

                return await slot.run(
                    Job(known.operations, case.faults, known.reference, known.pace, case.patience_s), linger
                )

        traces = await together(once() for _ in range(times))
    finally:
        await lab.close()
    again = [(problem, one) for one in traces if (problem := shown(known, one, root)) is not None]
    problem, trace = again[0] if again else (case.as_problem(), max(traces, key=lambda one: one.struck))
    controls = sum(shown(known, one, root) is not None for one in known.traces), len(known.traces)
    others = {root_of(one): one for trace in traces for one in known.problems(trace)[:1] if one.severity == "error"}
    return Proof(
        problem,
        case,
        trace,
        (len(again), times),
        controls,
        known.traces[0],
        trace.stages[-1].waited_s if problem.may_heal else 0.0,
        instead=[] if again else list(others.values()),
    )


class _Campaign:
    def __init__(
        self, outcome: CampaignOutcome, options: Options, listener: Listener, launcher: Launcher | None
    ) -> None:
        self._outcome, self._options, self._listener = outcome, options, listener
        self._lab = RunScheduler(outcome.setup, options.jobs, launcher)
        self._began_s = time.monotonic()
        self._sightings: dict[Root, list[Sighting]] = defaultdict(list)
        self._proofs: dict[Root, Proof] = {}
        self._unproven: asyncio.Queue[Root | None] = asyncio.Queue()
        self._calls: list[Call] = []
        self._exercised: set[str] = set()
        self._done = self._proving = 0
        self._sweep: Sweep | None = None

    async def run(self) -> None:
        outcome, lab = self._outcome, self._lab
        try:
            self._listener.progress("starting the controller")
            await lab.open()
            self._listener.progress("running the operations without faults")
            async with lab.warming_up() if self._options.kinds else nullcontext():
                known = await self._learn()
            lab.fit_to(known.pace)
            baseline = self._take_in(known)
            await self._search(known, baseline)
            outcome.reasons += unchecked(outcome.setup, self._exercised)
        finally:
            await lab.close()

    async def _learn(self) -> Known:
        """Make the runs without faults. A generated change that keeps a sample from being ready was a bad guess."""
        outcome = self._outcome
        while True:
            operations = outcome.setup.operations
            known = await self._lab.learn(operations, REFERENCES, self._options.patience_s)
            last = len(known.traces[0].stages) - 1
            operation, stage = operations[last], known.traces[0].stages[last]
            if stage.ended != "not-ready" or not is_guess(operation):
                return known
            outcome.notes.append(f"The generated operation “{operation.title}” was left out: after it, {stage.why}.")
            outcome.setup = replace(outcome.setup, operations=(*operations[:last], *operations[last + 1 :]))

    def _take_in(self, known: Known) -> Trace:
        """Judge the runs without faults. Return the one whose writes the others are most likely to make too."""
        outcome = self._outcome
        baseline = min(
            known.traces,
            key=lambda one: (-len(one.stages), sum(call.verb in WRITES and bool(call.point) for call in one.calls)),
        )
        check_operations(baseline)
        check_work(baseline)
        outcome.baseline, outcome.references, outcome.jobs = baseline, len(known.traces), self._lab.jobs
        outcome.left_out = known.reference.left_out
        outcome.notes += [*self._lab.notes, *notes_of(baseline)]
        for trace in known.traces:
            self._finished(trace)
            for problem in {root_of(one): one for one in reversed(known.problems(trace))}.values():
                self._note(Sighting(problem, (), trace))
        for root, proof in self._proofs.items():
            proof.repeats = proof.controls = (len(self._sightings[root]), len(known.traces))
            if proof.repeats[0] < proof.repeats[1] and proof.problem.severity != "info":
                self._unproven.put_nowait(root)
        self._listener.learnt(outcome)
        return baseline

    async def _search(self, known: Known, baseline: Trace) -> None:
        outcome, options, budget = self._outcome, self._options, self._options.budget
        possible = candidates(baseline, [trace for trace in known.traces if trace is not baseline])
        chosen = {
            kind: faults
            for kind, faults in possible.items()
            if kind in options.kinds and (self._lab.takes_two or kind != "lost-leadership")
        }
        outcome.possible = {kind: len(faults) for kind, faults in possible.items()}
        planned = in_order(chosen, OTHERS if budget is None else None)
        outcome.tried = [Tried(faults, "not run") for faults in planned]
        planned = planned[: budget.examples if budget is not None else None]

        foremost = set(in_order(chosen, FOREMOST))

        def spent(faults: Faults) -> bool:
            took_s = time.monotonic() - self._began_s
            if budget is not None:
                return took_s > (budget.seconds or float("inf"))
            failed = any(proof.problem.severity == "error" for proof in outcome.proofs)
            return failed and took_s > AFTER_ERROR_S and faults not in foremost

        self._sweep = sweep = Sweep(
            self._lab, known, baseline, options.patience_s, self._sighted, self._finished, spent
        )

        async def attempt(index: int, faults: Faults) -> None:
            outcome.tried[index] = await sweep.attempt(faults, lambda: self._listener.began(faults, len(planned)))
            self._listener.tried(outcome.tried[index])
            self._done += 1
            self._tell_progress(len(planned))

        async def sweep_all() -> None:
            await together(attempt(*one) for one in enumerate(planned))
            await sweep.close()
            self._unproven.put_nowait(None)
            await self._try_role(known, baseline)

        try:
            await together([sweep_all(), self._prove_all(known, len(planned))])
        finally:
            await sweep.close()
            outcome.waits = waits_of(
                outcome, known.pace, sweep.healed_after_s, sweep.late_changes_s, options.patience_s
            )
        outcome.reasons += gaps_of(outcome, options.kinds)

    def _tell_progress(self, planned: int) -> None:
        waiting = self._sweep.waiting if self._sweep is not None else 0
        parts = [
            f"{self._done} of {planned} faults tried",
            *[f"waiting up to {self._options.patience_s:g} s for {waiting} to heal"] * bool(waiting),
            *[f"shrinking and repeating {self._proving}"] * bool(self._proving),
        ]
        self._listener.progress(", ".join(parts))

    def _finished(self, trace: Trace) -> None:
        self._calls = role.distinct([*self._calls, *trace.calls])
        self._exercised.update(trace.exercised)

    def _note(self, sighting: Sighting) -> bool:
        """Keep a sighting, and return whether it is news: a new problem, or one that was only an info."""
        problem, root = sighting.problem, root_of(sighting.problem)
        self._sightings[root].append(sighting)
        old = self._proofs.get(root)
        if is_news := old is None or old.problem.severity == "info" != problem.severity:
            operations = sighting.trace.operations[: length_of(sighting)]
            case = case_of(self._outcome.setup, operations, sighting.faults, problem, self._longest_pause_s(sighting))
            self._proofs[root] = Proof(problem, replace(case, jobs=self._options.jobs), sighting.trace)
            self._outcome.proofs = list(self._proofs.values())
        proof = self._proofs[root]
        if sighting.faults and (problem.severity == "info") == (proof.problem.severity == "info"):
            proof.also.append(sighting.faults)
        if problem.may_heal:
            proof.waited_s = max(proof.waited_s, sighting.trace.stages[-1].waited_s)
        return is_news

    def _longest_pause_s(self, sighting: Sighting) -> float:
        healed = self._sweep.healed_after_s if self._sweep is not None and sighting.faults else {}
        return healed.get(sighting.faults[0].kind, 0.0) if healed else 0.0

    def _sighted(self, sighting: Sighting) -> None:
        if self._note(sighting) and sighting.problem.severity != "info":
            self._listener.found(sighting.problem, struck_text(sighting.trace) if sighting.faults else "")
            self._unproven.put_nowait(root_of(sighting.problem))

    async def _prove_all(self, known: Known, planned: int) -> None:
        """Prove each problem as it comes, until the sweep has ended."""
        full: set[tuple[str, str]] = set()

        async def prove(root: Root) -> None:
            async with Slot(self._lab):
                pass  # by now the sweep has begun its last run, and most sightings are in
            proof, repeats = self._proofs[root], self._options.repeats
            sort = (proof.problem.id, proof.problem.resource)
            if in_full := proof.problem.severity == "error" and sort not in full and len(full) < FULL_PROOFS:
                full.add(sort)
            self._proving += 1
            self._tell_progress(planned)
            prover = Prover(self._lab, known, proof, self._options.patience_s)
            await prover.prove(self._sightings[root], repeats if in_full else min(repeats, SHORT_REPEATS), in_full)
            self._proving -= 1

        async def rest() -> None:
            if (root := await self._unproven.get()) is not None:
                await together([prove(root), rest()])

        await rest()

    async def _try_role(self, known: Known, baseline: Trace) -> None:
        setup = self._outcome.setup
        smallest = role.smallest_rights(setup, self._calls)
        operations = known.operations[: len(baseline.stages)]
        usual = {root_of(problem) for trace in known.traces for problem in known.problems(trace)}
        for _ in range(2):  # a controller that races by itself must not be blamed on the role
            trace = await self._lab.run(Job(operations, (), known.reference, known.pace, rights=smallest))
            new = [one for one in known.problems(trace) if root_of(one) not in usual and one.severity != "info"]
            if not new:
                break
        why = new[0].summary if new else ""
        if why and any(call.code == 403 for call in baseline.calls):  # then the reference is the one that is wrong
            why = "the runs without faults were refused requests, so there is no right end state to compare with"
        self._outcome.role = role.role_result(setup, self._calls, smallest, why, known.traces)
