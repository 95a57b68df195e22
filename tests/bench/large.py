"""Benchmarks of the largest cluster that Kubernetes supports."""

from __future__ import annotations

import gc
import time

from kchaos.engine.inputs.size_limit import NODES, PODS
from kchaos.models.cluster import Cluster
from kchaos.models.topology import spread_over_zones
from tests.bench.figure import Figure
from tests.bench.simulation import many_pods

FEW = 1000


def many_nodes() -> list[Figure]:
    """All nodes register, get their leases and write their overlay entries."""
    begun = time.perf_counter()
    cluster = Cluster(spread_over_zones(NODES, 3))
    cluster.run_for(10.0)
    wall = time.perf_counter() - begun
    assert len(cluster.control.store.table("nodes")) == NODES
    cluster.close()
    return [Figure(f"starting {NODES} nodes", wall, 10, "s")]


def _until_ready(pods: int) -> list[Figure]:
    gc.collect()
    return many_pods(pods, pods * NODES // PODS)


def _against_few(pods: int) -> tuple[Figure, Figure, Figure]:
    """Return the time and memory for some pods, and the cost of one compared with one of a thousand."""
    few_s = sorted(_until_ready(FEW)[0].value for _ in range(5))[2]
    took, memory = _until_ready(pods)
    return took, memory, Figure(f"cost of a pod among {pods} / among {FEW}", took.value / pods / few_s * FEW, 1.2, "")


def cost_per_pod() -> list[Figure]:
    """Twenty times the pods on twenty times the nodes."""
    return [_against_few(20 * FEW)[2]]


def largest() -> list[Figure]:
    """Takes minutes, so it runs only when named."""
    took, memory, cost = _against_few(PODS)
    return [took._replace(target=150), memory._replace(target=4000), cost]
