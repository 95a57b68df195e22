"""DaemonSets: a pod on every eligible node, which tolerates what befalls nodes, and updates that take one at a time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from kchaos.check.property import BaseMonitor, Context, Guarantee, Violation
from kchaos.history.record import Mark, Write
from kchaos.models.api.ids import short_id
from kchaos.models.api.intstr import scaled
from kchaos.models.api.pods import active, condition, controller_of, labels, ready, uid
from kchaos.models.api.times import parse
from kchaos.models.api.tree import get
from kchaos.models.controllers.daemonset_decide import should_run, target_of, with_tolerations
from kchaos.properties.advice import of_refusal
from kchaos.properties.common import SEEN_S, Obj, begins_deletion, declare
from kchaos.properties.pending_reasons import Refused
from kchaos.properties.stale_views import Sighted
from kchaos.properties.workloads import owned

REVISION = "controller-revision-hash"
TOLERATED = {
    "not-ready": "NoExecute",
    "unreachable": "NoExecute",
    "disk-pressure": "NoSchedule",
    "memory-pressure": "NoSchedule",
    "pid-pressure": "NoSchedule",
    "unschedulable": "NoSchedule",
}
"""https://kubernetes.io/docs/concepts/workloads/controllers/daemonset/#taints-and-tolerations"""


class _Daemons(BaseMonitor):
    """One pod on every eligible node; where one is refused, that is told."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._told = Refused(context)

    def marks(self) -> Mapping[str, Callable[[Mark], Iterable[Violation]]]:
        return {"event": self._told.event}

    def finish(self, t: float) -> Iterable[Violation]:
        for daemon in self.context.view.table("daemonsets").values():
            status = daemon.get("status") or {}
            want, have = status.get("desiredNumberScheduled", 0), status.get("numberAvailable", 0)
            per_node: dict[str, int] = {}
            for pod in owned(self.context, "pods", daemon):
                where = target_of(pod)  # one that waits for room counts: that it waits is told by others
                if active(pod) and where:
                    per_node[where] = per_node.get(where, 0) + 1
            placed = min(status.get("currentNumberScheduled", 0), len(per_node))
            twice = [node for node, count in sorted(per_node.items()) if count > 1]
            if twice:
                yield Violation(t=t, object=short_id(daemon), summary=f"two pods on {twice[0]}", root="two per node")
            elif placed < want:
                cause = self._told.why(short_id(daemon))
                text = f"runs on {placed} of {want} eligible nodes ({have} available)" + (f": {cause}" if cause else "")
                yield Violation(
                    t=t, object=short_id(daemon), summary=text, root="eligible nodes", advice=of_refusal(cause)
                )


class _Steps(Sighted):
    """An update leaves all nodes but maxUnavailable an available pod; new pods tolerate what befalls nodes."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._taken: dict[str, None] = {}
        """Uids of pods that the controller itself has taken down: it knows of these."""
        self._turned: dict[str, float] = {}
        """Uids of pods that became ready or ceased to be: when the API server was told."""
        self._replaced: list[tuple[float, str]] = []
        """When it took down pods that were down already for all that it knew, and on which nodes: maxUnavailable does not count these."""
        self._tainted: dict[str, float] = {}
        """Nodes whose taints changed: when the API server was told."""

    def writes(self) -> Mapping[str, Callable[[Write], Iterable[Violation]]]:
        return {"pods": self._pod, "nodes": self._node}

    def _node(self, entry: Write) -> Iterable[Violation]:
        if entry.prev is not None and entry.prev["spec"].get("taints") != entry.obj["spec"].get("taints"):
            self._tainted[entry.key] = entry.t
        return ()

    def _desired(self, owner: Obj, t: float) -> int:
        """Return on how many nodes a set runs for all that its controller must know: its status may be older than what it acts on."""
        spec = with_tolerations(get(owner, "spec", "template", "spec", default={}))
        settled = [
            node
            for key, node in self.context.view.table("nodes").items()
            if t - self._tainted.get(key, -SEEN_S - 1.0) > SEEN_S
        ]
        return min(
            int(get(owner, "status", "desiredNumberScheduled", default=0)),
            sum(should_run(spec, node)[0] for node in settled),
        )

    def _pod(self, entry: Write) -> Iterable[Violation]:
        if entry.type == "DELETED":
            self._taken.pop(uid(entry.obj), None)
            self._turned.pop(uid(entry.obj), None)
        elif entry.prev is not None and ready(entry.prev) != ready(entry.obj):
            self._turned[uid(entry.obj)] = entry.t
        ref = controller_of(entry.obj)
        if entry.actor != "daemon-set-controller" or ref is None or not self.sighted:
            return
        owner = self.context.view.get("daemonsets", f"{entry.obj['metadata']['namespace']}/{ref['name']}")
        if owner is None or uid(owner) != ref["uid"]:
            return
        if entry.type == "ADDED":
            yield from _tolerates(entry, owner)
        elif begins_deletion(entry):
            yield from self._step(entry, owner)
            self._taken[uid(entry.obj)] = None
            if entry.prev is not None and (not ready(entry.prev) or self._lately(entry.prev, entry.t)):
                recent = [one for one in self._replaced if entry.t - one[0] <= SEEN_S]
                self._replaced = [*recent, (entry.t, target_of(entry.obj) or "")]

    def _step(self, entry: Write, owner: Obj) -> Iterable[Violation]:
        rolling = get(owner, "spec", "updateStrategy", "rollingUpdate", default={})
        pods = owned(self.context, "pods", owner)
        revisions = owned(self.context, "controllerrevisions", owner)
        newest = max(revisions, key=lambda one: int(one["revision"]), default=None)
        node = target_of(entry.obj)
        replaces = newest is not None and labels(entry.obj).get(REVISION) != labels(newest).get(REVISION)
        alone = not any(target_of(pod) == node and uid(pod) != uid(entry.obj) for pod in pods)
        if (
            not replaces
            or not alone
            or scaled(rolling.get("maxSurge", 0), 100, round_up=True)
            or entry.prev is None
            or not ready(entry.prev)  # one that is down may go at any time
            or self._lately(entry.prev, entry.t)
        ):
            return
        desired = self._desired(owner, entry.t)
        most = max(1, scaled(rolling.get("maxUnavailable", 1), desired, round_up=True))
        others = [pod for pod in pods if uid(pod) != uid(entry.obj)]
        left = len({target_of(pod): None for pod in others if self._up(pod, entry.t)})
        # old pods that are down are replaced beside what maxUnavailable allows (daemon/update.go: allowedReplacementPods)
        old = [
            pod
            for pod in others
            if not self._up(pod, entry.t) and labels(pod).get(REVISION) != labels(newest or {}).get(REVISION)
        ]
        waiting = {target_of(pod): None for pod in old if uid(pod) not in self._taken}
        going = {node: None for t, node in self._replaced if entry.t - t <= SEEN_S}
        if desired - left - len({**waiting, **going}) > most:
            text = f"an update takes the pod on {node} away, which leaves {left} of {desired} nodes an available one (maxUnavailable {most})"
            yield Violation(t=entry.t, object=short_id(owner), summary=text, root="daemons at once")

    def _lately(self, pod: Obj, t: float) -> bool:
        """Tell whether a pod became ready, or ceased to be, so short a time ago that the controller may not know."""
        found = condition(pod, "Ready")
        stamp = (
            parse(found["lastTransitionTime"]) - self.context.facts.get("epoch_s", 0.0)
            if found is not None
            else -SEEN_S - 1.0
        )
        return bool(t - max(stamp, self._turned.get(uid(pod), stamp)) <= SEEN_S)

    def _up(self, pod: Obj, t: float) -> bool:
        """Tell whether a pod is available, or was a moment ago for all that the controller could know."""
        if uid(pod) in self._taken or condition(pod, "Ready") is None:
            return False
        return (active(pod) and ready(pod)) or self._lately(pod, t)


def _tolerates(entry: Write, owner: Obj) -> Iterable[Violation]:
    have = {
        (one.get("key"), one.get("effect")): None
        for one in entry.obj["spec"].get("tolerations") or ()
        if one.get("operator") == "Exists"
    }
    missing = [
        f"{key}:{effect}" for key, effect in TOLERATED.items() if (f"node.kubernetes.io/{key}", effect) not in have
    ]
    if missing and (None, None) not in have:
        text = f"{entry.obj['metadata']['name']} was made without tolerating {', '.join(missing)}"
        yield Violation(t=entry.t, object=short_id(owner), summary=text, root="daemon tolerations")


DOCS = "https://kubernetes.io/docs/concepts/workloads/controllers/daemonset/"
PROPERTIES = (
    declare(
        "KC031",
        "31",
        "daemon-per-node",
        "A DaemonSet runs one pod on every eligible node.",
        DOCS,
        _Daemons,
        Guarantee.WITHOUT_FAULTS,
        liveness=True,
    ),
    declare(
        "KC131",
        "31",
        "daemon-updates",
        "A rolling update of a DaemonSet leaves all nodes but maxUnavailable an available pod; its pods tolerate"
        " what befalls nodes.",
        "https://kubernetes.io/docs/tasks/manage-daemon/update-daemon-set/",
        _Steps,
        Guarantee.AS_SEEN,
    ),
)
