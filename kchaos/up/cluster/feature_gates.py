"""The feature gates of `kchaos up`. The API servers know all kinds; a gate decides whether clients see them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING

from kchaos.errors import InvalidScenario
from kchaos.models.api.request import Request
from kchaos.models.crd.apiservices import local_apiservices
from kchaos.models.openapi.builtin import GATE, gated_kinds

if TYPE_CHECKING:
    from kchaos.up.cluster.application import Application
    from kchaos.up.cluster.live import RealTimeCluster

_VALUES = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}


def parse_gates(texts: Sequence[str]) -> dict[str, bool]:
    """Read the values of --feature-gates, as kube-apiserver does. Raises InvalidScenario."""
    gates = {}
    for entry in filter(str.strip, ",".join(texts).split(",")):
        name, _, value = (part.strip() for part in entry.partition("="))
        if name != GATE:
            raise InvalidScenario(f"--feature-gates: unknown gate {name!r}", hint=f"the known gates are: {GATE}")
        if value.lower() not in _VALUES:
            raise InvalidScenario(f"--feature-gates: {name} needs true or false", hint=f"write {name}=true")
        gates[name] = _VALUES[value.lower()]
    return gates


async def set_gates(
    live: RealTimeCluster, asked: Mapping[str, bool], application: Application | None, warn: Callable[[str], None]
) -> None:
    """Switch on what was asked for, or what the files or the restored cluster need. Raises InvalidScenario."""
    store, kinds = live.control.store, gated_kinds()
    types = [(kind.api_version, kind.resource.kind) for kind in kinds]
    manifests = application.manifests if application is not None else ()
    users = [f"{one.file}:{one.line}" for one in manifests if (one.obj["apiVersion"], one.obj["kind"]) in types]
    users += ["the restored cluster" for kind in kinds if store.table(kind.table)]
    if users and asked.get(GATE) is False:
        raise InvalidScenario(f"{users[0]} needs the feature gate {GATE}", hint=f"leave out {GATE}=false")
    if users and GATE not in asked:
        warn(f"the feature gate {GATE} is switched on for {users[0]}; a real Kubernetes 1.34 has it off by default")
    (service,) = local_apiservices(kinds)
    name = service["metadata"]["name"]
    registered = store.get("apiservices", name) is not None
    if not users and not asked.get(GATE):
        live.backend.catalog.hide_gated()
        if registered:
            await live.backend.request(Request("delete", "apiservices", name=name))
    elif not registered:
        service = {**service, "spec": {**service["spec"], "versionPriority": 12}}
        await live.backend.request(Request("create", "apiservices", body=service))
