"""Why a kubelet rejects a pod that is bound to its node, or never starts it (pkg/kubelet/lifecycle/predicate.go)."""

from __future__ import annotations

from collections.abc import Iterable

from kchaos.models.api.tree import Obj
from kchaos.models.api.versions import Features
from kchaos.models.node.eviction import Termination

NO_FREE_PORTS = Termination(
    "NodePorts",
    "Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
    False,
)
_ANY = "0.0.0.0"


def _host_ports(pod: Obj) -> list[tuple[str, tuple[str, int]]]:
    sidecars = [c for c in pod["spec"].get("initContainers") or () if c.get("restartPolicy") == "Always"]
    return [
        (port.get("hostIP") or _ANY, (port.get("protocol") or "TCP", port["hostPort"]))
        for c in (*sidecars, *pod["spec"]["containers"])
        for port in c.get("ports") or ()
        if port.get("hostPort")
    ]


def ports_taken(pod: Obj, others: Iterable[Obj]) -> bool:
    """Return whether another pod has a host port that a pod asks for."""
    wanted = _host_ports(pod)
    return bool(wanted) and any(
        port == taken and (address == held or _ANY in (address, held))
        for other in others
        for held, taken in _host_ports(other)
        for address, port in wanted
    )


def disabled_volume(pod: Obj, features: Features) -> str:
    """Describe a volume whose driver is off: GitRepoVolumeDriver is by default since 1.33, and for good since 1.36."""
    for volume in pod["spec"].get("volumes") or ():
        if "gitRepo" in volume and features.minor >= 33:
            return f'MountVolume.SetUp failed for volume "{volume["name"]}" : git-repo volume plugin has been disabled'
    return ""
