"""Says what a simulation leaves out because the cluster is large."""

from __future__ import annotations

from kchaos.engine.simulation.boot import Boot, System
from kchaos.models.cluster.machines import MAX_WITH_PROXIES

NO_REQUESTS = "requests to Services ("
"""How the sentence begins. Reports find it by that, also in stored results."""


def left_out_by_size(system: System, booted: Boot) -> list[str]:
    """Describe the Services that get no requests, because their nodes run no kube-proxy."""
    if len(system.topology.nodes) <= MAX_WITH_PROXIES or not booted.services:
        return []
    return [
        f"{NO_REQUESTS}{len(booted.services)}): more than {MAX_WITH_PROXIES} nodes run no kube-proxy, "
        "so no request is lost; try fewer replicas and nodes as well"
    ]
