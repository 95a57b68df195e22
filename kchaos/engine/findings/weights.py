"""Guesses how much each workload matters to users, so that a finding about several is shown under the right one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from kchaos.engine.lint.service_names import hashed_addresses, named_services
from kchaos.engine.simulation.boot import Boot, System
from kchaos.models.api.ids import given_namespace
from kchaos.models.api.tree import Obj, get
from kchaos.models.manifests.pod_templates import pods_of

ENTRANCE = 1000
"""The weight of a Service that is reached from outside. Any other has 1, and 1 more for each workload that names it."""
MOST_ADDRESSES = 500
"""With more Services times namespaces, callers are not counted."""
ROUTES = ("Ingress", "HTTPRoute", "GRPCRoute")


def weights(system: System, booted: Boot) -> dict[str, int]:
    """Return the weight of each Service, and of each workload behind one."""
    services = booted.image.store.tables.get("services", {})
    callers = list(pods_of((one, None) for one in system.objects))
    spaces = dict.fromkeys(one.space for one in callers)
    named: Counter[str] = Counter()
    if len(callers) > 1 and len(spaces) * len(services) <= MOST_ADDRESSES:
        hashes = {space: hashed_addresses(space, services) for space in spaces}
        for pods in callers:
            named.update({one.service for one in named_services(pods, services, hashes[pods.space])})
    routed = {
        f"{given_namespace(one)}/{name}"
        for one in (*system.objects, *system.inputs.get("custom", ()))
        if one["kind"] in ROUTES
        for name in _backends(one)
    }
    out: dict[str, int] = {}
    for key, behind in booted.backing.items():
        exposed = key in routed or services[key]["spec"].get("type") in ("LoadBalancer", "NodePort")
        for one in (f"Service/{key}", *behind):
            out[one] = max(out.get(one, 0), ENTRANCE * exposed + 1 + named[key])
    return out


def _backends(route: Obj) -> Iterator[str]:
    yield get(route, "spec", "defaultBackend", "service", "name", default="")
    for rule in get(route, "spec", "rules", default=()):
        yield from (get(one, "backend", "service", "name") for one in get(rule, "http", "paths", default=()))
        yield from (get(one, "name") for one in get(rule, "backendRefs", default=()))
