"""Follows the stated requests through the way in and the Services, to the pods that get them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from kchaos.models.api.pods import ready, terminating
from kchaos.models.api.tree import Obj
from kchaos.models.cluster.simulated import Cluster
from kchaos.models.entrance.addon import Entrance
from kchaos.models.load.plan import Plan, Target
from kchaos.models.load.pool import Size
from kchaos.models.load.stated import host_and_path, is_host


class Member(NamedTuple):
    """A pod of a workload under load."""

    obj: Obj
    node: str
    size: Size
    serving: bool

    @property
    def listed(self) -> bool:
        """Return whether Kubernetes takes it to be fit for requests."""
        return ready(self.obj) and not terminating(self.obj)


Members = Mapping[str, Member]


@dataclass(slots=True)
class Arrivals:
    """The requests per second that reach each serving pod of a workload, and those that reach none."""

    pods: dict[str, float] = field(default_factory=dict)
    lost: float = 0.0

    def add(self, rate: float, shares: Mapping[str, float], lost: float = 0.0) -> None:
        """Add the shares of a rate."""
        for pod, share in shares.items():
            self.pods[pod] = self.pods.get(pod, 0.0) + rate * share
        self.lost += rate * lost


def arrivals(
    cluster: Cluster, plan: Plan, rates: Mapping[str, float], members: Mapping[str, Members], routed: bool
) -> dict[str, Arrivals]:
    """Return the arrivals by workload. Unless ``routed``, they are spread evenly: the rules may not exist yet."""
    entrance = cluster.addon(Entrance)
    out = {workload: Arrivals() for workload in plan.targets}
    for key, rate in rates.items():
        targets = {workload: one for workload, one in plan.targets.items() if key in one.shares}
        flow = entrance.flow(*host_and_path(key)) if entrance is not None and targets and is_host(key) else None
        if flow is not None:
            for workload in plan.targets:  # a controller with an entry of its own bears what passes through it
                out[workload].add(rate, _among(flow.through, members[workload]))
        if flow is None or not routed:
            for workload, target in targets.items():
                shares = _to_workload(cluster, target, members[workload], routed)
                out[workload].add(rate * target.shares[key], shares, max(0.0, 1 - sum(shares.values())))
            continue
        reached = {workload: _among(flow.pods, members[workload]) for workload in targets}
        short = {workload: one.shares[key] - sum(reached[workload].values()) for workload, one in targets.items()}
        # Workloads behind one Service stand in for each other, so only their joint shortfall is lost.
        lost = max(0.0, sum(short.values())) / (sum(one for one in short.values() if one > 0) or 1.0)
        for workload in targets:
            out[workload].add(rate, reached[workload], lost * max(0.0, short[workload]))
    return out


def _among(shares: Mapping[str, float], members: Members) -> dict[str, float]:
    return {pod: share for pod, share in shares.items() if share and pod in members and members[pod].serving}


def _to_workload(cluster: Cluster, target: Target, members: Members, routed: bool) -> dict[str, float]:
    """Return the share of a workload's requests that reaches each of its pods."""
    reached = None
    if routed and target.service and not target.shared_queue:
        entrance = cluster.addon(Entrance)
        flow = entrance.service_flow(target.service) if entrance is not None else None
        reached = flow.pods if flow is not None else cluster.traffic.reached.get(target.service)
    if reached is None:
        asked = [pod for pod, one in members.items() if (one.serving if target.shared_queue else one.listed)]
        return _among({pod: 1 / len(asked) for pod in asked}, members)
    own = _among(reached, members)  # its Service may select other workloads too
    scale = sum(reached.values()) / (sum(own.values()) or 1.0)
    return {pod: share * scale for pod, share in own.items()}
