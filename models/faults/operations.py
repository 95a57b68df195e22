"""What users do to a cluster: drain, rollout, rollback, scaling. Planned, so an application should lose nothing.

Each records marks ``operation`` with a state: begun, blocked (with the server's reason), done.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from kchaos.models.api.errors import ApiError
from kchaos.models.api.pods import controller_of, ended, name, namespace, uid
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import ROLLED, SCALED
from kchaos.models.cluster import Cluster
from kchaos.models.faults.cordon import Cordon
from kchaos.models.faults.scaling import Scale
from kchaos.models.faults.targets import owner_of, parts, plural_of, restart
from kchaos.models.node.static_pods import is_mirror
from kchaos.nemesis.arguments import Argument
from kchaos.nemesis.fault import Evidence, Kind, Needs, Trait

RETRY_S = 5.0
"""kubectl drain asks again after five seconds when an eviction is refused (k8s.io/kubectl/pkg/drain/drain.go)."""
BROKEN_IMAGE = "registry.invalid/kchaos/broken:0"


def drain_flags(pods: Iterable[Obj]) -> tuple[str, ...]:
    """Return what `kubectl drain` must be given to take these pods (k8s.io/kubectl/pkg/drain/filters.go).

    It refuses pods of DaemonSets, which stay; those whose emptyDir goes with them; and those that nothing makes again.
    """
    flags: dict[str, None] = {}
    for pod in pods:
        ref = controller_of(pod)
        if ref is not None and ref["kind"] == "DaemonSet":
            flags["--ignore-daemonsets"] = None
        elif not is_mirror(pod) and not ended(pod):
            if any("emptyDir" in one for one in pod["spec"].get("volumes") or ()):
                flags["--delete-emptydir-data"] = None
            if ref is None:
                flags["--force"] = None
    return tuple(sorted(flags, key=("--ignore-daemonsets", "--delete-emptydir-data", "--force").index))


class _Drain:
    """`kubectl drain` with the flags that the node's pods ask for: cordon, evict all at once, wait; uncordon at healing."""

    def __init__(self, cluster: Cluster, node: str) -> None:
        self._cluster = cluster
        self._node = node
        self._rt = cluster.user.client._rt
        self._evicted = 0
        self._refusals = 0
        self._left: dict[str, None] = {}
        self._over = False
        self._cordon = Cordon.of(cluster, node)
        self._cordon.hold()
        self._rt.spawn(self._run(), f"drain {node}")

    async def _run(self) -> None:
        mark = self._cluster.recorder.mark
        mark("operation", what="drain", target=self._node, state="begun")
        await self._cordon.settle()
        listed = await self._cluster.user.list("pods", fields=f"spec.nodeName={self._node}")
        command = " ".join(("kubectl drain", self._node, *drain_flags(listed["items"])))
        mark("operation", what="drain", target=self._node, state="listed", command=command)
        pods = [pod for pod in listed["items"] if not self._skipped(pod)]
        self._left = {uid(pod): None for pod in pods}
        for pod in pods:
            self._rt.spawn(self._evict(pod), f"evict {name(pod)}")
        if not pods:
            mark("operation", what="drain", target=self._node, state="done")

    def _skipped(self, pod: Obj) -> bool:
        ref = controller_of(pod)
        return (ref is not None and ref["kind"] == "DaemonSet") or is_mirror(pod)

    async def _evict(self, pod: Obj) -> None:
        told = ""
        while not self._over:
            try:
                await self._cluster.user.evict(namespace(pod), name(pod))
                self._evicted += 1
                break
            except ApiError as error:
                if error.reason == "NotFound":
                    break
                self._refusals += 1
                why = self._reason(error)
                if why != told:
                    told = why
                    self._cluster.recorder.mark(
                        "operation",
                        what="drain",
                        target=self._node,
                        state="blocked",
                        pod=f"{namespace(pod)}/{name(pod)}",
                        owner=owner_of(self._cluster, pod),
                        why=why,
                    )
                await self._rt.sleep(RETRY_S, background=True)
        while not self._over:
            current = self._cluster.control.store.get("pods", f"{namespace(pod)}/{name(pod)}")
            if current is None or uid(current) != uid(
                pod
            ):  # kubectl waits for the object, also when its containers have ended
                break
            await self._rt.sleep(1.0, background=True)
        if self._over:
            return
        self._left.pop(uid(pod), None)
        if not self._left:
            self._cluster.recorder.mark("operation", what="drain", target=self._node, state="done")

    @staticmethod
    def _reason(error: ApiError) -> str:
        causes = (error.details or {}).get("causes") or []
        return str(causes[0]["message"]) if causes else error.message

    def undo(self) -> None:
        if self._left:
            pods = sorted(self._left)
            self._cluster.recorder.mark("operation", what="drain", target=self._node, state="given up", left=len(pods))
        self._over = True
        self._cordon.let_go()

    def evidence(self) -> Evidence:
        return {"pods_evicted": self._evicted, "refusals": self._refusals}


class _Restart:
    """`kubectl rollout restart`."""

    def __init__(self, cluster: Cluster, target: str) -> None:
        self._cluster = cluster
        self._target = target
        _, space, owner = parts(target)
        self._key = f"{space}/{owner}"
        self._resource = plural_of(target)
        self._before = self._generation()
        cluster.recorder.mark("operation", what="rollout", target=target, state="begun")
        restart(cluster, target, "rollout")

    def _generation(self) -> int:
        found = self._cluster.control.store.get(self._resource, self._key)
        return int(found["metadata"].get("generation", 0)) if found is not None else 0

    def undo(self) -> None:
        """A rollout stays."""

    def evidence(self) -> Evidence:
        return {"templates_changed": self._generation() - self._before}


class _BadRollout:
    """A rollout of an image that does not exist, and after ``after_s`` its undoing: the template is what it was before."""

    def __init__(self, cluster: Cluster, target: str, after_s: float) -> None:
        self._cluster = cluster
        self._target = target
        _, space, owner = parts(target)
        self._space, self._owner, self._resource = space, owner, plural_of(target)
        self._changed = 0
        self._over = self._reverted = False
        self._image: str | None = None
        """What it was, once the bad one has been sent and answered."""
        self._matches: Callable[[Obj], bool] = lambda pod: any(
            c.get("image") == BROKEN_IMAGE for c in pod["spec"]["containers"]
        )
        for kubelet in cluster.kubelets.values():
            kubelet.runtime.bad_images.append(self._matches)
        cluster.recorder.mark("operation", what="rollback", target=target, state="begun")
        rt = cluster.user.client._rt
        rt.spawn(self._break(), f"bad rollout {target}")
        rt.call_later(after_s, self._revert)

    async def _break(self) -> None:
        try:
            current = await self._cluster.user.get(self._resource, self._space, self._owner)
        except ApiError as error:
            self._refused(error.message)
            return
        image = get(current, "spec", "template", "spec", "containers", default=())[0].get("image", "")
        if image == BROKEN_IMAGE:  # two at once: the first one undoes it
            self._refused("its image is the broken one already")
            return
        if self._over:  # no server answered until now: who undoes it first does not do it any more
            self._refused("it was undone before any server took it")
            return
        await self._patch(BROKEN_IMAGE)
        self._image = image
        if self._over:
            self._put_back()

    def _refused(self, why: str) -> None:
        self._cluster.recorder.mark("operation", what="rollback", target=self._target, state="refused", why=why)

    async def _patch(self, image: str) -> None:
        change = [{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": image}]
        try:
            await self._cluster.user.patch(self._resource, self._space, self._owner, change, patch_type="json")
            self._changed += 1
        except ApiError as error:
            self._refused(error.message)

    def _revert(self) -> None:
        self._over = True
        self._put_back()

    def _put_back(self) -> None:
        if self._reverted or self._image is None:
            return
        self._reverted = True
        self._cluster.recorder.mark("operation", what="rollback", target=self._target, state="reverted")
        self._cluster.user.client._rt.spawn(self._patch(self._image), f"undo {self._target}")

    def undo(self) -> None:
        self._revert()

    def evidence(self) -> Evidence:
        return {"templates_changed": self._changed}


_kind = partial(Kind[Cluster], klass="workload", planned=True, operation=True)
KINDS: tuple[Kind[Cluster], ...] = (
    _kind(
        name="drain",
        summary="a node is drained (kubectl drain, with --delete-emptydir-data and --force where its pods need them), and uncordoned afterwards",
        target="node",
        evidence="pods evicted or refused",
        klass="node",
        traits=Trait.TAKES_NODE | Trait.KEEPS_VIEWS_FRESH,
        column="drain",
        inject=lambda cluster, args: _Drain(cluster, args["target"]),
    ),
    _kind(
        name="rollout",
        summary="a rolling restart of the workload",
        target="workload",
        evidence="templates changed",
        traits=Trait.AT_ONCE | Trait.ROLLS | Trait.KEEPS_VIEWS_FRESH,
        needs=Needs(kinds=ROLLED),
        column="rollout",
        weakness="rollout",
        inject=lambda cluster, args: _Restart(cluster, args["target"]),
    ),
    _kind(
        name="rollback",
        summary="a rollout of an image that does not exist, undone after two minutes",
        target="workload",
        evidence="templates changed",
        arguments=(Argument("after_s", 120.0, usual=(5.0, 300.0)),),
        traits=Trait.ROLLS | Trait.KEEPS_VIEWS_FRESH,
        needs=Needs(kinds=ROLLED),
        column="bad image",
        weakness="rollout",
        inject=lambda cluster, args: _BadRollout(cluster, args["target"], float(args["after_s"])),
    ),
    _kind(
        name="scale-up",
        summary="one replica more, and back",
        target="workload",
        evidence="scale changed",
        arguments=(Argument("by", 1, low=1, whole=True, usual=(1, 3)),),
        traits=Trait.AT_ONCE | Trait.RESIZES_UNTIL_HEALED | Trait.KEEPS_VIEWS_FRESH,
        needs=Needs(kinds=SCALED),
        column="scaling",
        weakness="scaling",
        inject=lambda cluster, args: Scale(cluster, args["target"], args["by"]),
    ),
    _kind(
        name="scale-down",
        summary="one replica less, and back",
        target="workload",
        evidence="scale changed",
        arguments=(Argument("by", 1, low=1, whole=True, usual=(1, 1)),),
        traits=Trait.AT_ONCE | Trait.RESIZES_UNTIL_HEALED | Trait.KEEPS_VIEWS_FRESH,
        needs=Needs(kinds=SCALED, replicas=2),
        column="scaling",
        weakness="scaling",
        inject=lambda cluster, args: Scale(cluster, args["target"], -args["by"]),
    ),
)
