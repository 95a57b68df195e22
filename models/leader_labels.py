"""Labels that an application gives its own pods while it runs: those of the one that leads, and those of all others (Patroni's ``role``).

What stands in for the application's election: some time after the leader has ceased to serve, the first other pod that serves takes its place.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from typing import Any, NamedTuple

from kchaos.models.api.errors import ApiError
from kchaos.models.api.pods import labels, name, namespace, terminating, uid
from kchaos.models.api.tree import Obj
from kchaos.models.api.workloads import workload_id
from kchaos.models.apiserver.store import Store
from kchaos.models.node.assumptions import Assumptions

RETRY_S = 1.0


class Change(NamedTuple):
    """Labels to set on a pod; None takes one away."""

    pod: Obj
    labels: dict[str, str | None]


def leads(pod: Obj, own: Assumptions) -> bool:
    """Tell whether a pod has the labels of the leader."""
    return own.leader_labels.items() <= labels(pod).items()


def relabel(pods: Sequence[Obj], own: Assumptions, leader: str) -> list[Change]:
    """Return what serving pods have to change when the pod with the uid ``leader`` leads."""
    out = []
    for pod in pods:
        want: dict[str, str | None] = dict(own.leader_labels)
        if uid(pod) != leader:  # whoever led before steps down when it is back
            want = {**(dict.fromkeys(own.leader_labels) if leads(pod, own) else {}), **own.follower_labels}
        change = {key: value for key, value in want.items() if labels(pod).get(key) != value}
        if change:
            out.append(Change(pod, change))
    return out


class Leaders:
    """The shell. ``led``: ``namespace/name`` of workloads whose pods label themselves; ``patch(pod, labels)`` asks the API server."""

    def __init__(
        self,
        led: Mapping[str, Assumptions],
        store: Store,
        serves: Callable[[str, str], bool],
        now: Callable[[], float],
        later: Callable[[float, Callable[[], None]], object],
        patch: Callable[[Obj, dict[str, str | None]], Awaitable[None]],
        spawn: Callable[[Coroutine[Any, Any, None], str], object],
    ) -> None:
        self._led = led
        self._store = store
        self._serves = serves
        self._now = now
        self._later = later
        self._patch = patch
        self._spawn = spawn
        self._vacant: dict[str, float] = {}
        """Workload -> since when nobody leads."""
        self._had = {key: any(leads(pod, own) for pod in self._pods(key)) for key, own in led.items()}
        """Workloads that had a leader: the first one is chosen at once."""
        self._asked: dict[str, None] = {}

    def _pods(self, key: str) -> list[Obj]:
        space = key.partition("/")[0]
        pods = (
            pod
            for at, pod in self._store.table("pods").items()
            if at.startswith(space + "/") and pod["spec"].get("nodeName")
        )
        return [pod for pod in pods if workload_id(pod, self._store.get).partition("/")[2] == key]

    def look(self) -> None:
        """See who serves, and let the pods label themselves accordingly."""
        for key, own in self._led.items():
            able = [
                pod
                for pod in self._pods(key)
                if not terminating(pod) and self._serves(f"{namespace(pod)}/{name(pod)}", pod["spec"]["nodeName"])
            ]
            able.sort(key=name)
            leader = next((pod for pod in able if leads(pod, own)), None)
            if leader is None and able:
                since = self._vacant.setdefault(key, self._now())
                left = since + own.takeover_s - self._now() if self._had[key] else 0.0
                if left > 1e-6:
                    self._later(left, self.look)
                    continue
                leader = able[0]
            if leader is None:
                self._vacant.setdefault(key, self._now())
                continue
            self._vacant.pop(key, None)
            self._had[key] = True
            for change in relabel(able, own, uid(leader)):
                if uid(change.pod) not in self._asked:
                    self._asked[uid(change.pod)] = None
                    self._spawn(self._change(change), f"labels of {name(change.pod)}")

    async def _change(self, change: Change) -> None:
        """Ask once; what was not done is looked at again."""
        try:
            await self._patch(change.pod, change.labels)
        except ApiError as error:
            if error.reason != "NotFound":
                self._later(RETRY_S, self.look)
        del self._asked[uid(change.pod)]
