"""Report waits and probes that can't succeed, and liveness probes that ask another Service."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from kchaos.engine.inputs.settings.read import Settings
from kchaos.hints import closest
from kchaos.models.api.ids import named, object_id
from kchaos.models.api.tree import get
from kchaos.models.manifests.loaded import Manifest
from kchaos.models.manifests.notes import Note
from kchaos.models.manifests.pod_templates import Pods, pods_of

if TYPE_CHECKING:
    from kchaos.models.needs.graph import Edge
    from kchaos.models.needs.services import Services

UNMET, LIVENESS = "KC338", "KC339"
_NEVER = {"start": "never starts", "ready": "is never ready", "alive": "is restarted again and again"}


def need_notes(own: Sequence[Manifest], context: Sequence[Manifest], settings: Settings) -> Iterator[Note]:
    """Yield the notes on what the files prove and kchaos.yaml states. No guess makes an error."""
    workloads = {object_id(pods.owner): pods for pods in pods_of((one.obj, one) for one in own)}
    if not settings.needs and not any(map(_may_wait, workloads.values())):
        return
    from kchaos.engine.inputs.needs import Needs  # most applications need not import it
    from kchaos.models.needs.graph import rings

    needs = Needs([*own, *context], settings)
    services = needs.services
    for at, text, hint in needs.mistakes:
        yield Note("KC315", "warning", at.file, at.line or 0, text, hint, f"needs/{text}")
    if settings.needs:
        text = "`needs` is checked for rings, but the outage of a Service does not yet reach those that need it"
        yield Note("KC312", "info", settings.at("needs").file, 0, text, "`kchaos graph` shows whom it would reach")
    waits = [edge for edge in needs.waits() if edge.to in _NEVER]
    edges = [edge for edge in waits if edge.basis != "inferred"]
    for edge in (one for one in waits if one.source in workloads):
        yield from _unreachable(edge, services)
        if edge.to == "alive" and edge.basis != "inferred":
            yield _liveness(edge, workloads[edge.source])
    # Such a Service leads to a pod as soon as it has an address.
    early = {ident for ident, one in services.objects.items() if get(one, "spec", "publishNotReadyAddresses")}
    for ring in rings((one for one in edges if one.to != "alive" and one.target not in early), services.behind):
        if any(edge.source in workloads for edge in ring):
            yield _ring(ring)


def _may_wait(pods: Pods) -> bool:
    return bool(pods.spec.get("initContainers")) or any(
        any(get(one, f"{kind}Probe", "exec") for kind in ("startup", "readiness", "liveness"))
        or any(word in f"{one.get('command')} {one.get('args')}" for word in ("until", "while", "wait"))
        for _, one in pods.containers()
    )


def _note(rule: str, level: str, edge: Edge, text: str, hint: str) -> Note:
    return Note(rule, level, edge.evidence[0].file, edge.evidence[0].line, text, hint, edge.source)


def _target(edge: Edge) -> str:
    return edge.target.split("/", 2)[2] if edge.outside else named(edge.target)


def _asks(edge: Edge) -> str:
    if edge.basis == "stated":
        return f"kchaos.yaml says that {named(edge.source)} waits for {_target(edge)}"
    return f"{edge.evidence[0].what} asks {_target(edge)}"


def _unreachable(edge: Edge, services: Services) -> Iterator[Note]:
    """Report a port that a Service lacks, and a host that seems meant for a Service of the files."""
    space, outcome = edge.source.split("/")[1], f"{named(edge.source)} {_NEVER[edge.to]}"
    if not edge.outside:
        ports = services.ports(edge.target)
        forwards = not services.headless(edge.target) and get(services.objects[edge.target], "spec", "selector")
        if edge.basis == "proved" and edge.port and forwards and edge.port not in ports:
            hint = f"write a port of the Service: {', '.join(map(str, ports))}"
            yield _note(UNMET, "error", edge, f"{outcome}: {_asks(edge)} on port {edge.port}, which it lacks", hint)
        return
    name, *rest = _target(edge).split(".")
    if (
        edge.basis != "stated"
        and rest[1:2] == ["svc"] * bool(rest)
        and (meant := _meant(name, space, services.objects))
    ):
        text = f"{_asks(edge)}, which is no Service of these files, though {meant} is: it may wait for ever"
        yield _note(UNMET, "warning", edge, text, f"did you mean {meant}?")


def _meant(name: str, space: str, services: Mapping[str, object]) -> str:
    """Return the host of a Service with that name in another namespace, or with a similar one in this."""
    keys = [ident.split("/")[1:] for ident in services]
    elsewhere = (f"{name}.{home}" for home, one in keys if one == name)
    return next(elsewhere, "") or closest(name, [one for home, one in keys if home == space], cutoff=0.85)


def _liveness(edge: Edge, pods: Pods) -> Note:
    probes = [one["livenessProbe"] for _, one in pods.containers() if get(one, "livenessProbe", "exec")]
    seconds = {probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3) for probe in probes}
    away = f"for {min(seconds)} s" if len(seconds) == 1 else "for a while"
    asks = _asks(edge).replace(" waits for ", " stays alive only with ")
    text = f"{asks}: when that is away {away}, all pods of {named(edge.source)} are restarted, and back off"
    return _note(LIVENESS, "warning", edge, text, "let the livenessProbe check only its own process")


def _ring(ring: Sequence[Edge]) -> Note:
    first = ring[0]
    if len(ring) == 1:
        text = f"{_asks(first)}, which leads only to ready pods of {named(first.source)}: the first is never ready"
        hint = (
            "ask localhost instead" if first.to == "ready" or "Probe" in first.evidence[0].what else "remove the wait"
        )
    else:
        steps = "; ".join(f"{named(edge.source)} waits for {named(edge.target)}" for edge in ring)
        text = f"once all their pods are gone, as at the first install, none becomes ready: {steps}"
        hint = "remove one of these waits, and let that program try again by itself"
    return _note(UNMET, "error", first, text, hint)
