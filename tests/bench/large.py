"""Benchmarks of the largest cluster that Kubernetes supports."""

from __future__ import annotations

import gc
import os
import pickle
import signal
import statistics
import tempfile
import time
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from kchaos.engine.inputs.size_limit import NODES, PODS
from kchaos.harness.pools.workers import Worker
from tests.bench.command import Ran, python
from tests.bench.figure import Figure
from tests.bench.memory import peak_mb
from tests.bench.simulation import started, until_ready
from tests.real_objects import large
from tests.support import ROOT

FEW = 1000
TURNS = 40
"""About how often the small cluster is measured while the largest one runs."""


def many_nodes() -> list[Figure]:
    """All nodes register, get their leases and write their overlay entries."""
    begun = time.perf_counter()
    cluster = started(NODES)
    wall = time.perf_counter() - begun
    assert len(cluster.control.store.table("nodes")) == NODES
    cluster.close()
    return [Figure(f"starting {NODES} nodes", wall, 10, "s")]


def _snapshot_of(nodes: int) -> Ran:
    with tempfile.TemporaryDirectory() as folder:
        file = large(nodes).write(Path(folder, "cluster.json"))
        return python(ROOT, ("-m", "kchaos", "run", f"--snapshot={file}", f"--out={folder}/out"), codes=(0, 1))


def real_cluster() -> list[Figure]:
    """The whole command on 1,000 workloads and 5,000 pods: each node and zone, and a node upgrade."""
    ran = _snapshot_of(200)
    first_s = next(at_s for at_s, line in ran.lines if line.startswith("found "))
    return [Figure("a snapshot of 200 nodes", ran.wall_s, 120, "s"), Figure("its first finding", first_s, 15, "s")]


def ten_real_clusters() -> list[Figure]:
    """The same at ten times the size."""
    return [Figure("a snapshot of 2,000 nodes / of 200", _snapshot_of(2000).wall_s / _snapshot_of(200).wall_s, 12, "×")]


def _cost_of_few(_: None, pods: int) -> float:
    """Return the CPU seconds for each of these pods."""
    gc.collect()
    cluster = started(pods * NODES // PODS)
    begun = time.process_time()
    until_ready(cluster, pods)
    took = time.process_time() - begun
    cluster.close()
    return took / pods


class _Few:
    """Measures the small cluster in a process of its own, which the large one's memory does not slow down."""

    def __init__(self, worker: Worker) -> None:
        self._worker = worker
        self.costs: list[float] = []
        self.waited_s = 0.0

    def measure(self) -> float:
        self._worker.send(pickle.dumps((_cost_of_few, FEW)))
        (cost,), _ = self._worker.receive()
        return float(cost)

    @contextmanager
    def every(self, cpu_s: float) -> Generator[None]:
        """Interrupt the caller for a measurement, each time that it has used so much CPU time."""

        def turn(*_: object) -> None:
            begun = time.perf_counter()
            self.costs.append(self.measure())
            self.waited_s += time.perf_counter() - begun

        before = signal.signal(signal.SIGVTALRM, turn)
        signal.setitimer(signal.ITIMER_VIRTUAL, cpu_s / 2, cpu_s)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)
            signal.signal(signal.SIGVTALRM, before)


@contextmanager
def _few_on_this_core() -> Generator[_Few]:
    """Keep both processes on one core where that can be asked for: the cores of a virtual machine differ in speed."""
    cores = os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else None
    if cores:
        os.sched_setaffinity(0, {max(cores)})
    worker = Worker(None, fork=False)
    try:
        yield _Few(worker)
    finally:
        worker.kill()
        worker.join()
        if cores:
            os.sched_setaffinity(0, cores)


def _against_few(pods: int) -> tuple[float, Figure]:
    """Return the seconds for some pods, and the cost of one compared with one of a thousand.

    A shared machine's speed changes by a factor of two within a minute, so the two sizes take turns.
    """
    with _few_on_this_core() as few:
        few.measure()  # the first run also pays for imports, empty caches and new memory
        turn_s = few.measure() * max(pods / TURNS, 2 * FEW)
        cluster = started(pods * NODES // PODS)
        begun, begun_cpu = time.perf_counter(), time.process_time()
        with few.every(turn_s):
            until_ready(cluster, pods)
        wall, cost = time.perf_counter() - begun - few.waited_s, (time.process_time() - begun_cpu) / pods
        cluster.close()
    # Each turn stands for the same time, not for the same work.
    ratio = cost / statistics.harmonic_mean(few.costs)
    return wall, Figure(f"cost of a pod among {pods} / among {FEW}", ratio, 1.2, "")


def cost_per_pod() -> list[Figure]:
    """Twenty times the pods on twenty times the nodes."""
    return [_against_few(20 * FEW)[1]]


def largest() -> list[Figure]:
    """Takes minutes, so it runs only when named."""
    wall, cost = _against_few(PODS)
    took = Figure(f"{PODS} pods on {NODES} nodes, all Ready", wall, 150, "s")
    return [took, Figure("memory for that", peak_mb(), 4000, "MB"), cost]
