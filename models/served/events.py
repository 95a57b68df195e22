"""Stores the Events of all components as objects. A repeated one is counted (client-go/tools/record/event.go)."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import Request, RequestOptions, component
from kchaos.models.api.times import stamp
from kchaos.models.api.tree import Obj
from kchaos.models.client.client import Client
from kchaos.models.client.recorder import NEW_API, Correlator
from kchaos.models.controlplane.plane import MANAGER, SCHEDULER
from kchaos.runtime import Runtime

MAX_QUEUED = 1000
"""More are dropped, as client-go does."""
REMEMBERED_S = 3600.0
MAX_REMEMBERED = 4096
KUBELET = "kubelet"
_IDENTITY = component(MANAGER)


@dataclass(slots=True)
class _Series:
    event: Obj
    at_s: float
    stored: bool = False


class EventWriter:
    """Writes one Event at a time, so that they never crowd out other requests."""

    def __init__(self, rt: Runtime, servers: tuple[str, ...]) -> None:
        self._rt = rt
        self._client = Client(rt, servers)
        self._correlator = Correlator()
        self._series: dict[tuple[str, ...], _Series] = {}
        self._queue: dict[tuple[str, ...], _Series] = {}
        self._writing = False
        self._number = 0

    def record(
        self, source: str, regarding: Obj, kind: str, reason: str, message: str, field_path: str = "", host: str = ""
    ) -> None:
        """Record an Event. ``kind`` is Normal or Warning; ``field_path`` names a container, and ``host`` a node."""
        if len(self._queue) >= MAX_QUEUED:
            return
        meta, now_s, now = regarding["metadata"], self._rt.now(), stamp(self._rt.wall())
        found = self._correlator.correlate(source, meta.get("uid", ""), kind, reason, message, now_s)
        key = (*found.key, field_path)
        series = self._series.pop(key, None)
        if series is None or found.new:
            about = _reference(regarding, field_path)
            series = _Series(self._new(source, host, about, now) | {"type": kind, "reason": reason}, now_s)
        series.at_s = now_s
        series.event = {
            **series.event,
            "message": found.message,
            "lastTimestamp": now,
            "count": series.event["count"] + 1,
        }
        self._series[key] = series
        self._forget_oldest(now_s)
        if found.allowed:
            self._queue[key] = series
            self._write_next()

    def _new(self, source: str, host: str, about: Obj, now: str) -> Obj:
        self._number = max(self._number + 1, int(self._rt.wall() * 1e9))
        return {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {
                "name": f"{about['name'][:230].rstrip('.-')}.{self._number:x}",
                "namespace": about.get("namespace", "default"),
            },
            "involvedObject": about,
            "source": {"component": source, **({"host": host} if host else {})},
            "firstTimestamp": now,
            "count": 0,
            "eventTime": None,
            "reportingComponent": source,
            "reportingInstance": host,
        }

    def _forget_oldest(self, now_s: float) -> None:
        if len(self._series) > MAX_REMEMBERED or next(iter(self._series.values())).at_s < now_s - 2 * REMEMBERED_S:
            recent = list(self._series.items())[-MAX_REMEMBERED // 2 :]
            self._series = {key: one for key, one in recent if one.at_s >= now_s - REMEMBERED_S}
            self._correlator.forget(next(iter(self._series.values())).at_s)

    def _write_next(self) -> None:
        if self._writing or not self._queue:
            return
        self._writing = True
        series = self._queue.pop(next(iter(self._queue)))
        event, meta = series.event, series.event["metadata"]
        source = event["source"]["component"]
        manager = SCHEDULER if source in NEW_API else KUBELET if source == KUBELET else MANAGER
        options: RequestOptions = {"field_manager": manager}
        if series.stored:
            patch = {field: event[field] for field in ("count", "lastTimestamp", "message")}
            options["patch_type"] = "merge"
            request = Request("patch", "events", meta["namespace"], meta["name"], "", patch, options, _IDENTITY)
        else:
            request = Request("create", "events", meta["namespace"], "", "", event, options, _IDENTITY)
        self._client.call(request, partial(self._written, series))

    def _written(self, series: _Series, _response: Obj | None, error: ApiError | None) -> None:
        self._writing = False
        if error is None or error.reason == "AlreadyExists":
            series.stored = True
        elif error.reason == "NotFound" and series.stored:  # it has expired, or a user has deleted it
            series.stored = False
            self._queue[series.event["metadata"]["name"],] = series
        self._write_next()  # Events are best effort: a terminating namespace takes none, for example


def _reference(obj: Obj, field_path: str) -> Obj:
    meta = obj["metadata"]
    found = {
        "kind": obj["kind"],
        **{field: meta.get(field) for field in ("namespace", "name", "uid", "resourceVersion")},
        "apiVersion": obj.get("apiVersion"),
        "fieldPath": field_path,
    }
    return {field: value for field, value in found.items() if value}
