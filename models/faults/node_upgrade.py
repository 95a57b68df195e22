"""An upgrade of all nodes, as a provider does it with its default settings. The target names the provider."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Annotated, Literal, NamedTuple, get_args

import msgspec
from msgspec.structs import replace

from kchaos.errors import InvalidScenario
from kchaos.hints import did_you_mean
from kchaos.models.api.pods import active, annotations_of, name, namespace
from kchaos.models.api.tree import Obj
from kchaos.models.apiserver.store import key_of
from kchaos.models.cluster.simulated import Cluster
from kchaos.models.controllers.volumes_decide import HOSTNAME
from kchaos.models.faults.cordon import Cordon
from kchaos.models.faults.drain import Drain
from kchaos.models.faults.targets import owner_of
from kchaos.models.node.static_pods import CONTROL_PLANE_ROLES, stays
from kchaos.models.node.topology import NODE_DELAY_S, NodeSpec, next_names
from kchaos.models.nodescaling.pool import NodePool
from kchaos.nemesis.arguments import Argument
from kchaos.nemesis.fault import Evidence, Kind, Trait

NODE_UPGRADE = "node-upgrade"
HELD_UP = "node-upgrade-held-up"
FOR_EVER_S = 3600.0
"""Where a provider would wait for ever, a drain counts as blocked after this long."""
DETACH_S = 120.0
KEEPS_NODE = "karpenter.sh/do-not-disrupt"
Order = Literal["listed", "emptiest-first", "fullest-first"]


class Provider(NamedTuple):
    """How a provider upgrades nodes. ``label`` is on the nodes that it manages."""

    title: str
    label: str
    timeout_s: float
    then: Literal["forces", "stops", "goes on"]
    """What it does when a drain has taken that long."""
    share: float = 0.0
    """The share of the nodes that it drains at once, rounded up; at least one."""
    replaces: bool = True
    """Whether a new node comes before an old one is drained. Else the node is upgraded in place."""
    cordons_all: bool = False
    """Whether it first adds two nodes for each zone, and cordons all old ones."""
    pause_s: float = 0.0
    """Between the end of a drain and that of its node."""


PROVIDERS = {
    # https://karpenter.sh/docs/concepts/disruption/
    "karpenter": Provider("Karpenter", "karpenter.sh/nodepool", FOR_EVER_S, "goes on", share=0.1),
    # https://cloud.google.com/kubernetes-engine/docs/concepts/node-pool-upgrade-strategies
    "gke": Provider("GKE", "cloud.google.com/gke-nodepool", 3600.0, "forces"),
    # https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html
    "eks": Provider("EKS", "eks.amazonaws.com/nodegroup", 900.0, "stops", cordons_all=True, pause_s=60.0),
    # https://learn.microsoft.com/azure/aks/upgrade-aks-node-pools-rolling
    "aks": Provider("AKS", "kubernetes.azure.com/agentpool", 1800.0, "stops", share=0.1),
    # https://kubernetes.io/docs/tasks/administer-cluster/kubeadm/upgrading-linux-nodes/
    "kubeadm": Provider("kubeadm", "", FOR_EVER_S, "stops", replaces=False),
}


class NodeUpgrade(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The section ``node_upgrade`` of kchaos.yaml. All but the provider are the arguments of the step."""

    provider: Literal["gke", "eks", "aks", "karpenter", "kubeadm"] | None = None
    at_once: Annotated[int, msgspec.Meta(ge=0, le=100)] = 0
    timeout_s: Annotated[float, msgspec.Meta(ge=0, le=86400)] = 0.0
    node_s: Annotated[float, msgspec.Meta(ge=0, le=3600)] = NODE_DELAY_S
    order: Order = "listed"


def providers_of(nodes: Sequence[NodeSpec], stated: Mapping[str, object], real: bool = False) -> list[str]:
    """Return the stated provider, else those whose labels are on some nodes, else all; for ``real`` nodes, kubeadm."""
    if "provider" in stated:
        return [str(stated["provider"])]
    found = [name for name, one in PROVIDERS.items() if any(one.label in node.labels for node in nodes)]
    return found or (["kubeadm"] if real else [*PROVIDERS])


def _is_upgraded(node: NodeSpec, provider: Provider) -> bool:
    """Return false for a node of the control plane, unless it takes all pods and is upgraded in place."""
    return node.labels.keys().isdisjoint(CONTROL_PLANE_ROLES) or not (provider.replaces or node.taints)


class _Upgrade:
    """Each of ``at_once`` workers takes the next old node until none is left, or the upgrade is stopped."""

    def __init__(
        self, cluster: Cluster, target: str, at_once: int, timeout_s: float, node_s: float, order: Order
    ) -> None:
        if target not in PROVIDERS:
            raise InvalidScenario(f"no such provider: {target}", hint=did_you_mean(target, PROVIDERS))
        self._cluster, self._provider, self._node_s = cluster, PROVIDERS[target], node_s
        self._timeout_s = timeout_s or self._provider.timeout_s
        self._rt = cluster.user.client._rt
        self._pool = NodePool(cluster, self._rt, cluster.user, self._provider.title, NODE_UPGRADE)
        self._old = [one for one in cluster.topology.nodes if _is_upgraded(one, self._provider)]
        if order != "listed":
            self._old.sort(key=lambda one: len(self._pods_on(one.name)), reverse=order == "fullest-first")
        self._left = deque(self._old)
        self._names = next_names(cluster.machines.numbers)
        self._joined: dict[str, bool] = {}
        """Old node -> whether the one that was ordered in its place is there."""
        self._held: dict[str, Cordon] = {}
        self._drains: dict[str, Drain] = {}
        self._blocked: list[str] = []
        self._upgraded, self._stopped = 0, False
        self._began_s = self._ended_s = self._rt.now()
        cluster.long_operations += 1
        self._rt.spawn(self._run(at_once or max(1, math.ceil(self._provider.share * len(self._old)))), NODE_UPGRADE)

    async def _run(self, at_once: int) -> None:
        if self._provider.cordons_all:
            for zone in dict.fromkeys(one.zone for one in self._old):
                for spec in [one for one in self._old if one.zone == zone][:2]:
                    self._order(spec)
            await self._until(lambda: all(self._joined.values()))
            for spec in self._old:
                await self._cordon(spec.name)
        running = min(at_once, len(self._old))

        async def work() -> None:
            nonlocal running
            while self._left and not self._stopped:
                await self._upgrade(self._left.popleft())
            running -= 1

        for _ in range(running):
            self._rt.spawn(work(), NODE_UPGRADE)
        await self._until(lambda: not running)
        self._ended_s = self._rt.now()
        self._cluster.long_operations -= 1

    async def _upgrade(self, spec: NodeSpec) -> None:
        node, provider = spec.name, self._provider
        if provider.then == "goes on" and (pod := self._keeping(node)):
            advice = "remove the annotation, or give the NodePool a terminationGracePeriod"
            self._held_up(node, pod, f"has the annotation {KEEPS_NODE}", advice)
            return
        if provider.replaces:
            self._order(spec)
            await self._until(lambda: self._joined[node])
        if not await self._drained(node):
            if provider.then != "forces" or self._stopped:
                return
            await self._force(node)
        await self._rt.sleep(provider.pause_s if provider.replaces else self._node_s)
        if provider.replaces and node in self._cluster.node_names():
            attached = self._cluster.control.store.table("volumeattachments")
            await self._until(lambda: all(one["spec"]["nodeName"] != node for one in attached.values()), DETACH_S)
            await self._pool.delete(node)
        self._release(node)
        self._upgraded += 1

    async def _drained(self, node: str) -> bool:
        """Drain a node, and leave it cordoned. Return whether all pods have left in time."""
        if self._stopped:
            return False
        await self._cordon(node)
        drain = self._drains[node] = Drain(self._cluster, node, None)
        await self._until(lambda: drain.done or node not in self._drains, self._timeout_s)
        if self._drains.pop(node, None) is None:
            return False
        drain.undo()
        if not drain.done:
            self._blocked += [f"{node}: {pod} can't be evicted. {why}" for pod, why in drain.blocked.items()][:1]
            for pod in [one for one in self._pods_on(node) if not stays(one) and not drain.blocked][:1]:
                advice = "let it stop sooner (terminationGracePeriodSeconds, preStop), or raise the drain's time-out"
                self._held_up(node, pod, f"has not stopped after {self._timeout_s:g} s", advice)
            self._stopped |= self._provider.then == "stops"
            if self._provider.then == "goes on":
                self._release(node)
        return drain.done

    async def _force(self, node: str) -> None:
        """Delete the pods that are left, whatever their budgets say."""
        for pod in (one for one in self._pods_on(node) if active(one) and not stays(one)):
            await self._pool.insist(partial(self._cluster.user.delete, "pods", namespace(pod), name(pod)))
        await self._until(lambda: all(map(stays, self._pods_on(node))), DETACH_S)

    def _pods_on(self, node: str) -> list[Obj]:
        pods = self._cluster.control.store.table("pods")
        return sorted((pod for pod in pods.values() if pod["spec"].get("nodeName") == node), key=key_of)

    def _held_up(self, node: str, pod: Obj, why: str, advice: str) -> None:
        """Record a pod that keeps its node although no budget protects it."""
        self._blocked.append(f"{node}: {key_of(pod)} {why}")
        words = f"{self._provider.title} can't drain {node}: {key_of(pod)} {why}"
        fails = self._provider.then == "stops"
        self._cluster.recorder.mark(
            HELD_UP, owner=owner_of(self._cluster, pod), words=words, advice=advice, fails=fails
        )

    def _keeping(self, node: str) -> Obj | None:
        kept = (pod for pod in self._pods_on(node) if active(pod) and annotations_of(pod).get(KEEPS_NODE) == "true")
        return next(kept, None)

    def _order(self, old: NodeSpec) -> None:
        async def add(spec: NodeSpec) -> None:
            await self._pool.add(spec, self._node_s)
            self._joined[old.name] = True

        if old.name not in self._joined:
            self._joined[old.name] = False
            new = next(one for one in self._names if one not in self._cluster.machines.numbers)
            labels = {key: value for key, value in old.labels.items() if key != HOSTNAME and value != old.name}
            self._rt.spawn(add(replace(old, name=new, labels=labels)), NODE_UPGRADE)

    async def _cordon(self, node: str) -> None:
        if node not in self._held and not self._stopped:
            cordon = self._held[node] = Cordon.of(self._cluster, node)
            cordon.hold()
            await cordon.settle()

    def _release(self, node: str) -> None:
        if cordon := self._held.pop(node, None):
            cordon.release()

    async def _until(self, done: Callable[[], bool], at_most_s: float = math.inf) -> None:
        deadline_s = self._rt.now() + at_most_s
        while not done() and self._rt.now() < deadline_s:
            await self._rt.sleep(1.0)

    def undo(self) -> None:
        self._stopped = True
        while self._drains:
            self._drains.popitem()[1].undo()
        for node in list(self._held):
            self._release(node)

    def evidence(self) -> Evidence:
        took_s = round(self._ended_s - self._began_s)
        return {
            "nodes": len(self._old),
            "upgraded": self._upgraded,
            "seconds": took_s,
            "blocked": "\n".join(self._blocked),
        }


KINDS: tuple[Kind[Cluster], ...] = (
    Kind(
        name=NODE_UPGRADE,
        summary="all nodes are drained and replaced in turn, as gke, eks, aks, karpenter or kubeadm does it",
        target="provider",
        evidence="nodes upgraded",
        klass=NODE_UPGRADE,
        planned=True,
        operation=True,
        level1=False,
        arguments=(
            Argument("at_once", 0, high=100, whole=True),
            Argument("timeout_s", 0.0, high=86400.0),
            Argument("node_s", NODE_DELAY_S, high=3600.0),
            Argument("order", "listed", choices=get_args(Order)),
        ),
        traits=Trait.TAKES_NODE | Trait.KEEPS_VIEWS_FRESH,
        column="node upgrade",
        weakness="drain",
        inject=lambda cluster, args: _Upgrade(
            cluster,
            args["target"],
            int(args["at_once"]),
            float(args["timeout_s"]),
            float(args["node_s"]),
            args["order"],
        ),
    ),
)
