"""Keeps groups of workloads from noticing each other in one cluster, so that each runs as if only it were disturbed.

Workloads without a common object still meet in three places: the scheduler counts all pods, kube-proxy writes all
changes of a second together, and a controller has a few workers for all its objects.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Mapping
from typing import Any, cast

from kchaos.models.api.pods import ended, uid
from kchaos.models.api.tree import Obj
from kchaos.models.cluster import Cluster
from kchaos.models.scheduler.engine import Decision, Engine


class _EngineByGroup:
    """A scheduler's engine that sees the other groups' pods as they were at the start, and breaks each group's ties
    as if it had broken no others.

    The engine holds the changes of one group at a time: the one for which it decided last.
    """

    def __init__(self, engine: Engine, rng: random.Random, pods: Iterable[Obj], group_of: Callable[[Obj], str]) -> None:
        self._engine = engine
        self._rng = rng
        self._group_of = group_of
        self._before = {uid(pod): (pod, "" if ended(pod) else pod["spec"].get("nodeName", "")) for pod in pods}
        self._changes: dict[str, dict[str, tuple[Obj, str]]] = {}
        """By group and uid: a pod with its node, which is empty if the pod is gone."""
        self._first_state = rng.getstate()
        self._states: dict[str, tuple[Any, ...]] = {}
        self._group = ""

    def __getattr__(self, name: str) -> Any:
        return getattr(self._engine, name)

    def set_pod(self, pod: Obj) -> None:
        self.assume(pod, pod["spec"]["nodeName"])

    def remove_pod(self, pod: Obj) -> None:
        self.assume(pod, "")

    forget = remove_pod

    def assume(self, pod: Obj, node: str) -> None:
        group = self._group_of(pod)
        self._changes.setdefault(group, {})[uid(pod)] = (pod, node)
        if group == self._group:
            self._put(pod, node)

    def decide(self, pod: Obj) -> Decision:
        group = self._group_of(pod)
        if group != self._group:
            for key, (changed, _) in self._changes.get(self._group, {}).items():
                self._put(*self._before.get(key, (changed, "")))
            self._states[self._group] = self._rng.getstate()
            self._group = group
            self._rng.setstate(self._states.get(group, self._first_state))
            for changed, node in self._changes.get(group, {}).values():
                self._put(changed, node)
        return self._engine.decide(pod)

    def _put(self, pod: Obj, node: str) -> None:
        if node:
            self._engine.assume(pod, node)
        else:
            self._engine.remove_pod(pod)


def keep_apart(cluster: Cluster, group_of: Callable[[Obj], str], services: Mapping[str, str], groups: int) -> None:
    """Change a started cluster. ``group_of`` gives a pod's group and ``services`` that of each Service.

    Up to ``groups`` of them are busy at once. None may have volumes, and no component may restart.
    """
    pods = cluster.control.store.table("pods").values()
    for scheduler in cluster.control.schedulers.values():
        if scheduler.leading:
            scheduler.engine = cast(
                "Engine", _EngineByGroup(scheduler.engine, scheduler.rt.random("scheduler"), pods, group_of)
            )
    for manager in cluster.control.managers.values():
        for queue in manager.context.queues:
            queue.workers *= groups
    for proxy in cluster.proxies.values():
        proxy.batch_of = services
