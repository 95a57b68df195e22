"""How many nodes are needed by pods that must not share one: required anti-affinity on the hostname, ports of the node."""

from __future__ import annotations

from collections.abc import Sequence

from kchaos.models.anti_affinity import kept_away, takes_port
from kchaos.models.api.tree import Obj


def apart(pods: Sequence[tuple[int, Obj, Obj]]) -> int:
    """Return the nodes for the largest group that keeps apart, with one to spare: for an update's new pod, or for a node's that is drained.

    ``pods``: (how many, metadata, spec) of each workload.
    """
    return max((_group(meta, spec, count, pods) for count, meta, spec in pods), default=0)


def _group(meta: Obj, spec: Obj, count: int, pods: Sequence[tuple[int, Obj, Obj]]) -> int:
    """Return how many nodes a workload and those that it keeps away from take together."""
    tests, ports = kept_away(spec), takes_port(spec)
    if not tests and not ports:
        return 0
    space = meta.get("namespace", "")
    near = [
        other
        for other in pods
        if other[1].get("namespace", "") == space and any(test(other[1].get("labels") or {}) for test in tests)
    ]
    if not near and not ports:
        return 0
    others = sum(other[0] for other in near if other[1] is not meta)
    return count + others + 1
