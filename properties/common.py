"""Shared by all properties: names of objects, owners, and the common shapes of monitors."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from kchaos.check.property import BaseMonitor, Context, Guarantee, Monitor, Property, Violation
from kchaos.history.record import Write
from kchaos.models.api.pods import phase, ready, terminating
from kchaos.models.api.resources import BY_PLURAL
from kchaos.models.api.workloads import workload_id

SEEN_S = 5.0
"""After this long a component has seen a change (schedule noise holds a message for two seconds at most)."""

Obj = dict[str, Any]
Check = Callable[[Context, Write], Iterable[Violation]]
End = Callable[[Context, float], Iterable[Violation]]


def workload_of(context: Context, pod: Obj) -> str:
    """Return the user's own object behind a pod: its Deployment rather than its ReplicaSet."""
    return workload_id(pod, context.view.get)


def begins_deletion(entry: Write) -> bool:
    """Tell whether a write is the request to delete: most objects go later, by who takes their last finalizer or ends their grace."""
    return (
        entry.prev is not None and not terminating(entry.prev) and (entry.type == "DELETED" or terminating(entry.obj))
    )


def serves(pod: Obj) -> bool:
    """Tell whether a pod is ready and stays."""
    return ready(pod) and not terminating(pod)


def stops_serving(entry: Write) -> bool:
    """Tell whether a pod was ready and stayed until this write: stamps in its status may be older, where its node could not tell at once."""
    return entry.prev is not None and serves(entry.prev) and (entry.type == "DELETED" or not serves(entry.obj))


def running_at_start(context: Context) -> list[Obj]:
    """Return the pods that run when the history begins: no mark tells of their start."""
    return [
        pod for pod in context.view.table("pods").values() if pod["spec"].get("nodeName") and phase(pod) == "Running"
    ]


class _Folded(BaseMonitor):
    def __init__(self, context: Context, checks: Mapping[str, Check], end: End | None) -> None:
        super().__init__(context)
        self._checks = checks
        self._end = end

    def writes(self) -> Mapping[str, Callable[[Write], Iterable[Violation]]]:
        context = self.context

        def bound(check: Check) -> Callable[[Write], Iterable[Violation]]:
            return lambda entry: check(context, entry)

        return {resource: bound(check) for resource, check in self._checks.items()}

    def finish(self, t: float) -> Iterable[Violation]:
        return self._end(self.context, t) if self._end is not None else ()


def folded(checks: Mapping[str, Check] | None = None, end: End | None = None) -> Callable[[Context], Monitor]:
    """Return the monitor of a property that needs no state of its own: a check per resource, and one at the end."""
    return lambda context: _Folded(context, checks or {}, end)


def everywhere(check: Check) -> dict[str, Check]:
    """Return ``check`` for every kind."""
    return {plural: check for plural in BY_PLURAL if plural not in ("leases", "events")}


def declare(
    id: str,  # the field's own name
    number: str,
    name: str,
    claim: str,
    source: str,
    monitor: Callable[[Context], Monitor],
    guarantee: Guarantee = Guarantee.ALWAYS,
    liveness: bool = False,
) -> Property:
    """Return a property."""
    return Property(
        id=id,
        number=number,
        name=name,
        claim=claim,
        source=source,
        guarantee=guarantee,
        liveness=liveness,
        monitor=monitor,
    )
