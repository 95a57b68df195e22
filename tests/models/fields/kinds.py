"""Kinds and objects for the tests of field management."""

from kchaos.models.api.resources import Resource
from kchaos.models.fields import sets
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.openapi.kind import Kind

T0, T1 = "2026-01-01T00:00:00Z", "2026-01-01T00:00:01Z"
STRINGS = {"type": "object", "additionalProperties": {"type": "string"}}
SPEC = {
    "replicas": {"type": "integer"},
    "labels": STRINGS,
    "selector": {**STRINGS, "x-kubernetes-map-type": "atomic"},
    "args": {"type": "array", "items": {"type": "string"}},
    "tags": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
    "free": {"x-kubernetes-preserve-unknown-fields": True},
    "ports": {
        "type": "array",
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["port", "protocol"],
        "items": {
            "type": "object",
            "properties": {
                "port": {"type": "integer"},
                "protocol": {"type": "string", "default": "TCP"},
                "name": {"type": "string"},
            },
        },
    },
}


def builtin(name, api_version=None):
    return next(one for one in builtin_kinds() if one.resource.kind == name and api_version in (None, one.api_version))


def widgets(version="v1", **changed):
    """Return a custom kind with the versions v1 and v2."""
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": {**SPEC, **changed}}}}
    scale = {"scale": {"specReplicasPath": ".spec.replicas"}}
    versions = {
        name: {"name": name, "schema": {"openAPIV3Schema": schema}, "subresources": scale} for name in ("v1", "v2")
    }
    definition = {"spec": {"group": "a.io", "names": {}, "versions": list(versions.values())}}
    resource = Resource("a.io", version, "Widget", "widgets")
    return Kind(resource, "widget", (), "widgets.a.io", definition=definition, version_spec=versions[version])


def widget(version="v1", **spec):
    return {"apiVersion": f"a.io/{version}", "kind": "Widget", "metadata": {"name": "w", "uid": "1"}, "spec": spec}


def owners(obj):
    """Return the paths of each manager, as messages write them."""
    out = {}
    for entry in obj["metadata"].get("managedFields", ()):
        found = {"".join(map(sets.describe, path)) for path in sets.paths(entry["fieldsV1"])}
        out.setdefault(entry["manager"], set()).update(found)
    return out
