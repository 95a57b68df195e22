"""Pure checks for pods that cannot share a node, because of host ports or required anti-affinity."""

from __future__ import annotations

from kchaos.models.api.selectors import Predicate, compile_selector
from kchaos.models.api.tree import Obj, get
from kchaos.models.controllers.volumes_decide import HOSTNAME


def uses_host_port(spec: Obj) -> bool:
    """Return whether a pod uses a port of its node: a hostPort, or any declared port with hostNetwork."""
    host = spec.get("hostNetwork")
    return any(host or port.get("hostPort") for one in spec.get("containers") or () for port in one.get("ports") or ())


def anti_affinity_selectors(spec: Obj) -> list[Predicate]:
    """Return label predicates for the pods that may not share a node with this one; empty if a selector is invalid."""
    terms = get(spec, "affinity", "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution", default=())
    try:
        return [compile_selector(term.get("labelSelector")) for term in terms if term.get("topologyKey") == HOSTNAME]
    except (KeyError, ValueError):
        return []
