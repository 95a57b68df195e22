"""Scaling up and down, and back: what several steps add to one workload and take from it adds up, and ends with each of them.

Requests can overtake each other and answers can be late, so one writer for each workload asks for the number that holds now, until it stands.
What somebody else writes meanwhile (`kubectl scale`, an autoscaler) is what its users want from then on: it is left as it is.
"""

from __future__ import annotations

from typing import Any

from kchaos.models.api.errors import ApiError
from kchaos.models.cluster import Cluster
from kchaos.models.faults.targets import parts, plural_of
from kchaos.nemesis.fault import Evidence


class _Replicas:
    """The number of replicas of one workload, as its users want it and as steps change it for a time."""

    def __init__(self, cluster: Cluster, target: str) -> None:
        self._cluster = cluster
        self._target = target
        _, self._space, self._owner = parts(target)
        self._resource = plural_of(target)
        self._wanted = self._asked = self._now()
        self._more: dict[Scale, int] = {}
        """What each step that is not undone adds."""
        self._waiting: list[Scale] = []
        """Whose change has not been taken yet."""
        self._writing = False

    def _now(self) -> int:
        found = self._cluster.control.store.get(self._resource, f"{self._space}/{self._owner}")
        return int(found["spec"].get("replicas", 1)) if found is not None else 0

    def _look(self) -> None:
        """Take what somebody else has written since for what is wanted."""
        if not self._writing and (now := self._now()) != self._asked:
            self._wanted = self._asked = now
            self._more.clear()

    def _sum(self) -> int:
        """Return what holds now; nothing is scaled down to none."""
        return max(min(1, self._wanted), self._wanted + sum(self._more.values()))

    def add(self, step: Scale, by: int) -> tuple[int, int]:
        """Let a step add ``by``; return the numbers before and after."""
        self._look()
        before = self._sum()
        self._more[step] = by
        self._ask(step)
        return before, self._sum()

    def end(self, step: Scale) -> None:
        """Take back what a step has added."""
        self._look()
        if self._more.pop(step, None) is not None:
            self._ask(step)

    def _ask(self, step: Scale) -> None:
        if self._asked == self._sum():
            return
        self._asked = self._sum()
        self._waiting.append(step)
        if not self._writing:
            self._writing = True
            self._cluster.user.client._rt.spawn(self._write(), f"scale {self._target}")

    async def _write(self) -> None:
        """Ask until the last number that was asked for stands."""
        stands: int | None = None
        while stands != self._asked:
            stands = self._asked
            body: dict[str, Any] = {"spec": {"replicas": stands}}
            try:
                await self._cluster.user.patch(
                    self._resource, self._space, self._owner, body, patch_type="merge", subresource="scale"
                )
                for step in self._waiting:
                    step.changed += 1
            except ApiError as error:
                self._asked = stands = self._now()
                self._cluster.recorder.mark(
                    "operation", what="scale", target=self._target, state="refused", why=error.message
                )
            self._waiting.clear()
        self._writing = False


class Scale:
    """A step that adds replicas to a workload, or takes some from it, until it is undone."""

    def __init__(self, cluster: Cluster, target: str, by: int) -> None:
        self.changed = 0
        self._replicas = cluster.holds.common(("replicas", target), lambda: _Replicas(cluster, target))
        before, after = self._replicas.add(self, by)
        what = "scale-up" if by > 0 else "scale-down"
        cluster.recorder.mark("operation", what=what, target=target, state="begun", replicas=after, before=before)

    def undo(self) -> None:
        """Let the workload be as large as without this step."""
        self._replicas.end(self)

    def evidence(self) -> Evidence:
        """Return how often the number was changed for it."""
        return {"replicas_changed": self.changed}
