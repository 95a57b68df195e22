"""What is said of classes and volumes: in one remark which the cluster is taken to have; and which it has not, by what files and topology show."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from kchaos.engine.environment.assumed_objects import ASSUMED
from kchaos.engine.environment.static_volumes import Given, Want, wants, why_unbound
from kchaos.engine.environment.volume_claims import claims_in, pod_spec, shows, wanted_class
from kchaos.engine.simulation.boot import Boot
from kchaos.hints import closest
from kchaos.models.api.pods import name, notes_of, uid
from kchaos.models.api.tree import Obj, drop, get
from kchaos.models.controllers.volumes_decide import BIND_COMPLETED, BOUND_BY_CONTROLLER, claim_key, claims_of
from kchaos.models.manifests.load import Manifest
from kchaos.models.manifests.notes import Note
from kchaos.models.storageclasses import OWN, sort_given

PLURALS = {
    "StorageClass": "storageclasses",
    "PriorityClass": "priorityclasses",
    "RuntimeClass": "runtimeclasses",
    "IngressClass": "ingressclasses",
}
Tables = Mapping[str, Mapping[str, Obj]]
"""What the cluster stores: plural -> key -> object."""
HOW = "--topology with the output of `kubectl get nodes,sc,pc,pv -o yaml` says otherwise"


class Wanted(NamedTuple):
    """A class that an object names: which kind of class, its name, who names it and where."""

    kind: str
    name: str
    by: Manifest
    path: str


def classes(manifests: Iterable[Manifest], booted: Boot) -> Iterator[Note]:
    """Say once which classes and volumes are taken to exist, and of each claim that gets no volume why."""
    manifests = list(manifests)
    tables = booted.image.store.tables
    storage = tables.get("storageclasses", {})
    own = {(one.obj["kind"], one.obj["metadata"].get("name")) for one in manifests}
    asked = [one for one in _wanted(manifests) if (one.kind, one.name) not in own]
    taken: dict[str, Wanted] = {}
    for one in asked:
        if text := _taken(one, tables):
            taken.setdefault(text, one)
    wanted = list(wants(_everything(manifests, tables)))
    taken |= dict(_made_by_hand(wanted, manifests, tables))
    if taken:
        first = next(iter(taken.values()))
        text = f"taken to be in your cluster: {', '.join(taken)}; {HOW}"
        yield Note("KC314", "info", first.by.file, first.by.at(first.path), text, "", first.by.id)
    if shows(storage.values(), "StorageClass"):
        volumes = {
            get(one.obj, "spec", "storageClassName") for one in manifests if one.obj["kind"] == "PersistentVolume"
        }
        yield from _missing(
            [one for one in asked if one.kind == "StorageClass" and one.name not in volumes], list(storage)
        )
    yield from _unbound(wanted, manifests, tables)


def _wanted(manifests: Iterable[Manifest]) -> Iterator[Wanted]:
    for one in manifests:
        for path, claim in claims_in(one.obj):
            if (name := wanted_class(claim)) and not get(claim, "spec", "volumeName"):
                yield Wanted("StorageClass", name, one, f"{path}spec.storageClassName")
        path, spec = pod_spec(one.obj)
        fields = [("PriorityClass", f"{path}.priorityClassName", spec.get("priorityClassName"))]
        fields += [("RuntimeClass", f"{path}.runtimeClassName", spec.get("runtimeClassName"))]
        if one.obj["kind"] == "Ingress":
            fields += [("IngressClass", "spec.ingressClassName", get(one.obj, "spec", "ingressClassName"))]
        yield from (
            Wanted(kind, value, one, where) for kind, where, value in fields if isinstance(value, str) and value
        )


def _taken(one: Wanted, tables: Tables) -> str:
    """Return as what a class is taken that nobody gives; empty if it is given, or missing."""
    found = tables.get(PLURALS[one.kind], {}).get(one.name)
    if one.kind == "StorageClass":
        return (
            f"StorageClass {one.name} ({sort_given(found).value})"
            if found and str(found["provisioner"]).endswith(f".{OWN}")
            else ""
        )
    if one.kind == "PriorityClass":
        return (
            f"PriorityClass {one.name} (no higher than other pods)"
            if found and found.get("description") == ASSUMED
            else ""
        )
    return "" if found else f"{one.kind} {one.name}"


def _missing(asked: Sequence[Wanted], there: Sequence[str]) -> Iterator[Note]:
    for one in asked:
        if one.name in there:
            continue
        near = closest(one.name, there, cutoff=0.6)
        who = f"{one.by.obj['kind']} {one.by.obj['metadata'].get('name', '')}"
        text = f"{who} asks for StorageClass {one.name}, which is not in the topology: its claim stays Pending, and so do its pods"
        hint = f"did you mean {near}?" if near else f"write one of the cluster's classes: {', '.join(there[:8])}"
        yield Note("KC314", "error", one.by.file, one.by.at(one.path), text, hint, one.by.id)


# -- volumes made by hand ------------------------------------------------------------------------------------------------


def _everything(manifests: Sequence[Manifest], tables: Tables) -> list[Obj]:
    """Return the objects of the files, and what else the cluster has of classes and volumes, but for volumes that were assumed or provisioned."""
    own = {(one.obj["kind"], one.obj["metadata"].get("name")) for one in manifests}
    provisioned = {f"pvc-{uid(claim)}" for claim in tables.get("persistentvolumeclaims", {}).values()}
    out = [one.obj for one in manifests]
    out += [one for one in tables.get("storageclasses", {}).values() if ("StorageClass", name(one)) not in own]
    for one in tables.get("persistentvolumes", {}).values():
        if ("PersistentVolume", name(one)) not in own and name(one) not in provisioned and not _is_assumed(one):
            out.append(drop(one, "spec", "claimRef") if BOUND_BY_CONTROLLER in notes_of(one) else one)
    return out


def _is_assumed(volume: Obj) -> bool:
    return str(get(volume, "spec", "csi", "driver", default="")).endswith(f".{OWN}")


def _made_by_hand(
    wanted: Sequence[Want], manifests: Sequence[Manifest], tables: Tables
) -> Iterator[tuple[str, Wanted]]:
    """Yield as what the volumes of claims are taken that nobody gives, and who asks for them."""
    assumed = {claim_key(one) for one in tables.get("persistentvolumes", {}).values() if _is_assumed(one)}
    owners = {id(one.obj): one for one in manifests}
    for want in wanted:
        by = owners.get(id(want.owner))
        if by is not None and any(f"{want.space}/{one}" in assumed for one in want.names):
            text = f"PersistentVolume {want.volume}" if want.volume else f"a PersistentVolume for {want.words}"
            yield f"{text} ({want.sort.value})", Wanted("PersistentVolume", want.volume, by, f"{want.path}spec")


def _unbound(wanted: Sequence[Want], manifests: Sequence[Manifest], tables: Tables) -> Iterator[Note]:
    """Say why claims that pods wait for have no volume."""
    claims, volumes = (
        tables.get("persistentvolumeclaims", {}),
        {name(one): one for one in tables.get("persistentvolumes", {}).values()},
    )
    used = {key for pod in tables.get("pods", {}).values() for key in claims_of(pod)}
    given, owners = Given.of(_everything(manifests, tables)), {id(one.obj): one for one in manifests}
    for want in wanted:
        lost = bool(want.volume) and want.volume not in volumes  # also if an export says that it was bound
        keys = [f"{want.space}/{one}" for one in want.names]
        waiting = [key for key in keys if key in used and (lost or BIND_COMPLETED not in notes_of(claims.get(key, {})))]
        by = owners.get(id(want.owner))
        if by is None or not waiting or waiting[0] not in claims:
            continue
        why, hint = why_unbound(want, claims[waiting[0]], given, volumes)
        at = by.at(f"{want.path}spec." + ("volumeName" if want.volume else "storageClassName"))
        yield Note("KC314", "error", by.file, at, f"{want.words} stays Pending, and so do its pods: {why}", hint, by.id)
