"""StatefulSets: identity, order, partitions, claims."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from kchaos.check.property import BaseMonitor, Context, Guarantee, Violation
from kchaos.history.record import Mark, Write
from kchaos.models.api.ids import short_id
from kchaos.models.api.pods import condition, controller_of, labels, ready, terminating, uid
from kchaos.models.api.times import parse
from kchaos.models.api.tree import get
from kchaos.models.apiserver.store import key_of
from kchaos.models.faults.catalog import faults_with
from kchaos.nemesis.fault import Trait
from kchaos.properties.advice_texts import remedy
from kchaos.properties.common import (
    SEEN_S,
    Obj,
    begins_deletion,
    declare,
    folded,
    running_at_start,
    serves,
    stops_serving,
)
from kchaos.properties.stale_views import Sighted

CONTROLLER = "statefulset-controller"
ZONE, OUT_OF_SERVICE = "topology.kubernetes.io/zone", "node.kubernetes.io/out-of-service"


def ordinal(pod: Obj) -> int:
    """Return a StatefulSet pod's ordinal, -1 if its name has none."""
    tail = pod["metadata"]["name"].rpartition("-")[2]
    return int(tail) if tail.isdigit() else -1


def _set_of(context: Context, pod: Obj) -> Obj | None:
    ref = controller_of(pod)
    if ref is None or ref["kind"] != "StatefulSet":
        return None
    found: Obj | None = context.view.get("statefulsets", f"{pod['metadata']['namespace']}/{ref['name']}")
    return found if found is not None and found["metadata"]["uid"] == ref["uid"] else None


def _owns(owner: Obj, one: Obj) -> bool:
    """Tell whether a pod is one of a StatefulSet's: somebody else's pod may have such a name too."""
    ref = controller_of(one)
    return ref is not None and bool(ref["uid"] == owner["metadata"]["uid"])


def _siblings(context: Context, owner: Obj) -> dict[int, Obj]:
    space, name = owner["metadata"]["namespace"], owner["metadata"]["name"]
    start = get(owner, "spec", "ordinals", "start", default=0)
    out: dict[int, Obj] = {}
    for index in range(start, start + 4096):
        pod = context.view.get("pods", f"{space}/{name}-{index}")
        if pod is not None and _owns(owner, pod):
            out[index] = pod
        elif index >= start + owner["spec"].get("replicas", 1):
            above = get(owner, "status", "replicas", default=0)
            if index >= start + max(above, owner["spec"].get("replicas", 1)) + 8:
                break
    return out


class _AsSeen(Sighted):
    """What the controller does to its pods, judged by what it could see: how things stand, or stood a moment ago."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._served: dict[str, float] = {}
        """Pod -> until when it was ready and stayed, unless the controller itself took it down."""
        self._sizes: dict[str, list[tuple[float, int]]] = {}
        """Uid of a StatefulSet -> how many replicas it asked for before, and until when."""

    def writes(self) -> Mapping[str, Callable[[Write], Iterable[Violation]]]:
        return {"pods": self._pod, "statefulsets": self._resized}

    def _resized(self, entry: Write) -> Iterable[Violation]:
        if entry.prev is not None and entry.prev["spec"].get("replicas", 1) != entry.obj["spec"].get("replicas", 1):
            recent = [one for one in self._sizes.get(uid(entry.obj), ()) if entry.t - one[0] <= SEEN_S]
            self._sizes[uid(entry.obj)] = [*recent, (entry.t, entry.prev["spec"].get("replicas", 1))]
        return ()

    def _pod(self, entry: Write) -> Iterable[Violation]:
        by_controller = entry.actor == CONTROLLER
        if stops_serving(entry) and not by_controller:
            self._served[entry.key] = entry.t
        if self.sighted and by_controller:
            owner = _set_of(self.context, entry.obj)
            if owner is not None:
                yield from self.judge(entry, owner)

    def judge(self, entry: Write, owner: Obj) -> Iterable[Violation]:
        """Judge what the controller has done to a pod of its own."""
        raise NotImplementedError

    def served(self, owner: Obj, index: int, t: float) -> bool:
        """Tell whether a pod was ready a moment ago."""
        key = f"{owner['metadata']['namespace']}/{owner['metadata']['name']}-{index}"
        return t - self._served.get(key, -SEEN_S - 1.0) <= SEEN_S

    def sizes(self, owner: Obj, t: float) -> tuple[int, int]:
        """Return the fewest and the most replicas that the controller may take for what is asked for."""
        now = owner["spec"].get("replicas", 1)
        all_ = [now, *(size for until, size in self._sizes.get(uid(owner), ()) if t - until <= SEEN_S)]
        return min(all_), max(all_)


class _Ordered(_AsSeen):
    """OrderedReady: from below up, and from above down."""

    def judge(self, entry: Write, owner: Obj) -> Iterable[Violation]:
        if owner["spec"].get("podManagementPolicy", "OrderedReady") != "OrderedReady":
            return
        mine, start = ordinal(entry.obj), get(owner, "spec", "ordinals", "start", default=0)
        pods = _siblings(self.context, owner)
        if entry.type == "ADDED":
            for below in range(start, mine):
                pod = pods.get(below)
                if (pod is None or not serves(pod)) and not self.served(owner, below, entry.t):
                    state = (
                        "does not exist" if pod is None else "is terminating" if terminating(pod) else "is not ready"
                    )
                    text = f"was created although {owner['metadata']['name']}-{below} {state}"
                    yield Violation(t=entry.t, object=short_id(entry.obj), summary=text, root="create order")
                    return
        elif begins_deletion(entry) and mine >= start + owner["spec"].get("replicas", 1):
            old = labels(entry.obj).get("controller-revision-hash") != _target(self.context, owner)
            if old and mine < start + self.sizes(owner, entry.t)[1]:
                return  # taken for an update, by a controller that has not seen the new size
            wall = self.context.facts.get("epoch_s", 0.0) + entry.t
            above = [
                index
                for index, pod in pods.items()
                if index > mine and wall - parse(pod["metadata"]["creationTimestamp"]) > SEEN_S
            ]
            if above:
                text = f"was deleted to scale down although {owner['metadata']['name']}-{above[0]} is still there"
                yield Violation(t=entry.t, object=short_id(entry.obj), summary=text, root="delete order")


class _Rolling(_AsSeen):
    """An update takes the largest ordinal first, one at a time, and none below the partition."""

    def judge(self, entry: Write, owner: Obj) -> Iterable[Violation]:
        if not begins_deletion(entry) or get(entry.prev, "status", "phase") in ("Failed", "Succeeded"):
            return
        start, mine = get(owner, "spec", "ordinals", "start", default=0), ordinal(entry.obj)
        end = start + self.sizes(owner, entry.t)[0]
        if mine >= end:
            return
        partition = get(owner, "spec", "updateStrategy", "rollingUpdate", "partition", default=0)
        if mine < partition:
            text = f"was replaced by an update although its ordinal is below partition {partition}"
            yield Violation(t=entry.t, object=short_id(entry.obj), summary=text, root="partition")
        target, pods = _target(self.context, owner), _siblings(self.context, owner)
        for index in range(mine + 1, end):
            pod = pods.get(index)
            old = pod is not None and labels(pod).get("controller-revision-hash") != target
            away = pod is None or terminating(pod) or _unready(self.context, pod, entry.t)
            if old or (away and not self.served(owner, index, entry.t)):
                text = f"was taken down by an update before {owner['metadata']['name']}-{index} had been updated and was ready"
                yield Violation(t=entry.t, object=short_id(entry.obj), summary=text, root="update order")
                return


def _target(context: Context, owner: Obj) -> str:
    """Return the newest revision: the status says it only after the first pod has been taken down."""
    mine = [one for one in context.view.table("controllerrevisions").values() if _owns(owner, one)]
    newest = max(mine, key=lambda one: int(one["revision"]), default=None)
    return str(newest["metadata"]["name"] if newest is not None else get(owner, "status", "updateRevision"))


def _unready(context: Context, pod: Obj, t: float) -> bool:
    """Tell whether a pod has been not ready for so long that the controller must have seen it."""
    found = condition(pod, "Ready")
    if found is None:
        return True
    since = parse(found["lastTransitionTime"]) - context.facts.get("epoch_s", 0.0)
    return bool(found["status"] != "True" and t - since > SEEN_S)


class _Identity(BaseMonitor):
    """Never two processes of one ordinal: judged by what really runs, not by what the API says.

    A user who force-deletes a pod says that its process is gone; so does who sets the out-of-service taint or deletes the node.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._running: dict[str, dict[str, str]] = {}
        for pod in running_at_start(context):
            if (controller_of(pod) or {}).get("kind") == "StatefulSet":
                self._running.setdefault(key_of(pod), {})[pod["metadata"]["uid"]] = pod["spec"]["nodeName"]

    def writes(self) -> Mapping[str, Callable[[Write], Iterable[Violation]]]:
        return {"pods": self._write}

    def marks(self) -> Mapping[str, Callable[[Mark], Iterable[Violation]]]:
        return {"pod": self._mark, "fault": self._fault}

    def _write(self, entry: Write) -> Iterable[Violation]:
        if (
            entry.type == "DELETED"
            and entry.key in self._running
            and (entry.actor == "user" or self._given_up(entry.obj))
        ):
            self._running[entry.key].pop(entry.obj["metadata"]["uid"], None)
        return ()

    def _given_up(self, pod: Obj) -> bool:
        node = self.context.view.get("nodes", pod["spec"].get("nodeName", ""))
        return node is None or any(taint["key"] == OUT_OF_SERVICE for taint in node["spec"].get("taints") or ())

    def _fault(self, mark: Mark) -> Iterable[Violation]:
        """Without power nothing runs, and nobody is left to say so."""
        if mark.data["action"] == "injected" and mark.data["name"] in faults_with(Trait.CUTS_POWER):
            target = mark.data["args"]["target"]
            off = {
                name for name, node in self.context.view.table("nodes").items() if labels(node).get(ZONE) == target
            } | {target}
            for here in self._running.values():
                for key in [key for key, node in here.items() if node in off]:
                    del here[key]
        return ()

    def _mark(self, mark: Mark) -> Iterable[Violation]:
        data = mark.data
        if data.get("owner") != "StatefulSet":
            return
        here = self._running.setdefault(data["pod"], {})
        if data["event"] == "stopped":
            here.pop(data["uid"], None)
            return
        if data["event"] != "started":
            return
        others = [node for uid, node in here.items() if uid != data["uid"]]
        here[data["uid"]] = data["node"]
        if others:
            pod = self.context.view.get("pods", data["pod"])
            owner = _set_of(self.context, pod) if pod is not None else None
            text = f"{data['pod'].rpartition('/')[2]} runs on {data['node']} while another pod of the same name still runs on {others[0]}"
            advice = ""
            if owner is not None and get(owner, "spec", "template", "spec", "terminationGracePeriodSeconds") == 0:
                text += ": with a grace period of 0 a pod is deleted without asking its node"
                advice = remedy("deleted without asking")
            yield Violation(
                t=mark.t,
                object=short_id(owner) if owner is not None else f"Pod/{data['pod']}",
                summary=text,
                root="two of one ordinal",
                advice=advice,
            )


def _claims(context: Context, entry: Write) -> Iterable[Violation]:
    """A claim is deleted only by a user, with its namespace, or as garbage; and a StatefulSet owns it only if its policy says so."""
    if entry.actor == CONTROLLER and entry.type != "DELETED":
        known = {ref["uid"] for ref in (entry.prev or {"metadata": {}})["metadata"].get("ownerReferences") or ()}
        for ref in entry.obj["metadata"].get("ownerReferences") or ():
            owner = _set_behind(context, entry.obj, ref)
            field = "whenScaled" if ref["kind"] == "Pod" else "whenDeleted"
            if owner is None or ref["uid"] in known:
                continue
            if get(owner, "spec", "persistentVolumeClaimRetentionPolicy", field, default="Retain") != "Delete":
                text = f"was made to go with {ref['kind']} {ref['name']}, although {owner['metadata']['name']} retains its claims"
                yield Violation(t=entry.t, object=short_id(entry.obj), summary=text, root="claims")
    if entry.prev is None or not begins_deletion(entry) or entry.actor in ("user", "namespace-controller"):
        return
    if not entry.prev["metadata"].get("ownerReferences"):
        text = f"was deleted by {entry.actor} although nothing owns it"
        yield Violation(t=entry.t, object=short_id(entry.obj), summary=text, root="claims")


def _set_behind(context: Context, claim: Obj, ref: Obj) -> Obj | None:
    """Return the StatefulSet that an owner of a claim is, or that an owning pod belongs to."""
    space = claim["metadata"]["namespace"]
    if ref["kind"] == "Pod":
        pod = context.view.get("pods", f"{space}/{ref['name']}")
        return _set_of(context, pod) if pod is not None else None
    found: Obj | None = (
        context.view.get("statefulsets", f"{space}/{ref['name']}") if ref["kind"] == "StatefulSet" else None
    )
    return found


def _converge(context: Context, t: float) -> Iterable[Violation]:
    for owner in context.view.table("statefulsets").values():
        if terminating(owner):
            continue
        start, want = get(owner, "spec", "ordinals", "start", default=0), owner["spec"].get("replicas", 1)
        mine = {ordinal(pod): pod for pod in context.view.table("pods").values() if _owns(owner, pod)}
        extra = [i for i in sorted(mine) if not start <= i < start + want]
        # in order: none of these goes before all that stay are ready, which a bad template keeps them from
        waits = owner["spec"].get("podManagementPolicy") != "Parallel" and any(
            not ready(pod) for i, pod in mine.items() if i not in extra
        )
        if extra and not waits:
            text = f"pod {owner['metadata']['name']}-{extra[0]} is left although replicas is {want}"
            yield Violation(t=t, object=short_id(owner), summary=text, root="extra ordinals")


DOCS = "https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/"
PROPERTIES = (
    declare(
        "KC025",
        "25",
        "one-per-ordinal",
        "For each ordinal at most one pod runs at any time, cluster-wide.",
        "https://kubernetes.io/docs/tasks/run-application/force-delete-stateful-set-pod/",
        _Identity,
        Guarantee.UNTIL_FORCED,
    ),
    declare(
        "KC026",
        "26",
        "ordered-ready",
        "OrderedReady: pod k is created only when all below are ready, deleted only when all above are gone.",
        DOCS + "#deployment-and-scaling-guarantees",
        _Ordered,
        Guarantee.AS_SEEN,
    ),
    declare(
        "KC027",
        "27",
        "ordinals-converge",
        "No pod outside the ordinals of spec.replicas is left.",
        DOCS + "#parallel-pod-management",
        folded(end=_converge),
        Guarantee.WITHOUT_FAULTS,
        liveness=True,
    ),
    declare(
        "KC028",
        "28",
        "update-order",
        "A rolling update goes from the largest ordinal down, one at a time, not below the partition.",
        DOCS + "#rolling-updates",
        _Rolling,
        Guarantee.AS_SEEN,
    ),
    declare(
        "KC029",
        "29",
        "claims-kept",
        "Claims survive scale-down and deletion unless the retention policy says otherwise.",
        DOCS + "#persistentvolumeclaim-retention",
        folded({"persistentvolumeclaims": _claims}),
    ),
)
