"""Schemas and definitions in few words."""

from tests.models.rest.api import WIDGETS

TEXT, INT = {"type": "string"}, {"type": "integer"}
FREE = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
DEFINITIONS = "customresourcedefinitions"


def struct(*required, **properties):
    return {"type": "object", "properties": properties, "required": list(required)}


def array(items, kind=None, *keys, **more):
    typed = {"x-kubernetes-list-type": kind, "x-kubernetes-list-map-keys": list(keys)}
    return {"type": "array", "items": items, **typed, **more}


def ruled(schema, rule, **more):
    return {**schema, "x-kubernetes-validations": [{"rule": rule, **more}]}


def version(spec, name="v1", **more):
    schema = {"openAPIV3Schema": struct(spec=spec, status=struct(phase={**TEXT, "maxLength": 5}))}
    return {"name": name, "served": True, "storage": name == "v1", "schema": schema, **more}


def definition(*versions, plural="widgets", group="example.com", names=None, **more):
    names = {"plural": plural, "kind": "Widget", **(names or {})}
    spec = {"group": group, "scope": "Namespaced", "names": names, "versions": list(versions), **more}
    return {"metadata": {"name": f"{plural}.{group}"}, "spec": spec}


def define(api, *versions, **more):
    api("create", DEFINITIONS, definition(*versions, **more))
    api.wait()


def redefine(api, *versions):
    api.patch(f"{DEFINITIONS}/{WIDGETS}", {"spec": {"versions": list(versions)}})


def widget(name="w", api_version="example.com/v1", **fields):
    return {"apiVersion": api_version, "kind": "Widget", "metadata": {"name": name}, **fields}


def causes(error):
    return [f"{one['field']}: {one['message']}" for one in error.details["causes"]]
