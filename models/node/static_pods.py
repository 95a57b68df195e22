"""Static pods: a kubelet runs them from files of its own node, and shows them to the API server as mirror pods.

pkg/kubelet/config/common.go (node, toleration), pkg/kubelet/pod/mirror_client.go (annotation, owner), pkg/kubelet/kubelet.go (SyncPod makes a
mirror pod again that somebody deleted). As the Node owns them, no drain or taint takes them away, no budget or replica count is asked of
them, and they start again with their node.
"""

from __future__ import annotations

from collections.abc import Mapping

from kchaos.models.api.errors import ApiError
from kchaos.models.api.pods import controller_of, name, namespace, notes_of, terminating
from kchaos.models.api.tree import Obj, get
from kchaos.models.apiserver.store import key_of
from kchaos.models.client.client import Session
from kchaos.models.security.noderestriction import MIRROR
from kchaos.runtime import Runtime

CONTROL_PLANE = "node-role.kubernetes.io/control-plane"
SOURCE = "kubernetes.io/config.source"
"""Annotation of all pods that a kubelet knows: ``file`` for those of its manifests folder. In a file it says what the pod is."""
AGAIN_S = 2.0
SOON_S = 0.1
"""Until it looks again whether a deleted mirror pod is gone: a finalizer may keep it."""


def is_static(obj: Obj) -> bool:
    """Tell whether an object is a mirror pod that was exported, or a file as people keep it for a kubelet's manifests folder.

    Such a file (kube-vip, etcd, a load balancer before the API servers) seldom says what it is: it is a bare pod of kube-system on the
    network of its node. What else has to run there comes from a DaemonSet. Any other one is static if its annotation :data:`SOURCE` says so.
    """
    if obj["kind"] != "Pod":
        return False
    owner = controller_of(obj)
    source = notes_of(obj).get(SOURCE, "")
    if source:
        return source != "api"
    if MIRROR in notes_of(obj) or (owner is not None and owner.get("kind") == "Node"):
        return True
    return (
        owner is None and obj["metadata"].get("namespace") == "kube-system" and get(obj, "spec", "hostNetwork") is True
    )


def is_mirror(pod: Obj | None) -> bool:
    """Tell whether a stored pod stands for a static one."""
    return pod is not None and MIRROR in notes_of(pod)


def mirror(obj: Obj, nodes: Mapping[str, Obj]) -> Obj:
    """Return the mirror pod of a static pod: on the node that it names, else on the first one of the control plane, else on the first."""
    masters = [name for name, node in sorted(nodes.items()) if CONTROL_PLANE in (node["metadata"].get("labels") or {})]
    named = get(obj, "spec", "nodeName")
    home = named if named in nodes else next(iter([*masters, *sorted(nodes)]))
    meta, spec = obj["metadata"], obj.get("spec") or {}
    stays = {"operator": "Exists", "effect": "NoExecute"}
    others = [one for one in spec.get("tolerations") or () if one != stays]
    owner = {
        "apiVersion": "v1",
        "kind": "Node",
        "name": home,
        "uid": nodes[home]["metadata"]["uid"],
        "controller": True,
    }
    kept = {key: meta[key] for key in ("name", "namespace", "labels") if key in meta}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            **kept,
            "annotations": {MIRROR: "file", SOURCE: "file", **notes_of(obj)},
            "ownerReferences": [owner],
        },
        "spec": {**spec, "nodeName": home, "tolerations": [*others, stays]},
    }


class StaticPods:
    """The static pods of one node: their containers run whatever becomes of the mirror pods, which are made again."""

    def __init__(self, rt: Runtime, api: Session, node: str) -> None:
        self._rt, self._api, self._node = rt, api, node
        self._pods: dict[str, Obj] = {}
        self._busy: dict[str, None] = {}

    def keep(self, pod: Obj) -> None:
        """Remember a pod if it is static."""
        if MIRROR in notes_of(pod):
            self._pods[key_of(pod)] = pod

    def inherit(self, before: StaticPods) -> None:
        """Find the files again after a reboot, and make the mirror pods that are gone."""
        for key, pod in before._pods.items():
            self._pods[key] = pod
            self.again(key)

    def has(self, key: str) -> bool:
        """Tell whether ``namespace/name`` is a static pod of this node."""
        return key in self._pods

    def again(self, key: str) -> None:
        """Make a mirror pod again that was deleted, or is being deleted."""
        if key not in self._busy:
            self._busy[key] = None
            self._rt.spawn(self._make(key), f"mirror pod {key}")

    async def _make(self, key: str) -> None:
        pod = self._pods[key]
        while True:
            try:
                node = await self._api.get("nodes", "", self._node)
                await self._api.create("pods", namespace(pod), mirror(pod, {self._node: node}))
                break
            except ApiError as error:
                if error.reason == "AlreadyExists" and not await self._removed(pod):
                    break
                if error.reason in ("Forbidden", "Invalid"):
                    break  # it runs all the same, and nobody sees it
                await self._rt.sleep(AGAIN_S if error.reason != "AlreadyExists" else SOON_S, background=True)
        del self._busy[key]

    async def _removed(self, pod: Obj) -> bool:
        """Let a mirror pod go that is being deleted; tell whether it must be made again."""
        try:
            current = await self._api.get("pods", namespace(pod), name(pod))
            if not terminating(current):
                return False
            await self._api.delete(
                "pods", namespace(pod), name(pod), uid=current["metadata"]["uid"], grace_period_seconds=0
            )
        except ApiError as error:
            if error.reason != "NotFound":
                await self._rt.sleep(AGAIN_S, background=True)
        return True
