"""Which pods share no node: those that take a port of it, and those that required anti-affinity keeps away from it. Pure."""

from __future__ import annotations

from kchaos.models.api.selectors import Predicate, compile_selector
from kchaos.models.api.tree import Obj, get
from kchaos.models.controllers.volumes_decide import HOSTNAME


def takes_port(spec: Obj) -> bool:
    """Tell whether a pod takes a port of its node: a hostPort, or with hostNetwork any that it declares."""
    host = spec.get("hostNetwork")
    return any(host or port.get("hostPort") for one in spec.get("containers") or () for port in one.get("ports") or ())


def kept_away(spec: Obj) -> list[Predicate]:
    """Return which labels pods have that share no node with these; none if the API server refuses the selectors."""
    terms = get(spec, "affinity", "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution", default=())
    try:
        return [compile_selector(term.get("labelSelector")) for term in terms if term.get("topologyKey") == HOSTNAME]
    except (KeyError, ValueError):
        return []
