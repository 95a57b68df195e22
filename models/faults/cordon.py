"""What operators set on a node for a time, its cordon and the out-of-service taint: in force until the last step that wants it ends.

Requests can overtake each other, and answers can be late: so each setting is written by one step at a time, which asks for what holds then.
"""

from __future__ import annotations

from abc import ABC, abstractmethod

from kchaos.models.api.errors import ApiError
from kchaos.models.api.tree import Obj
from kchaos.models.cluster import Cluster
from kchaos.models.controllers.nodelifecycle_decide import OUT_OF_SERVICE


class Setting(ABC):
    """One setting of one node."""

    def __init__(self, cluster: Cluster, node: str) -> None:
        self._cluster = cluster
        self._node = node
        self._holders = 0
        self._before = False
        self._busy = False

    @classmethod
    def of(cls, cluster: Cluster, node: str) -> Setting:
        """Return the one that all steps on a node share."""
        return cluster.holds.common((cls.__name__, node), lambda: cls(cluster, node))

    @abstractmethod
    def _read(self, node: Obj) -> bool:
        """Tell whether it is set on a node."""

    @abstractmethod
    async def _write(self, on: bool) -> None:
        """Set it, or take it away. Raises ApiError."""

    def stands(self) -> bool:
        """Tell whether it is set."""
        found = self._cluster.control.store.get("nodes", self._node)
        return found is not None and self._read(found)

    def hold(self) -> None:
        """Want it set; `settle` does it."""
        if not self._holders and not self._busy:
            self._before = self.stands()
        self._holders += 1

    def let_go(self) -> None:
        """Want it no longer: after the last one it will be as before the first."""
        self._holders -= 1
        self._cluster.user.client._rt.spawn(self.settle(), f"{type(self).__name__} of {self._node} ends")

    async def settle(self) -> None:
        """Return when the node is as all steps want it, or gone."""
        rt = self._cluster.user.client._rt
        while self._busy:
            await rt.sleep(0.1)
        self._busy = True
        while self.stands() != (wanted := self._before or self._holders > 0):
            try:
                await self._write(wanted)
            except ApiError as error:
                if error.reason == "NotFound":
                    break
                await rt.sleep(1.0)
        self._busy = False


class Cordon(Setting):
    """`kubectl cordon`."""

    def _read(self, node: Obj) -> bool:
        return bool(node["spec"].get("unschedulable"))

    async def _write(self, on: bool) -> None:
        body = {"spec": {"unschedulable": True if on else None}}
        await self._cluster.user.patch("nodes", "", self._node, body, patch_type="merge")


class OutOfService(Setting):
    """The taint that says of a node without power that it won't come back by itself (KEP-2268)."""

    def _read(self, node: Obj) -> bool:
        return any(taint["key"] == OUT_OF_SERVICE for taint in node["spec"].get("taints") or ())

    async def _write(self, on: bool) -> None:
        node = await self._cluster.user.get("nodes", "", self._node)
        taints = [taint for taint in node["spec"].get("taints") or () if taint["key"] != OUT_OF_SERVICE]
        if on:
            taints.append({"key": OUT_OF_SERVICE, "value": "nodeshutdown", "effect": "NoExecute"})
        body = {
            "metadata": {"resourceVersion": node["metadata"]["resourceVersion"]},
            "spec": {"taints": taints or None},
        }
        await self._cluster.user.patch("nodes", "", self._node, body, patch_type="merge")
