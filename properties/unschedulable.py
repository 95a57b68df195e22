"""Advice for a pod that has no node, which names the label, port or volume that the scheduler's message leaves out."""

from __future__ import annotations

import re

from kchaos.check.property import Context
from kchaos.hints import closest
from kchaos.models.api.ids import given_name, named
from kchaos.models.api.pods import ended, host_ports, namespace
from kchaos.models.api.tree import Obj, get
from kchaos.models.controllers.daemonset_decide import node_fits
from kchaos.properties.advice import HOST, own_taints, scheduling_advice
from kchaos.properties.advice_texts import remedy
from kchaos.properties.common import workload_of

_NO_CLAIM = re.compile(r'persistentvolumeclaim "([^"]+)" not found')


def placement_advice(context: Context, pod: Obj, message: str) -> str:
    """Return the advice for a pod and the scheduler's message about it."""
    allowed = [node for node in context.view.table("nodes").values() if node_fits(pod["spec"], node)]
    if not allowed:
        found = _unmet_selection(context, pod)
    elif missing := _NO_CLAIM.search(message):
        found = _meant_claim(context, namespace(pod), missing[1])
    elif "free ports" in message:
        found = _port_holder(context, pod)
    else:
        found = _volume_elsewhere(context, pod, allowed) or _taint(context, pod, allowed)
    outranked = re.search(r"higher priority use the capacity: (?!DaemonSet)", message)
    return found or scheduling_advice(message) + "; if it matters more, give it a higher priorityClassName" * bool(
        outranked
    )


def _values(selector: Obj | None) -> list[tuple[str, list[str]]]:
    """Return the labels that a node selector asks for, each with the values that will do."""
    terms = get(selector, "nodeSelectorTerms", default=())
    expressions = (one for term in terms for one in term.get("matchExpressions") or ())
    return [(one["key"], one["values"]) for one in expressions if one["operator"] == "In"]


def _unmet_selection(context: Context, pod: Obj) -> str:
    labels = [get(node, "metadata", "labels", default={}) for node in context.view.table("nodes").values()]
    asked = [(key, [value]) for key, value in get(pod, "spec", "nodeSelector", default={}).items()]
    asked += _values(get(pod, "spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution"))
    for key, values in asked:
        have = sorted({one[key] for one in labels if key in one})
        if not {*have} & {*values}:
            theirs = f"the nodes have {', '.join(have[:5])}" if have else "no node has that label"
            return remedy("a label that no node has", label=f"{key}={' or '.join(values)}", theirs=theirs)
    return ""


def _meant_claim(context: Context, space: str, name: str) -> str:
    """Return advice if a claim has nearly that name. One that differs in its digits is a sibling."""
    claims = (one for one in context.view.table("persistentvolumeclaims").values() if namespace(one) == space)
    others = [given_name(one) for one in claims if re.sub(r"\d", "", given_name(one)) != re.sub(r"\d", "", name)]
    meant = closest(name, others, cutoff=0.8)
    return meant and f"did you mean claimName: {meant}? Else {remedy('missing PVC')}"


def _volume_elsewhere(context: Context, pod: Obj, allowed: list[Obj]) -> str:
    names = {get(node, "metadata", "labels", HOST) for node in allowed}
    for volume in get(pod, "spec", "volumes", default=()):
        claim = get(volume, "persistentVolumeClaim", "claimName")
        bound = get(context.view.get("persistentvolumeclaims", f"{namespace(pod)}/{claim}"), "spec", "volumeName")
        required = get(context.view.get("persistentvolumes", bound or ""), "spec", "nodeAffinity", "required")
        for key, values in _values(required):
            if key == HOST and names.isdisjoint(values):
                return remedy("a volume on a node that it may not use", claim=claim, node=" or ".join(values))
    return ""


def _taint(context: Context, pod: Obj, allowed: list[Obj]) -> str:
    """Return advice if each node that a pod selects has a lasting taint against it."""
    against = [own_taints(node, pod["spec"]) for node in allowed]
    if not all(against) or len(allowed) == len(context.view.table("nodes")):
        return ""
    return remedy("its nodes are tainted", taint=f"{against[0][0]['key']}:{against[0][0]['effect']}")


def _port_holder(context: Context, pod: Obj) -> str:
    wanted = {(protocol, port) for _, protocol, port in host_ports(pod["spec"])}
    for other in context.view.table("pods").values():
        holder = workload_of(context, other)
        taken = [port for _, protocol, port in host_ports(other["spec"]) if (protocol, port) in wanted]
        if taken and holder.startswith("DaemonSet/") and holder != workload_of(context, pod) and not ended(other):
            return remedy("a daemon has its port", holder=named(holder), port=min(taken))
    return ""
