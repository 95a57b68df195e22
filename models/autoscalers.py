"""Which workload has an autoscaler, and between which numbers it keeps the replicas: what is written in the files counts only below that.

Pure. KEDA makes a HorizontalPodAutoscaler of each ScaledObject (keda: controllers/keda/hpa.go), and so do we (:func:`made_by_keda`): one
sort of object to look at, which says whose it is.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from kchaos.models.api.tree import Obj, get

SCALED_OBJECT = "scaledobject.keda.sh/name"
"""Label of what KEDA makes: the name of its ScaledObject."""
PAUSED, PAUSED_AT = "autoscaling.keda.sh/paused", "autoscaling.keda.sh/paused-replicas"
"""Annotations that stop KEDA, the second at a number of replicas (keda.sh/docs/latest/concepts/scaling-deployments/#pausing-autoscaling)."""
KEDA_MAXIMUM = 100


class Autoscaler(NamedTuple):
    """One autoscaler: whom it scales (``Kind/namespace/name``), between which numbers, and where a user writes the lower one."""

    kind: str
    name: str
    target: str
    minimum: int
    maximum: int
    field: str
    sleeps: bool = False
    """It takes the last pod away while nothing is to be done (KEDA)."""
    off: bool = False
    """It keeps the workload at zero (KEDA, paused)."""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"

    def at_least(self, replicas: int) -> str:
        """Return what to write for a higher minimum: ``minReplicas: 2 in HorizontalPodAutoscaler web``."""
        return f"{self.field}: {replicas} in {self}"

    def wanted(self, replicas: int) -> int:
        """Return how many replicas it makes of ``replicas`` without looking at any metric (horizontal.go, reconcileAutoscaler).

        Of none it makes none: the autoscaler is off then. KEDA wakes its workloads, and is taken to have something to do.
        """
        if self.off or (replicas == 0 and self.kind != "ScaledObject"):
            return 0
        return min(max(replicas, self.minimum), self.maximum)


def autoscaler(obj: Obj) -> Autoscaler:
    """Return what a HorizontalPodAutoscaler says."""
    meta, spec = obj["metadata"], obj.get("spec") or {}
    ref = spec.get("scaleTargetRef") or {}
    target = f"{ref.get('kind', '')}/{meta.get('namespace', 'default')}/{ref.get('name', '')}"
    low, high = _count(spec.get("minReplicas"), 1), _count(spec.get("maxReplicas"), 1)
    notes = meta.get("annotations") or {}
    owner = (meta.get("labels") or {}).get(SCALED_OBJECT)
    if owner is None:
        return Autoscaler("HorizontalPodAutoscaler", str(meta.get("name", "")), target, low, high, "minReplicas")
    return Autoscaler(
        "ScaledObject",
        owner,
        target,
        low,
        high,
        "minReplicaCount",
        sleeps=notes.get(_SLEEPS) == "true",
        off=notes.get(PAUSED_AT) == "0",
    )


def autoscalers(objects: Iterable[Obj]) -> dict[str, list[Autoscaler]]:
    """Return the autoscalers among ``objects`` (of any kind) by the workload that they scale, ``Kind/namespace/name``."""
    found: dict[str, list[Autoscaler]] = {}
    for obj in objects:
        if obj["kind"] == "HorizontalPodAutoscaler":
            one = autoscaler(obj)
            found.setdefault(one.target, []).append(one)
    return found


def autoscaler_of(objects: Iterable[Obj], workload: str) -> Autoscaler | None:
    """Return the autoscaler that decides how few pods a workload has, None if it has none. Of several it is the highest minimum."""
    return max(autoscalers(objects).get(workload, ()), key=lambda one: one.minimum, default=None)


def replicas_of(found: Iterable[Autoscaler], replicas: int) -> int:
    """Return how many replicas a workload comes to under its autoscalers, whatever the files say.

    Of several each holds its own bounds. Where these contradict each other the number would go up and down for ever: it is left as it is.
    """
    found = list(found)
    if contradict(found):
        return replicas
    for one in found:
        replicas = one.wanted(replicas)
    return replicas


def contradict(found: Iterable[Autoscaler]) -> bool:
    """Tell whether one autoscaler asks for more than another allows."""
    found = list(found)
    return max((one.minimum for one in found), default=0) > min((one.maximum for one in found), default=0)


# -- KEDA --------------------------------------------------------------------------------------------------------------


_SLEEPS = "kchaos.io/scales-to-zero"


def is_scaled_object(obj: Obj) -> bool:
    """Tell whether an object is KEDA's ScaledObject."""
    return obj["kind"] == "ScaledObject" and str(obj.get("apiVersion", "")).startswith("keda.sh/")


def made_by_keda(objects: Iterable[Obj]) -> list[Obj]:
    """Return the HorizontalPodAutoscalers that KEDA makes of the ScaledObjects among ``objects``; a paused one has none."""
    return [
        _made(obj)
        for obj in objects
        if is_scaled_object(obj) and get(obj, "spec", "scaleTargetRef", "name") and not _paused(obj)
    ]


def _paused(obj: Obj) -> bool:
    notes = get(obj, "metadata", "annotations", default={})
    return PAUSED_AT not in notes and str(notes.get(PAUSED, "")).lower() == "true"


def _made(obj: Obj) -> Obj:
    meta, spec = obj["metadata"], obj["spec"]
    ref, notes = spec["scaleTargetRef"], meta.get("annotations") or {}
    least = _count(spec.get("minReplicaCount"), 0)
    low, high = max(1, least), _count(spec.get("maxReplicaCount"), KEDA_MAXIMUM)
    marks: dict[str, str] = {}
    if str(notes.get(PAUSED_AT, "")).isdecimal():
        low = high = max(1, int(notes[PAUSED_AT]))
        marks[PAUSED_AT] = str(int(notes[PAUSED_AT]))
    elif least == 0 or spec.get("idleReplicaCount") == 0:
        marks[_SLEEPS] = "true"
    name = str(meta.get("name", ""))
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {
            "name": f"keda-hpa-{name}"[:63].rstrip("-."),
            "namespace": meta.get("namespace", "default"),
            "labels": {"app.kubernetes.io/managed-by": "keda-operator", SCALED_OBJECT: name[:63]},
            **({"annotations": marks} if marks else {}),
        },
        "spec": {
            "scaleTargetRef": {
                "apiVersion": ref.get("apiVersion", "apps/v1"),
                "kind": ref.get("kind", "Deployment"),
                "name": ref["name"],
            },
            "minReplicas": low,
            "maxReplicas": max(low, high),
        },
    }


def _count(value: object, default: int) -> int:
    return value if isinstance(value, int) and not isinstance(value, bool) and value >= 0 else default
