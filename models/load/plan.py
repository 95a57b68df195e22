"""Works out from the manifests which workloads the entries of ``load`` reach."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from kchaos.models.api.ids import object_id
from kchaos.models.api.pods import name, namespace
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import SCALED
from kchaos.models.apiserver.store import key_of
from kchaos.models.autoscaling.autoscalers import autoscaler, autoscalers, metric_names, metrics_of
from kchaos.models.autoscaling.vertical_autoscalers import resized_by
from kchaos.models.cluster.webhook_backends import backed
from kchaos.models.entrance.routing import routed_services
from kchaos.models.load.stated import Load, host_and_path, is_host, merged

MOST_GROWN = 200
"""A higher maximum usually means "no limit"."""


class Target(NamedTuple):
    """A workload under load."""

    obj: Obj
    service: str
    """The Service that brings its requests."""
    stated: Load
    """What is stated about its pods: its own entry, over those of its hosts."""
    costs: dict[str, Load]
    """By entry: what is stated about those requests, over its own entry."""
    shares: dict[str, float]
    """By entry: the share of those requests that is meant for it."""
    autoscaled: bool
    resized: dict[str, list[str]]
    """By VerticalPodAutoscaler: the resources whose requests it sets."""

    @property
    def shared_queue(self) -> bool:
        """Return whether its pods take work from one queue, rather than being sent requests."""
        return not self.service if self.stated.shared_queue is None else self.stated.shared_queue


class Plan(NamedTuple):
    """The entries of ``load``, their targets by ``Kind/namespace/name``, and each Service's rate at the peak."""

    entries: Mapping[str, Load] = {}
    targets: Mapping[str, Target] = {}
    rates: Mapping[str, float] = {}

    def reaches(self, key: str) -> bool:
        """Return whether an entry applies to any workload."""
        return any(key in one.shares for one in self.targets.values())


def loadable(inputs: Mapping[str, Any]) -> list[Obj]:
    """Return the workloads that can be put under load."""
    objects = (*inputs["objects"], *inputs["context"])
    return [one for one in objects if one["kind"] in (*SCALED, "DaemonSet", "Pod") and name(one)]


def plan_of(inputs: Mapping[str, Any]) -> Plan:
    """Return the plan for a scenario's inputs. Raises msgspec.ValidationError."""
    written = dict(sorted(inputs.get("load", {}).items()))
    if not written:
        return Plan()
    entries = {key: merged(entry) for key, entry in written.items()}
    objects, workloads = [*inputs["objects"], *inputs["context"]], loadable(inputs)
    behind = {
        key_of(service): [object_id(one) for one in workloads if backed(service, [one])]
        for service in sorted((one for one in objects if one["kind"] == "Service" and name(one)), key=_preference)
    }
    routed = {key: routed_services(inputs, *host_and_path(key)) for key in written if is_host(key)}
    rates: dict[str, float] = {}
    for key, services in routed.items():
        for service, share in services.items():
            rates[service] = rates.get(service, 0.0) + share * entries[key].peak
    targets, scalers = {}, autoscalers(objects)
    for obj in workloads:
        workload, own = object_id(obj), f"{namespace(obj)}/{name(obj)}"
        mine = [service for service, found in behind.items() if workload in found]
        shares = {key: sum(to.get(one, 0.0) / len(behind[one]) for one in mine) for key, to in routed.items()}
        shares = {key: share for key, share in shares.items() if share} | ({own: 1.0} if own in written else {})
        if not shares:
            continue
        if mine and "requests_per_s" in written.get(own, {}) and not entries[own].shared_queue:
            rates[mine[0]] = rates.get(mine[0], 0.0) + entries[own].peak
        targets[workload] = Target(
            obj,
            mine[0] if mine else "",
            merged(*(written[key] for key in shares)),
            {key: merged(written.get(own, {}), written[key]) for key in shares},
            shares,
            workload in scalers,
            resized_by(inputs, workload),
        )
    return Plan(entries, targets, rates)


def unstated_metrics(target: Target, hpas: Sequence[Obj]) -> list[str]:
    """Return the metrics that a workload's autoscalers would need kchaos.yaml to state. One resource is enough."""
    costs = target.costs.values()
    moves = {
        "cpu": any(one.cpu_per_request_s for one in costs),
        "memory": any(one.memory_per_request != "0" for one in costs),
    }
    names = [one for hpa in hpas for one in metric_names(hpa)]
    resources = [one["name"] for hpa in hpas for one in resource_metrics(hpa)]
    if not names and not any(moves.get(one) for one in resources):
        return list(dict.fromkeys(resources))
    return [one for one in dict.fromkeys(names) if one not in target.stated.metrics]


def resource_metrics(hpa: Obj) -> list[Obj]:
    """Return the sources of an autoscaler's metrics for CPU and memory."""
    return [one[key] for one in metrics_of(hpa) for key in ("resource", "containerResource") if one.get(key)]


def fully_grown(objects: Iterable[Obj], plan: Plan) -> list[Obj]:
    """Return the objects with the autoscalers under load at their maximum. Default nodes must have room for that."""
    out = []
    for obj in objects:
        one = autoscaler(obj) if obj["kind"] == "HorizontalPodAutoscaler" else None
        if one is not None and one.target in plan.targets:
            out.append({**obj, "spec": {**obj["spec"], "minReplicas": max(one.minimum, min(one.maximum, MOST_GROWN))}})
        else:
            out.append(obj)
    return out


def _preference(service: Obj) -> tuple[bool, bool, int]:
    """Rank the Services of one workload: external first, headless last, and ``web`` before ``web-metrics``."""
    return (
        get(service, "spec", "type") not in ("LoadBalancer", "NodePort"),
        get(service, "spec", "clusterIP") == "None",
        len(name(service)),
    )
