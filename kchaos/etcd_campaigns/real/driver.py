"""Drives and records one run of a real etcd: boot, chaos, heal, settle and final reads.

The workload and the watchers share one asyncio loop. Faults use blocking calls (signals, Docker, Toxiproxy), so they
run one at a time in a separate thread. A rolling restart delays the next fault, but never the workload.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, suppress
from heapq import heapify, heappop, heappush
from typing import Any, NamedTuple, Protocol

import msgspec

from kchaos import __version__
from kchaos.errors import KchaosError
from kchaos.etcd.client.client import Client
from kchaos.etcd.cluster.cluster import Cluster
from kchaos.etcd.faults.catalog import catalog
from kchaos.etcd.faults.operator import Operator
from kchaos.etcd.faults.target import CALM_S, Target
from kchaos.etcd_campaigns.real.final_reads import compare_hashes, final_reads
from kchaos.etcd_campaigns.real.members import Members
from kchaos.etcd_campaigns.real.requests import Mix
from kchaos.etcd_campaigns.real.schedule import BLOCKING, LASTS_S, OPERATION_S, estimate_s, required
from kchaos.etcd_campaigns.real.status_poller import Poller
from kchaos.etcd_campaigns.real.tasks import freeze_gc
from kchaos.etcd_campaigns.real.watchers import Watchers
from kchaos.etcd_campaigns.real.workload import Workload
from kchaos.harness.system.signals import cancel_on_signal, ignore_signals
from kchaos.history.record import Entry, Header, Mark, Run
from kchaos.history.recorder import Recorder
from kchaos.nemesis.fault import had_effect
from kchaos.nemesis.schedule import Nemesis
from kchaos.scenario import At, Scenario

AFTER_S = 1.0
"""How long the workload goes on once the cluster has settled, so that there are reads after the last fault."""
PROGRESS_S = 0.25
GIVEN_UP_S = 5.0
"""How long the end of a run waits for a cluster that an operation has already waited for in vain."""


class Load(NamedTuple):
    """What the clients do."""

    clients: int = 24
    rate: float | None = None
    """Total operations per second, or None for as many as possible."""
    mix: Mix = Mix()


class Progress(NamedTuple):
    """The statistics of a run in progress."""

    phase: str
    operations: int
    unknown: int
    rate: int
    """Operations that ended within the last second."""
    faults: int
    """Injected so far."""
    bit: int
    """How many of the finished faults had an effect."""
    elections: int


class Listener(Protocol):
    """Receives the progress of a run a few times a second."""

    def on_progress(self, progress: Progress) -> None:
        """Handle the current statistics."""


class Interrupted(Exception):
    """The run was stopped by Ctrl-C or SIGTERM. ``run`` is what was recorded until then."""

    def __init__(self, run: Run) -> None:
        super().__init__("interrupted")
        self.run = run


class Failed(Exception):
    """The environment failed during the run. ``run`` is what was recorded until then, ``__cause__`` the error."""

    def __init__(self, run: Run) -> None:
        super().__init__("failed")
        self.run = run


def drive(
    cluster: Cluster,
    scenario: Scenario,
    load: Load,
    listener: Listener | None = None,
    facts: Mapping[str, str] | None = None,
    on_entry: Callable[[Entry], None] | None = None,
) -> Run:
    """Run a scenario on a started cluster and return the record. The cluster is left healed and running.

    ``on_entry`` gets each entry as it is recorded. Raises Interrupted or Failed, which carry what was recorded.
    """
    driver = _Driver(cluster, scenario, load, listener, facts or {})
    driver.recorder.listeners += [on_entry] if on_entry is not None else []
    try:
        asyncio.run(driver.run_until_signal())
    except KeyboardInterrupt as error:
        ignore_signals()  # ignore further signals while the run is saved and the cluster is stopped
        raise Interrupted(driver.so_far("interrupted")) from error
    except Exception as error:
        cause = driver.members.disturbed() or _cause(error)  # errors that follow from a disturbance would mislead
        raise Failed(driver.so_far(str(cause))) from cause
    return driver.recorder.finish()


def _cause(error: Exception) -> Exception:
    """Return the first error in an exception group, preferring a KchaosError because it has a clear message."""
    if not isinstance(error, ExceptionGroup):
        return error
    causes = [_cause(one) for one in error.exceptions]
    return next((one for one in causes if isinstance(one, KchaosError)), causes[0])


Due = list[tuple[float, int, Callable[[int], None]]]
"""A heap of (seconds into the chaos phase, step index, action)."""


class _Driver:
    def __init__(
        self, cluster: Cluster, scenario: Scenario, load: Load, listener: Listener | None, facts: Mapping[str, str]
    ) -> None:
        self._cluster = cluster
        self._scenario = scenario
        self._load = load
        self._listener = listener
        self._facts = facts
        began = time.monotonic()
        self._now: Callable[[], float] = lambda: time.monotonic() - began
        header = Header(kchaos=__version__, scenario=msgspec.to_builtins(scenario))
        self.recorder = Recorder(header, self._now)
        self._target = Target(cluster, self.recorder.mark, self._now)
        self._nemesis = Nemesis(self._target, catalog(), scenario.steps, no_triggers, self.recorder.mark)
        self.members = Members(self._target)
        self._faults = 0
        self._effective = 0
        self._phase = ""
        self.recorder.listeners.append(self._on_entry)

    def _on_entry(self, entry: Entry) -> None:
        if not isinstance(entry, Mark):
            return
        if entry.what == "status":
            self._target.observe(entry.t, entry.data)
        elif entry.what == "fault" and entry.data["action"] == "injected":
            self._faults += 1

    def _begin(self, phase: str) -> None:
        self._phase = phase
        self.recorder.mark("phase", name=phase)

    def so_far(self, why: str) -> Run:
        """Finish an aborted run: record why, and any exits, panics and fault evidence that can still be read."""
        with suppress(KchaosError):
            self.members.record_exits_and_panics()
        self.recorder.mark("broken-off", reason=why)
        with suppress(KchaosError):
            self._nemesis.report()
        return self.recorder.finish()

    async def run_until_signal(self) -> None:
        """Run all phases. If a signal cancels the run, raise its exception after every task has ended."""
        task = asyncio.current_task()
        assert task is not None
        with cancel_on_signal(task) as heard:
            try:
                await self.run()
            except asyncio.CancelledError:
                if heard:
                    raise heard[0] from None
                raise

    async def run(self) -> None:
        """Go through all phases."""
        self._begin("boot")
        self.recorder.mark("versions", kchaos=__version__, **self._cluster.versions, **self._facts)
        for member in self._cluster.members:
            self.recorder.mark("member", member=member, event="started")
        has_operations = any(step.do in OPERATION_S for step in self._scenario.steps)
        if has_operations:
            await asyncio.to_thread(Operator(self._target).found)
        async with AsyncExitStack() as stack:
            clients = {
                member: await stack.enter_async_context(Client(self._cluster.endpoint(member)))
                for member in self._cluster.members
            }
            mix = self._load.mix
            workload = Workload(
                clients,
                self.recorder,
                self._now,
                seed=self._scenario.seed,
                count=self._load.clients,
                mix=mix,
                rate=self._load.rate or 0.0,
                gate=self._target.gate,
            )
            poller = Poller(clients, self.recorder)
            if has_operations:
                self.recorder.listeners.append(poller.on_entry)
            watchers = Watchers(
                clients, self.recorder, seed=self._scenario.seed, keys=mix.names(), down=self._target.down
            )
            self._target.watched_to = watchers.recorded_to
            stop_workload, stop_polling = asyncio.Event(), asyncio.Event()
            async with watchers, asyncio.TaskGroup() as group:
                try:
                    group.create_task(freeze_gc(stop_polling))
                    group.create_task(poller.run(stop_polling))
                    workload_task = group.create_task(workload.run(stop_workload))
                    group.create_task(watchers.watch_from_past(stop_workload))
                    group.create_task(self.members.monitor(stop_polling))
                    if has_operations:
                        group.create_task(self.members.follow_databases(stop_polling))
                    group.create_task(self._report_progress(workload, poller, stop_polling))
                    with ThreadPoolExecutor(1, "nemesis") as pool:
                        try:
                            await self._chaos(pool, clients)
                            await self._heal(pool)
                        finally:
                            self._target.ended.set()
                    self._begin("settle")
                    within_s = GIVEN_UP_S if self._target.gave_up else self._scenario.budget.settle_s
                    await self.members.await_agreement(within_s)
                    await asyncio.sleep(AFTER_S)
                    stop_workload.set()
                    await workload_task
                    self._begin("final")
                    self._nemesis.report()
                    held = await final_reads(
                        clients, self.recorder, workload, poller, keys=mix.names(), within_s=within_s
                    )
                    behind = await watchers.caught_up(held, within_s=within_s)
                    for late, revision in () if self._target.gave_up else behind:
                        self.recorder.mark("watch-late", watcher=late, revision=revision)
                    await asyncio.to_thread(self.members.check_environment)
                    await asyncio.to_thread(self.members.record_exits_and_panics)
                finally:
                    stop_workload.set()
                    stop_polling.set()

    async def _chaos(self, pool: ThreadPoolExecutor, clients: Mapping[str, Client]) -> None:
        """Fire each step at its time and undo it after its duration. A delayed step keeps its full duration.

        If no other fault is active, a fault first waits a few seconds at most for a calm cluster, and later faults are
        delayed by as much. Otherwise the effects of the previous fault would count as its evidence.
        """
        self._begin("chaos")
        loop = asyncio.get_running_loop()
        began_s, chaos_s = self._now(), self._scenario.budget.chaos_s
        due: Due = [
            (step.when.s if isinstance(step.when, At) else 0.0, index, self._nemesis.fire)
            for index, step in enumerate(self._scenario.steps)
        ]
        heapify(due)
        owed = required(self._scenario.steps)
        while due and not self._target.gave_up:
            at_s, index, act = heappop(due)
            step = self._scenario.steps[index]
            firing = act == self._nemesis.fire
            if max(at_s, self._now() - began_s) + firing * OPERATION_S.get(step.do, 0.0) > chaos_s:
                if firing and index not in owed:
                    continue
                at_s = min(at_s, chaos_s)
            if firing and step.do in OPERATION_S:
                for _, active, _ in [one for one in due if one[2] == self._undo]:  # one that began late
                    await loop.run_in_executor(pool, self._nemesis.undo, active)
                await self._compare_hashes(clients)
            if firing and not self._target.watched:
                await asyncio.sleep(max(0.0, began_s + at_s - CALM_S - self._now()))
                await loop.run_in_executor(pool, self._target.await_calm)
                late_s = self._now() - began_s - at_s
                if late_s > 0:
                    at_s, due = at_s + late_s, _delayed(due, self._nemesis.fire, late_s)
                if at_s + min(step.for_s or 0.0, LASTS_S[0]) > chaos_s and index not in owed:
                    continue
            await asyncio.sleep(max(0.0, began_s + at_s - self._now()))
            await loop.run_in_executor(pool, act, index)
            if step.do in BLOCKING and firing:
                # Delay the later steps too, because none was meant to overlap this one.
                overrun_s = self._now() - began_s - at_s - estimate_s(step, self._cluster.members)
                if overrun_s > 0:
                    due = _delayed(due, self._nemesis.fire, overrun_s)
            if firing and (step.for_s is not None or step.do in BLOCKING):
                # Blocking faults are over when they return.
                heappush(due, (self._now() - began_s + (step.for_s or 0.0), index, self._undo))
        if not self._target.gave_up:
            await asyncio.sleep(max(0.0, began_s + chaos_s - self._now()))

    async def _compare_hashes(self, clients: Mapping[str, Client]) -> None:
        """Record hashes before an operation drops a disk or history, and with it the proof that members differed."""
        if len({self._cluster.version(name) for name in clients}) == 1:  # versions may hash differently
            await compare_hashes(clients, self.recorder)

    def _undo(self, index: int) -> None:
        self._nemesis.undo(index)
        self._effective += had_effect(self._nemesis.evidence(index))

    async def _heal(self, pool: ThreadPoolExecutor) -> None:
        self._begin("heal")
        await asyncio.get_running_loop().run_in_executor(pool, self._nemesis.heal)
        await asyncio.to_thread(self._cluster.links.heal)

    async def _report_progress(self, workload: Workload, poller: Poller, stop: asyncio.Event) -> None:
        while self._listener is not None and not stop.is_set():
            self._listener.on_progress(
                Progress(
                    self._phase,
                    workload.counters.operations,
                    workload.counters.unknown,
                    workload.counters.rate(self._now()),
                    self._faults,
                    self._effective,
                    poller.elections,
                )
            )
            await asyncio.sleep(PROGRESS_S)


def _delayed(due: Due, fire: Callable[[int], None], by_s: float) -> Due:
    """Return the heap with all pending injections delayed by ``by_s`` seconds."""
    later = [(when + by_s * (what == fire), number, what) for when, number, what in due]
    heapify(later)
    return later


def no_triggers(_after_s: float, _callback: Callable[[], None]) -> Any:
    """Stand in for the timer that a nemesis needs only for steps that wait for events."""
    raise AssertionError("faults of real etcd fire at times, not at events")
