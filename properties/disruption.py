"""Base class of the availability monitors: tracks the phase, the faults, their overlap and workload sizes."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from kchaos.check.property import BaseMonitor, Context, Violation
from kchaos.history.record import Mark
from kchaos.models.api.resources import plural_of
from kchaos.models.api.tree import get
from kchaos.models.api.workloads import SCALED
from kchaos.models.faults.catalog import faults_with
from kchaos.models.snapshot.standing import STANDING
from kchaos.nemesis.fault import Trait
from kchaos.properties.common import stated_for

Handlers = Mapping[str, Callable[[Mark], Iterable[Violation]]]

MULTIPLE_FAULTS = "more than one fault"
"""Root of violations that take two faults at once. They are reported, but not blamed on the application."""

TOO_EARLY = "ready too early"
"""Root of violations caused by the assumed start time of a container without a readinessProbe."""

AFTER_EFFECT_S = 180.0
"""How long a fault has effects after healing, while pods are recreated and started. A later fault is separate."""

_LIKE_SEVERAL = Trait.SPLITS_CLUSTER | Trait.INTENDED_OUTAGE


def describe_faults(faults: list[dict[str, Any]]) -> str:
    """Describe the faults for a summary, with a count for repeated ones."""
    counts: dict[str, int] = {}
    for one in faults:
        label = f"{one['name']} of {one['args'].get('target', '?')}"
        counts[label] = counts.get(label, 0) + 1
    return (
        " and ".join(label if count == 1 else f"{label} ({count} times)" for label, count in counts.items())
        or "no fault"
    )


class UnderFaults(BaseMonitor):
    """A monitor that tracks the phase and the injected faults."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.phase = "boot"
        self.faults: list[dict[str, Any]] = []
        self.chaos_s = 0.0
        self.heal_s: float | None = None
        self._effect_ends: dict[int, float] = {}
        """Step -> when the effects of its fault end; infinity while it is active."""
        self._overlapped = False

    def marks(self) -> Handlers:
        """Follow phases and faults."""
        return {"phase": self._phase, "fault": self._fault}

    def _phase(self, mark: Mark) -> Iterable[Violation]:
        self.phase = mark.data["name"]
        if self.phase == "chaos":
            self.chaos_s = mark.t
        elif self.phase == "heal":
            self.heal_s = mark.t
        return ()

    def _fault(self, mark: Mark) -> Iterable[Violation]:
        if mark.data["name"] in faults_with(Trait.STAGING):
            return ()
        step = mark.data.get("step", -1)
        if mark.data["action"] == "injected":
            self._overlapped |= mark.data["name"] in faults_with(_LIKE_SEVERAL) or any(
                until > mark.t for until in self._effect_ends.values()
            )
            self.faults.append(mark.data)
            lasts = mark.data["name"] not in faults_with(Trait.AT_ONCE)
            self._effect_ends[step] = math.inf if lasts else mark.t + AFTER_EFFECT_S
        elif mark.data["action"] == "healed" and self._effect_ends.get(step) == math.inf:
            self._effect_ends[step] = mark.t + AFTER_EFFECT_S
        return ()

    @property
    def multiple_faults(self) -> bool:
        """Return whether faults overlapped. Availability is expected only for one node or zone fault at a time."""
        return self._overlapped

    @property
    def drains(self) -> bool:
        """Return whether several nodes were drained, and nothing else."""
        return self.multiple_faults and all(one["name"] == "drain" for one in self.faults)

    @property
    def planned(self) -> bool:
        """Return whether there were faults and all of them were planned operations."""
        return bool(self.faults) and all(one["planned"] for one in self.faults)

    def settings_of(self, workload: str) -> dict[str, Any]:
        """Return the user's expectations for a workload (``Kind/namespace/name``): its own, else those for all."""
        return stated_for(self.context.settings, workload)

    def was_up(self, workload: str) -> bool:
        """Return whether any pod of a workload was ready before chaos. If none was, only that is reported."""
        before: dict[str, int] | None = self.context.facts.get("ready_before")
        return before is None or before.get(workload, 0) > 0

    def was_fully_up(self, workload: str) -> bool:
        """Return whether all pods of a workload were ready before chaos. If not, only that is reported.

        False for a workload that users deleted or resized, because they wanted the change.
        """
        if workload in self.context.facts.get("resized", ()):
            return False
        before: dict[str, int] | None = self.context.facts.get("ready_before")
        if before is not None and workload in getattr(self.context.settings.get(STANDING), "workloads", ()):
            return workload in before  # a real cluster is judged with the pods that it has
        wanted: int = self.context.facts.get("pods_before", {}).get(workload) or self.replicas(workload)  # load scales
        return before is None or before.get(workload, 0) >= wanted

    def ready_before(self, workload: str) -> int:
        """Return how many pods of a workload were ready before chaos."""
        before: dict[str, int] = self.context.facts.get("ready_before", {})
        return before.get(workload, 0)

    def replicas(self, workload: str) -> int:
        """Return a workload's current desired number of pods."""
        kind, space, owner = workload.split("/")
        plural = plural_of(kind) if kind in SCALED else None
        if kind == "DaemonSet":
            found = self.context.view.get("daemonsets", f"{space}/{owner}")
            return int(get(found, "status", "desiredNumberScheduled", default=1)) if found else 1
        found = self.context.view.get(plural, f"{space}/{owner}") if plural else None
        return int(found["spec"].get("replicas", 1)) if found is not None else 1
