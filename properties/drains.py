"""The monitor of drain-ends, which progress.py declares."""

from __future__ import annotations

from collections.abc import Iterable

from kchaos.check.property import Context, Severity, Violation
from kchaos.history.record import Mark
from kchaos.models.api.pods import condition, terminating
from kchaos.models.api.times import parse
from kchaos.models.api.tree import get
from kchaos.models.faults.drain import RETRY_S
from kchaos.properties.advice import (
    all_drained,
    drain_advice,
)
from kchaos.properties.advice_texts import remedy
from kchaos.properties.common import Obj, serves, workload_of
from kchaos.properties.disruption import MULTIPLE_FAULTS, Handlers, UnderFaults
from kchaos.properties.pending_reasons import ScaleUps

OVERDUE_S = 30.0
"""A pod that still exists this long after its grace period is stuck."""

BLOCKED_S = 120.0
"""In real time, steps are undone before the cluster is at rest. A drain that has waited less may still have ended."""


class Drains(UnderFaults):
    """Checks that a drain finishes."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._blocked: dict[str, Mark] = {}
        self._scale_ups = ScaleUps(context)

    def marks(self) -> Handlers:
        """Also follow drains and the node autoscaler."""
        return {**super().marks(), "operation": self._operation, "event": self._scale_ups.event}

    def _operation(self, mark: Mark) -> Iterable[Violation]:
        data = mark.data
        if data["what"] != "drain":
            return
        if data["state"] == "blocked":
            self._blocked[data["target"]] = mark
        elif data["state"] == "done":
            self._blocked.pop(data["target"], None)
        elif data["state"] == "given up" and data["target"] not in self._blocked:
            yield from self._overdue(mark)
        elif data["state"] == "given up":
            blocked = self._blocked.pop(data["target"])
            owner = blocked.data["owner"]
            if self._scale_ups.on_its_way(owner):
                return
            restless = self.context.facts.get("etcd") or owner in self.context.facts.get("pods_before", {})
            if restless and mark.t - blocked.t < BLOCKED_S and self._changing(owner, mark.t):
                return
            first = next((one["args"].get("target") for one in self.faults if one["name"] == "drain"), data["target"])
            others = f" (after {first} had been drained)" if first != data["target"] else ""
            text = (
                f"the drain of {data['target']}{others} never ends: {blocked.data['pod']} can't be evicted. "
                f"{blocked.data['why']}"
            )
            two_drains = self.drains and not all_drained(self.context, owner)  # else no node is left
            severity = Severity.WARNING if two_drains else Severity.INFO if self.multiple_faults else Severity.ERROR
            yield Violation(
                t=blocked.t,
                object=owner,
                summary=text,
                severity=severity,
                root=f"drain {owner}" if self.drains or not self.multiple_faults else MULTIPLE_FAULTS,
                advice=self._scale_ups.advice(owner)
                or drain_advice(self.context, self._evicted(blocked.data["pod"], owner)),
            )

    def _changing(self, owner: str, t: float) -> bool:
        """Return whether a pod of a workload is coming or going, or was so at the drain's last tries."""
        recently = self.context.facts.get("epoch_s", 0.0) + t - 2 * RETRY_S
        return any(
            not serves(pod) or parse(get(condition(pod, "Ready"), "lastTransitionTime")) > recently
            for pod in self.context.view.table("pods").values()
            if workload_of(self.context, pod) == owner
        )

    def _evicted(self, key: str, owner: str) -> Obj | None:
        """Return the pod that could not be evicted, or a sibling of it."""
        found = self.context.view.get("pods", key)
        pods = self.context.view.table("pods").values()
        return found or next((pod for pod in pods if workload_of(self.context, pod) == owner), None)

    def _overdue(self, mark: Mark) -> Iterable[Violation]:
        """Report evicted pods that block a drain because they still exist long after their grace period."""
        if self.multiple_faults:
            return  # another fault may have stopped the kubelet, which keeps pods from terminating
        wall = self.context.facts.get("epoch_s", 0.0) + mark.t
        for pod in self.context.view.table("pods").values():
            if pod["spec"].get("nodeName") != mark.data["target"] or not terminating(pod):
                continue
            late = wall - parse(pod["metadata"]["deletionTimestamp"])
            if late > OVERDUE_S:
                owner, name = workload_of(self.context, pod), pod["metadata"]["name"]
                held = "".join(f", held by finalizer {one}" for one in pod["metadata"].get("finalizers") or ())
                text = (
                    f"the drain of {mark.data['target']} never ends: {name} is still there {late:.0f} s after its "
                    f"grace period{held}"
                )
                yield Violation(
                    t=mark.t,
                    object=owner,
                    summary=text,
                    severity=Severity.ERROR,
                    root=f"drain {owner}",
                    advice=remedy("held by a finalizer"),
                )
