"""Substitute ``${NAME}`` and ``${NAME:=default}`` as ``spec.postBuild`` of a Flux Kustomization does.

Values come from the Kustomization and from ConfigMaps in the input. A value from a Secret is unknown, so the variable's
name is used instead. See https://fluxcd.io/flux/components/kustomize/kustomizations/#post-build-variable-substitution.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from kchaos.models.api.tree import as_mapping, get
from kchaos.models.manifests.custom_resources import folders, folders_were_read
from kchaos.models.manifests.text import decode
from kchaos.models.manifests.yamltree import Document, parse

GROUP = "kustomize.toolkit.fluxcd.io/"
_VARIABLE = re.compile(r"(?<!\$)\$\{([A-Za-z_]\w*)(?::?[=-]([^}]*))?\}")


class PostBuild(NamedTuple):
    """The folders that a Kustomization deploys, and the values of its variables."""

    paths: tuple[str, ...]
    values: Mapping[str, str]

    def covers(self, name: str) -> bool:
        """Return whether this Kustomization deploys a file."""
        return any(folders_were_read([path], [name]) for path in self.paths if path)

    def fill(self, text: str) -> str:
        """Substitute the variables in a text, keeping its line numbers."""
        return _VARIABLE.sub(lambda found: self._value(found[1], found[2]), text)

    def _value(self, name: str, default: str | None) -> str:
        value = self.values.get(name, default)
        return name.lower().replace("_", "-") if value is None or "\n" in value else value


def post_builds(texts: Iterable[tuple[str, bytes]]) -> list[PostBuild]:
    """Return the substitutions of all Kustomizations in the given (name, data) files."""
    texts = list(texts)
    found = [one for _, data in texts if b"postBuild" in data for one in _documents(data) if _deploys(one)]
    if not found:
        return []
    wanted = {str(get(one, "name")) for each in found for one in _sources(each)}
    named = (
        [one for _, data in texts if b"ConfigMap" in data for one in _documents(data) if one.get("kind") == "ConfigMap"]
        if wanted
        else []
    )
    maps = {str(get(one, "metadata", "name")): as_mapping(one.get("data")) for one in named}
    builds = [PostBuild(tuple(folders(one)), _values(one, maps)) for one in found]
    return sorted(builds, key=lambda one: -max(map(len, one.paths), default=0))  # the nearest folder first


def _documents(data: bytes) -> list[dict[str, Any]]:
    return [one.value for one in parse(decode(data)[0]) if isinstance(one, Document) and isinstance(one.value, dict)]


def _deploys(tree: dict[str, Any]) -> bool:
    return str(tree.get("apiVersion")).startswith(GROUP) and isinstance(get(tree, "spec", "postBuild"), dict)


def _sources(tree: dict[str, Any]) -> list[Any]:
    found = get(tree, "spec", "postBuild", "substituteFrom")
    return found if isinstance(found, list) else []


def _values(tree: dict[str, Any], maps: Mapping[str, Any]) -> dict[str, str]:
    """Return the values of variables. Inline values win, then the last source."""
    out: dict[str, str] = {}
    for one in _sources(tree):
        if get(one, "kind") == "ConfigMap":
            out.update({str(key): str(value) for key, value in maps.get(str(get(one, "name")), {}).items()})
    inline = as_mapping(get(tree, "spec", "postBuild", "substitute"))
    return {**out, **{str(key): str(value) for key, value in inline.items()}}
