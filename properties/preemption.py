"""Who is preempted and finds no room again: one cause, whatever it costs the workload.

The scheduler takes pods of lower priority wherever one of a higher priority finds no room. On a cluster that is just large enough a rollout, a
drain or a lost node is enough for that.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from kchaos.check.property import Context, Guarantee, Property, Severity, Violation
from kchaos.history.record import Mark
from kchaos.models.api.pods import ended, terminating
from kchaos.properties.advice_texts import remedy
from kchaos.properties.common import Obj, declare, workload_of
from kchaos.properties.disruption import Handlers, UnderFaults, fault_words

RULE = "KC212"
ZONAL = "zonal volume"
"""Root of a pod that waits for the zone of its disk."""
FOLLOWS = ("KC069", "KC201", "KC202", "KC204")
"""What being preempted brings about: an outage, rollouts that never end, no recovery."""


class _By(NamedTuple):
    t: float
    workload: str
    priority: int
    klass: str


class _Preempted(UnderFaults):
    """Whoever is preempted finds room again."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._by: dict[str, _By] = {}
        self._meanwhile: dict[str, tuple[int, int]] = {}
        """Workload -> how many of its pods had no node before healing, and how many had one."""

    def marks(self) -> Handlers:
        return {**super().marks(), "event": self._event}

    def _event(self, mark: Mark) -> Iterable[Violation]:
        if mark.data["reason"] != "Preempted" or self.phase == "boot":
            return ()
        pods = self.context.view.table("pods")
        victim = pods.get(f"{mark.data['namespace']}/{mark.data['name']}")
        other = next((pod for pod in pods.values() if pod["metadata"]["uid"] in mark.data["message"]), None)
        if victim is not None and other is not None:
            spec = other["spec"]
            by = _By(
                mark.t,
                workload_of(self.context, other),
                int(spec.get("priority") or 0),
                str(spec.get("priorityClassName", "")),
            )
            self._by.setdefault(workload_of(self.context, victim), by)
        return ()

    def _phase(self, mark: Mark) -> Iterable[Violation]:
        super()._phase(mark)
        if self.phase == "heal":
            self._meanwhile = {workload: self._places(workload) for workload in self._by}
        return ()

    def _places(self, workload: str) -> tuple[int, int]:
        pods: list[Obj] = [
            pod
            for pod in self.context.view.table("pods").values()
            if not terminating(pod) and not ended(pod) and workload_of(self.context, pod) == workload
        ]
        placed = sum(bool(pod["spec"].get("nodeName")) for pod in pods)
        return len(pods) - placed, placed

    def finish(self, t: float) -> Iterable[Violation]:
        for workload, by in self._by.items():
            missing, placed = self._meanwhile.get(workload, (0, 0))
            left, _ = self._places(workload)
            if not missing + left or not self.whole(workload):
                continue
            severity = Severity.ERROR if left or not placed else Severity.WARNING if self.planned else Severity.INFO
            ends = "" if left else " while that lasts"
            kind, _, name = by.workload.partition("/")
            find = "finds" if (left or missing) == 1 else "find"
            text = (
                f"{kind} {name} (priority {by.priority}) preempts it during {fault_words(self.faults)}, and"
                f" {left or missing} of its {self.replicas(workload)} pods {find} no room again{ends}"
            )
            yield Violation(
                t=by.t,
                object=workload,
                summary=text,
                severity=Severity.INFO if self.beyond else severity,
                root=f"preempted {workload}",
                figures={"unbounded": bool(left)},
                advice=remedy("preempted", name=by.klass),
            )


def one_cause(found: Sequence[tuple[Property, Violation]]) -> list[tuple[Property, Violation]]:
    """Return the violations of a run without those that only say what it costs a workload to be preempted, or to have its disk in a lost zone."""
    causes = {one.object: (prop.id, one.severity.rank) for prop, one in found if prop.id == RULE or one.root == ZONAL}
    return [
        (prop, one)
        for prop, one in found
        if prop.id not in FOLLOWS
        or one.object not in causes
        or prop.id == causes[one.object][0]
        or causes[one.object][1] > one.severity.rank
    ]


K8S = "https://kubernetes.io/docs/"
PROPERTIES = (
    declare(
        RULE,
        "",
        "room-again",
        "Whoever is preempted finds room again.",
        K8S + "concepts/scheduling-eviction/pod-priority-preemption/#preemption",
        _Preempted,
        Guarantee.WITHOUT_FAULTS,
        liveness=True,
    ),
)
