"""What to change: decided from the objects and from what was seen, so that nobody is told to add what is there. The words are in remedies.py."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable
from typing import Any, NamedTuple

from kchaos.check.property import Context
from kchaos.models.anti_affinity import kept_away, takes_port
from kchaos.models.api.intstr import scaled
from kchaos.models.api.selectors import compile_selector
from kchaos.models.api.tree import Obj, get
from kchaos.models.autoscalers import autoscaler_of
from kchaos.models.controllers.daemonset_decide import node_fits
from kchaos.models.controllers.deployment_rolling import bounds
from kchaos.models.datastores import Store, pod_spec, store
from kchaos.models.faults.catalog import faults_with
from kchaos.models.node.assumptions import DEFAULTS, prestop_s
from kchaos.nemesis.fault import Trait
from kchaos.properties.advice_texts import API, SCHEDULER, cause_told, remedy, told
from kchaos.properties.common import workload_of

_PLURAL = {
    "Deployment": "deployments",
    "StatefulSet": "statefulsets",
    "DaemonSet": "daemonsets",
    "ReplicaSet": "replicasets",
    "ReplicationController": "replicationcontrollers",
    "Pod": "pods",
}

TWO_AT_ONCE = "two faults at once are more than is claimed"
SEVERAL_NODES = "a cut through the whole cluster takes several nodes at once, which is more than is claimed"
LEAVING_S = 5.0
"""So long a pod must serve on: until then its endpoint is taken out everywhere, also by a proxy that is slow."""
READY_TOO_EARLY = remedy("ready too early")
BORNE = ", unless its data or hardware is there; else say in kchaos.yaml how long it may be away (outage_s)"
ZONE, HOST = "topology.kubernetes.io/zone", "kubernetes.io/hostname"
_PREEMPTION = re.compile(
    r" (?:no new claims to deallocate, )?preemption: .*?(?:scheduling|incoming pod|is not helpful)\.| no new claims to deallocate\.?| not found$"
)
_EXTENDED = re.compile(r"Insufficient ([\w.-]+/[\w.-]+\w)")


_LOST = {
    "tainted": "too many pods",
    "spread too strictly": "spread over a lost zone",
    "no such node": "its nodes are down",
}
"""What the scheduler says while a node is away, and what that means then: the node's own taint, and rules that fit as long as it is there."""


class Spread(NamedTuple):
    """On how many nodes, in how many zones, the pods of a workload ran before anything was done; of 0 nothing is known."""

    nodes: int = 0
    zones: int = 0


UNKNOWN = Spread()


def spread(context: Context) -> dict[str, Spread]:
    """Return how the pods of each workload are spread, as of now."""
    places: dict[str, dict[str, str]] = {}
    for pod in context.view.table("pods").values():
        if name := pod["spec"].get("nodeName"):
            node = context.view.get("nodes", name) or {}
            places.setdefault(workload_of(context, pod), {})[name] = str(
                get(node, "metadata", "labels", ZONE, default="")
            )
    return {workload: Spread(len(found), len(dict.fromkeys(found.values()))) for workload, found in places.items()}


# -- what is written ---------------------------------------------------------------------------------------------------


def workload_object(context: Context, workload: str) -> Obj | None:
    """Return a workload's object as of now."""
    kind, _, key = workload.partition("/")
    return context.view.get(_PLURAL[kind], key) if kind in _PLURAL else None


def containers_of(obj: Obj | None) -> list[Obj]:
    """Return the containers of a workload's or Pod's spec."""
    spec = get(obj or {}, "spec", "template", "spec") or get(obj or {}, "spec", default={})
    return [one for one in get(spec, "containers", default=()) if isinstance(one, dict)]


def _eligible(daemon: Obj) -> int:
    return int(get(daemon, "status", "desiredNumberScheduled", default=0))


def lets_all_go(context: Context, obj: Obj) -> str:
    """Return what in a rollout's strategy lets all pods go at once; empty if nothing does, or if its volume asks for that."""
    spec = obj["spec"]
    if obj["kind"] == "DaemonSet" and get(spec, "updateStrategy", "type") != "OnDelete":
        value, want = get(spec, "updateStrategy", "rollingUpdate", "maxUnavailable", default=1), _eligible(obj)
        if scaled(value, want, True) >= want > 1:
            return remedy("all daemons at once", value=value, want=want)
    if obj["kind"] == "Deployment" and not one_node(context, obj) and not database(context, obj):
        value, want = (
            get(spec, "strategy", "rollingUpdate", "maxUnavailable", default="25%"),
            int(spec.get("replicas", 1)),
        )
        recreates = get(spec, "strategy", "type") == "Recreate"
        if not can_surge(context, obj):  # a pod must go before another comes
            return (
                remedy("all daemons at once", value=value, want=want)
                if not recreates and bounds(obj)[1] >= want > 1
                else ""
            )
        if recreates:
            return remedy("Recreate")
        if bounds(obj)[1] >= want > 0:
            setting = (
                f"maxUnavailable: {value}" if scaled(value, want, False) else "maxSurge: 0"
            )  # one of them must let a pod go or come
            return remedy(
                "all at once",
                setting=setting,
                whom=f"all {want} pods at once" if want > 1 else "its only pod before the new one is ready",
            )
    return ""


def _allowed(context: Context, obj: Obj) -> list[Obj]:
    """Return the nodes that the pods of a workload may run on, as far as they say themselves."""
    spec = pod_spec(obj)
    nodes = context.view.table("nodes").values()
    return [
        one for one in nodes if spec.get("nodeName") in (None, "", one["metadata"]["name"]) and node_fits(spec, one)
    ]


def all_drained(context: Context, workload: str) -> bool:
    """Tell whether each node that a workload's pods may run on is cordoned, as of now."""
    allowed = _allowed(context, workload_object(context, workload) or {})
    return bool(allowed) and all(one["spec"].get("unschedulable") for one in allowed)


def can_surge(context: Context, obj: Obj) -> bool:
    """Tell whether there is a node for one pod more: a hostPort lets one pod a node in, and so does anti-affinity of pods to each other."""
    spec, labels = pod_spec(obj), get(obj, "spec", "template", "metadata", "labels", default={})
    alone = takes_port(spec) or any(test(labels) for test in kept_away(spec))
    return not alone or not (found := _allowed(context, obj)) or len(found) > int(obj["spec"].get("replicas", 1))


def only_place(context: Context, obj: Obj, names: set[str]) -> str:
    """Return ``one node`` if a workload's pods may run on no other, ``one zone`` if that is lost and they may run in no other; else nothing."""
    nodes, allowed = context.view.table("nodes"), _allowed(context, obj)
    if len(allowed) == 1 < len(nodes):
        return "one node"
    zones, theirs = (len({get(one, "metadata", "labels", ZONE) for one in some}) for some in (nodes.values(), allowed))
    return "one zone" if "zone-power-loss" in names and theirs == 1 < zones else ""


def one_node(context: Context, obj: Obj) -> str:
    """Return the claim that all pods of a Deployment share and that one node only can use; empty if there is none."""
    if obj["kind"] == "StatefulSet":
        return ""
    volumes = get(obj, "spec", "template", "spec", "volumes") or get(obj, "spec", "volumes", default=())
    for volume in volumes:
        name = get(volume, "persistentVolumeClaim", "claimName")
        claim = (
            context.view.get("persistentvolumeclaims", f"{obj['metadata'].get('namespace', '')}/{name}")
            if name
            else None
        )
        if claim is not None and not any(mode.endswith("Many") for mode in claim["spec"].get("accessModes") or ()):
            return str(name)
    return ""


def database(context: Context, obj: Obj) -> str:
    """Return the program of which two pods would be two databases; empty if nothing says so."""
    found = kept_by(context, obj)
    return found.program.name if found is not None and found.single else ""


def kept_by(context: Context, obj: Obj) -> Store | None:
    """Return what a workload keeps, None if nothing is known of it."""
    space = f"{obj['metadata'].get('namespace', '')}/"
    maps = context.view.table("configmaps")
    return store(
        obj, {key.removeprefix(space): one.get("data") or {} for key, one in maps.items() if key.startswith(space)}
    )


def two_or_more(context: Context, workload: str) -> str:
    """Return how to have two pods: an autoscaler takes back what is written as replicas."""
    scaler = autoscaler_of(context.view.table("horizontalpodautoscalers").values(), workload)
    return (
        "run two or more replicas"
        if scaler is None
        else f"write {scaler.at_least(2)}{' and a higher maximum' if scaler.maximum < 2 else ''}"
    )


def more_pods(context: Context, workload: str) -> str:
    """Return how to have more pods than there are."""
    scaler = autoscaler_of(context.view.table("horizontalpodautoscalers").values(), workload)
    return "run more replicas" if scaler is None else f"raise {scaler.field} in {scaler}"


def _budgets(context: Context, space: str, labels: Obj) -> list[Obj]:
    """Return the budgets that select a pod."""
    found = context.view.table("poddisruptionbudgets").values()
    return [
        one
        for one in found
        if one["metadata"].get("namespace", "") == space and compile_selector(one["spec"].get("selector") or {})(labels)
    ]


# -- messages of Kubernetes --------------------------------------------------------------------------------------------


def placement(message: str) -> str:
    """Return the scheduler's message without what it says of preemption and of claims for devices: that helps nobody here."""
    return _PREEMPTION.sub("", message)


def of_placement(message: str, lost: bool = False) -> str:
    """Return what to change for a pod that finds no node, from the scheduler's message. ``lost``: a node is away, and tainted for that."""
    if found := _EXTENDED.search(message):
        return remedy("no device", device=found[1])
    cause = cause_told(SCHEDULER, message)
    return remedy(_LOST.get(cause, cause) if lost else cause) if cause else ""


def of_refusal(cause: str) -> str:
    """Return what to change for pods that can't be made, from what was told of it."""
    return told(API, cause)


def of_rollout(cause: str, obj: Obj) -> str:
    """Return what to change for a rollout that never ends, from what was told of it."""
    if "exceeded quota" in cause and "replicasets" in cause:
        return remedy("a set over quota")
    if "exceeded quota" in cause:
        return remedy("a surge over quota")
    if "Multi-Attach" in cause:
        return remedy("a disk for one node")
    if advice := of_placement(cause):
        return remedy("no room for a surge", advice=advice) if obj["kind"] == "Deployment" else advice
    return of_refusal(cause)


# -- nobody answers ----------------------------------------------------------------------------------------------------


def _of_nodes(names: set[str], before: Spread) -> str:
    """Return how to spread pods that one lost node or zone took together; empty if they were apart: then it is something else."""
    if "zone-power-loss" in names:
        return remedy("all in one zone") if before.zones < 2 else ""
    return remedy("all on one node") if before.nodes < 2 else ""


def of_outage(context: Context, workload: str, faults: Iterable[dict[str, Any]], before: Spread = UNKNOWN) -> str:
    """Return what to change for a workload of two or more of which none served. ``before``: how its pods were spread."""
    names = {one["name"] for one in faults}
    obj = workload_object(context, workload)
    if obj is not None and names & faults_with(Trait.ROLLS):
        if why := lets_all_go(context, obj):
            return why
        return "" if all("readinessProbe" in one for one in containers_of(obj)) else READY_TOO_EARLY
    if obj is not None and names & faults_with(Trait.TAKES_NODE) and (claim := one_node(context, obj)):
        return remedy("one disk for all", claim=claim)
    if obj is not None and names & faults_with(Trait.TAKES_NODE) and (place := only_place(context, obj, names)):
        return remedy("kept in one place", place=place, more=BORNE)
    return _of_nodes(names, before) if names & faults_with(Trait.TAKES_NODE) else ""


def of_quorum(context: Context, workload: str, faults: list[dict[str, Any]], before: Spread = UNKNOWN) -> str:
    """Return what to change for a workload of which fewer than a quorum served."""
    names = {one["name"] for one in faults}
    if names & faults_with(Trait.SPLITS_CLUSTER):
        return SEVERAL_NODES
    if len(faults) > 1 and names != {"drain"}:
        return TWO_AT_ONCE
    if len(faults) > 1:
        return _of_drains(context, workload)
    obj = workload_object(context, workload) or {}
    if names & faults_with(Trait.TAKES_NODE) and (place := only_place(context, obj, names)):
        return remedy("kept in one place", place=place, more=BORNE)
    if "zone-power-loss" in names:
        return remedy("members in few zones") if before.zones < 3 else ""
    want = int(get(obj, "spec", "replicas", default=1))
    return remedy("members on few nodes") if names & faults_with(Trait.TAKES_NODE) and before.nodes < want else ""


def _of_drains(context: Context, workload: str) -> str:
    """Return what keeps two drains from taking two pods at once."""
    obj = workload_object(context, workload) or {}
    labels = get(obj, "spec", "template", "metadata", "labels", default={})
    found = _budgets(context, workload.split("/")[1], labels)
    if not found:
        return remedy("no budget")
    status = found[0].get("status") or {}
    if int(status.get("expectedPods", 0)) - int(status.get("desiredHealthy", 0)) > 1:
        return remedy("a budget that allows too much", name=found[0]["metadata"]["name"])
    return (
        "" if all("readinessProbe" in one for one in containers_of(obj)) else READY_TOO_EARLY
    )  # it counts pods that do not serve yet


def of_two(context: Context, workload: str, faults: list[dict[str, Any]], want: int) -> str:
    """Return what to change where only two faults at once take all of ``want`` pods."""
    if any(one["name"] in faults_with(Trait.SPLITS_CLUSTER) for one in faults):
        return SEVERAL_NODES
    if want >= 2 and all(one["name"] == "drain" for one in faults):
        return "; ".join(one for one in (TWO_AT_ONCE, _of_drains(context, workload)) if one)
    return TWO_AT_ONCE


def of_no_recovery(workload: str) -> str:
    """Return what to change for a workload that does not come back."""
    return remedy("a bare pod", more="") if workload.startswith("Pod/") else ""


# -- requests are lost -------------------------------------------------------------------------------------------------


def of_lost_requests(context: Context, workloads: Iterable[str], service: str = "") -> str:
    """Return what to change for a Service (``namespace/name``) that loses requests in a planned operation."""
    wants: dict[str, None] = {}
    for workload in workloads:
        obj = workload_object(context, workload)
        if obj is None:
            continue
        if why := lets_all_go(context, obj):
            return why
        containers = containers_of(obj)
        waits = {one["name"]: prestop_s(one, DEFAULTS) for one in containers}
        first = [one for one in containers if not waits[one["name"]]]
        if len(first) == len(containers) or (not first and min(waits.values()) < LEAVING_S):
            wants["a preStop hook `sleep: {seconds: 5}`"] = None
        elif first:
            longest = max(waits, key=lambda name: waits[name])
            asked = _asked(context, service, first)
            whom = (
                f"container {asked[0]['name']}, which the Service leads to,"
                if asked
                else f"container {first[0]['name']}"
            )
            return remedy(
                "one container ends first", whom=whom, other=longest, seconds=math.ceil(max(LEAVING_S, waits[longest]))
            )
        if not any("readinessProbe" in one for one in containers):
            wants["a readinessProbe"] = None
    return remedy("ends at SIGTERM", what=" and ".join(wants)) if wants else ""


def only_others_end(context: Context, workloads: Iterable[str], service: str) -> bool:
    """Tell whether what a Service (``namespace/name``) leads to serves on while its pods go, and only containers beside it end at once.

    A simulated pod answers while all its containers do. Nobody asks a log shipper: what it loses is no loss.
    """
    found = [containers_of(workload_object(context, workload)) for workload in workloads]
    asked = [_asked(context, service, containers) for containers in found]
    return (
        bool(asked)
        and all(some and all(prestop_s(one, DEFAULTS) and "readinessProbe" in one for one in some) for some in asked)
        and any(not prestop_s(one, DEFAULTS) for containers in found for one in containers)
    )


def _asked(context: Context, service: str, containers: Iterable[Obj]) -> list[Obj]:
    """Return those of some containers that declare a port which a Service leads to."""
    found = context.view.get("services", service) or {}
    ports = [one.get("targetPort") or one.get("port") for one in get(found, "spec", "ports", default=())]
    return [
        one
        for one in containers
        if any(port.get("name") in ports or port.get("containerPort") in ports for port in one.get("ports") or ())
    ]


# -- a drain never ends ------------------------------------------------------------------------------------------------


def _ready_before(context: Context, budget: Obj) -> int:
    """Return how many pods of the workloads under a budget are ready without any fault."""
    fits, space = compile_selector(budget["spec"].get("selector") or {}), budget["metadata"].get("namespace", "")
    pods = [pod for pod in context.view.table("pods").values() if pod["metadata"].get("namespace", "") == space]
    behind = dict.fromkeys(workload_of(context, pod) for pod in pods if fits(pod["metadata"].get("labels") or {}))
    before: dict[str, int] = context.facts.get("ready_before", {})
    return sum(before.get(one, 0) for one in behind)


def of_drain(context: Context, pod: Obj | None) -> str:
    """Return what to change for a drain that a budget blocks."""
    if pod is None:
        return ""
    budgets = _budgets(context, pod["metadata"].get("namespace", ""), pod["metadata"].get("labels") or {})
    if len(budgets) > 1:
        return remedy("two budgets", names=" and ".join(one["metadata"]["name"] for one in budgets))
    return _of_budget(context, budgets[0], workload_of(context, pod)) if budgets else ""


def _of_budget(context: Context, budget: Obj, workload: str) -> str:
    name, spec, status = budget["metadata"]["name"], budget["spec"], budget.get("status") or {}
    want, expected = int(status.get("desiredHealthy", 0)), int(status.get("expectedPods", 0))
    ready = _ready_before(context, budget)
    if expected > ready and want < expected:
        return remedy("a budget of broken pods", name=name, expected=expected, broken=expected - ready)
    if want >= expected:
        key = "minAvailable" if "minAvailable" in spec else "maxUnavailable"
        value, obj = spec.get(key), workload_object(context, workload)
        alone = expected == 1 and not (obj and database(context, obj))
        more = f", and {two_or_more(context, workload)}" if alone else ""
        if isinstance(value, int) and value > expected and key == "minAvailable":
            return remedy(
                "a budget that asks for more than there is", name=name, value=value, expected=expected, more=more
            )
        whom = f"{expected} pods" if expected > 1 else "its only pod"
        return remedy("a budget that lets none go", name=name, key=key, value=value, whom=whom, more=more)
    if place := only_place(context, workload_object(context, workload) or {}, set()):
        return remedy("kept in one place", place=place, more=f": pods that budget {name} keeps have nowhere to go")
    return remedy(
        "as many away as the budget allows",
        name=name,
        lost=math.ceil(expected - want),
        expected=expected,
        more=more_pods(context, workload),
    )
