"""Who owns the replicas, between an object and its Scale.

Source: k8s.io/apimachinery/pkg/util/managedfields/scalehandler.go.
"""

from __future__ import annotations

from kchaos.models.api.tree import Obj, get
from kchaos.models.fields.entries import entries_of, fields_of, identity, with_entries
from kchaos.models.fields.sets import Fields, difference, intersection, of_paths
from kchaos.models.openapi.kind import Kind

SCALE_VERSION = "autoscaling/v1"


def to_scale(parent: Obj, scale: Obj, kind: Kind) -> Obj:
    """Return the Scale of ``parent`` with an entry for each owner of the replicas."""
    places = _places(kind)
    owners = [one for one in entries_of(parent) if intersection(fields_of(one), places.get(one["apiVersion"]))]
    return with_entries(scale, [{**one, "apiVersion": SCALE_VERSION, "fieldsV1": _replicas()} for one in owners])


def to_parent(parent: Obj, scale: Obj, kind: Kind) -> Obj:
    """Return ``parent`` with the owners of the replicas that a written Scale has."""
    places = _places(kind)
    # An updater has another identity on the Scale, whose version differs. So it is taken out here and put back below.
    of_scale = {identity(one): one for one in entries_of(scale)}
    out = {}
    for one in entries_of(parent):
        if one["apiVersion"] not in places:
            continue
        rest = difference(fields_of(one), places[one["apiVersion"]])
        if rest is fields_of(one) or of_scale.pop(identity(one), None) is not None:
            out[identity(one)] = one
        elif rest is not None:
            out[identity(one)] = {**one, "fieldsV1": rest}
    for one in of_scale.values():
        if intersection(fields_of(one), _replicas()):
            made = {**one, "apiVersion": kind.api_version, "fieldsV1": places[kind.api_version]}
            out[identity(made)] = made
    return with_entries(parent, list(out.values()))


def _replicas() -> Fields:
    return of_paths(("spec", "replicas"))


def _places(kind: Kind) -> dict[str, Fields]:
    """Return where each version has its replicas."""
    if kind.definition is None:
        return {kind.api_version: _replicas()}
    out = {}
    for version in kind.definition["spec"]["versions"]:
        path = get(version, "subresources", "scale", "specReplicasPath")
        out[f"{kind.resource.group}/{version['name']}"] = of_paths(path.lstrip(".").split(".")) if path else None
    return out
