"""The Services that routes lead to, and those that the API server calls."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Any

from kchaos.models.api.ids import given_name, given_namespace, named
from kchaos.models.api.tree import get
from kchaos.models.manifests.loaded import Manifest
from kchaos.models.needs.graph import OUTSIDE, Edge, Evidence
from kchaos.models.needs.services import Services
from kchaos.models.programs.catalogue import NeededTo

_BACKENDS = ("spec.rules.*.backendRefs.*.name",)
_HOOKS = ("webhooks.*.clientConfig.service.name",)
_DESTINATIONS = tuple(f"spec.{protocol}.*.route.*.destination.host" for protocol in ("http", "tcp", "tls"))
_HOSTS = (["host"], ["hostnames", "*"], ["hosts", "*"], ["virtualhost", "fqdn"], ["match"])
_PATHS = (["path"], ["matches", "*", "path", "value"], ["match", "*", "uri", "prefix"], ["conditions", "*", "prefix"])
_OF_THE_CLUSTER = ("Validating", "Mutating", "APIService", "CustomResourceDefinition")
FIELDS = {
    "Ingress": ("spec.defaultBackend.service.name", "spec.rules.*.http.paths.*.backend.service.name"),
    **dict.fromkeys(("HTTPRoute", "GRPCRoute", "TCPRoute", "TLSRoute", "UDPRoute"), _BACKENDS),
    "Route": ("spec.to.name", "spec.alternateBackends.*.name"),
    **dict.fromkeys(("IngressRoute", "IngressRouteTCP", "HTTPProxy"), ("spec.routes.*.services.*.name",)),
    "VirtualService": _DESTINATIONS,
    "ValidatingWebhookConfiguration": _HOOKS,
    "MutatingWebhookConfiguration": _HOOKS,
    "APIService": ("spec.service.name",),
    "CustomResourceDefinition": ("spec.conversion.webhook.clientConfig.service.name",),
}
"""The fields that name a Service, by kind. A ``namespace`` or ``kind`` beside one counts."""


def route_needs(manifests: Iterable[Manifest], services: Services, namespace: str) -> Iterator[Edge]:
    """Yield an edge for each backend. A VirtualService without a gateway only steers the calls of others.

    Custom resources that name no namespace are in ``namespace``.
    """
    for manifest in manifests:
        obj, kind = manifest.obj, manifest.obj["kind"]
        own = given_namespace(obj) or namespace
        source = manifest.id if kind.startswith(_OF_THE_CLUSTER) else f"{kind}/{own}/{given_name(obj)}"
        if kind == "VirtualService" and get(obj, "spec", "gateways") in (None, [], ["mesh"]):
            continue
        for field in FIELDS.get(kind, ()):
            for path, (*above, ref, name) in _find(field.split("."), "", (obj,)):
                if not isinstance(name, str) or ref.get("kind", "Service") != "Service":
                    continue
                host = f"{name}.{ref['namespace']}" if ref.get("namespace") else name
                ignored = any(get(one, "failurePolicy") == "Ignore" for one in above)
                to: NeededTo = "optional" if ignored else "answer"
                place = manifest.place(path)
                evidence = Evidence("a webhook" if "clientConfig" in path else "a backend", place.file, place.line)
                target = services.resolve(host, own)[0] or OUTSIDE + host
                address = "" if kind.startswith(_OF_THE_CLUSTER) else _address(above) or named(source)
                yield Edge(source, target, to, "proved", (evidence,), address=address, hosts=_hosts(above))


def _hosts(trail: list[Any]) -> tuple[str, ...]:
    """Return the hosts of a route, from what lies on the way to a backend."""
    names = (name for text in _texts(trail, _HOSTS) for name in re.findall(r"Host\(`([^`]+)`", text) or [text])
    return tuple(name for name in names if re.fullmatch(r"[\w*.-]*\w", name))


def _address(trail: list[Any]) -> str:
    """Return the first host and path of a route."""
    hosts, path = _hosts(trail), next(_texts(trail, _PATHS), "")
    return hosts[0] + path.partition("(")[0].rstrip("/*") if hosts else ""


def _texts(trail: list[Any], fields: Iterable[list[str]]) -> Iterator[str]:
    return (str(text) for one in trail for field in fields for _, (*_, text) in _find(field, "", (one,)) if text)


def _find(steps: list[str], path: str, trail: tuple[Any, ...]) -> Iterator[tuple[str, tuple[Any, ...]]]:
    """Yield each path that fits, with all that lies on it."""
    tree = trail[-1]
    if not steps:
        yield path.removeprefix("."), trail
    elif steps[0] == "*":
        for index, item in enumerate(tree if isinstance(tree, list) else ()):
            yield from _find(steps[1:], f"{path}[{index}]", (*trail, item))
    elif isinstance(tree, dict) and steps[0] in tree:
        yield from _find(steps[1:], f"{path}.{steps[0]}", (*trail, tree[steps[0]]))
