"""The OpenAPI v3 schemas of the built-in kinds, without descriptions.

A reference is ``{"$ref": NAME}`` with the bare name of a definition. Its markers and default stand beside it, without
the ``allOf`` that the published documents need.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache

from kchaos.models.api.tree import Obj
from kchaos.models.openapi.data import read

META = "io.k8s.apimachinery.pkg.apis.meta.v1."
"""What the names of ObjectMeta, Status and their like begin with."""


@cache
def definitions() -> Mapping[str, Obj]:
    """Return all schemas by name."""
    found: dict[str, Obj] = read("definitions")
    return found


def definition(name: str) -> Obj:
    """Return the schema named like ``io.k8s.api.apps.v1.Deployment``. Raises KeyError for an unknown name."""
    return definitions()[name]


def definition_name(api_version: str, kind: str) -> str | None:
    """Return the name of a kind's schema, or None if the kind is not built in."""
    group, _, version = api_version.rpartition("/")
    return _names().get((group, version, kind))


@cache
def _names() -> dict[tuple[str, str, str], str]:
    return {
        (one["group"], one["version"], one["kind"]): name
        for name, schema in definitions().items()
        for one in schema.get("x-kubernetes-group-version-kind", ())
    }
