"""Starts the way in."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from kchaos.models.cluster import Cluster
from kchaos.models.entrance.addon import Entrance
from kchaos.models.entrance.balancer import is_local


def start_entrance(cluster: Cluster, inputs: Mapping[str, Any]) -> None:
    """Add it to the cluster, if the scenario's inputs call for it. Session affinity matters only under load."""
    store = cluster.control.store
    if (
        "load" in inputs
        or store.table("ingresses")
        or any(one["kind"] == "HTTPRoute" for one in inputs.get("custom", ()))
        or any(is_local(one) for one in store.table("services").values())
    ):
        cluster.addons.append(Entrance(cluster, inputs))
