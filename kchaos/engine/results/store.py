"""The part of a result that only a run on real etcd has. All its times are real seconds since etcd was started."""

from __future__ import annotations

import msgspec

from kchaos.engine.etcd.result import EtcdResult, FaultLine


class StoreResult(msgspec.Struct, frozen=True, kw_only=True):
    """How the control plane fared on a real etcd. Times are real seconds since etcd was started."""

    etcd: EtcdResult
    """etcd's own verdict, faults and figures, as ``kchaos etcd check`` gives them."""
    speed: float
    """The speed that was asked for."""
    actual_speed: float
    """Seconds on the cluster's clock per real second during chaos. It is lower on a busy machine."""
    links: dict[str, tuple[str, ...]]
    """Each API server's members, in the order it tries them."""
    steps: tuple[FaultLine, ...] = ()
    """All faults and operations, of etcd and of Kubernetes, in order of time."""
    faults_bit: int = 0
    """Faults that had an effect, without the users' operations."""
    writes: int = 0
    """Changes of objects since the application was up, without heartbeats and Events."""
    properties: dict[str, str] = {}
    """The outcome of KC411 to KC415 by id: held, violated or not exercised."""
    first_ready_s: float | None = None
    """When the first pod was ready; null if none was."""
    pods_per_s: float | None = None
    """Pods that became ready, per second from the first object applied to the last pod ready."""
    run: str = ""
    """The path of the cluster's saved run."""
