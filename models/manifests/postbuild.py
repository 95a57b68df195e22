"""Variables that Flux puts into what it deploys (``spec.postBuild`` of its Kustomizations): ``${NAME}``, ``${NAME:=default}``.

https://fluxcd.io/flux/components/kustomize/kustomizations/#post-build-variable-substitution. Values come from the Kustomization itself and from
ConfigMaps of the files; what a Secret holds is not known, and the variable's name stands for it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from kchaos.models.api.tree import get
from kchaos.models.manifests.custom_resources import among, folders
from kchaos.models.manifests.text import decode
from kchaos.models.manifests.yamltree import Document, parse

GROUP = "kustomize.toolkit.fluxcd.io/"
_VARIABLE = re.compile(r"(?<!\$)\$\{([A-Za-z_]\w*)(?::?[=-]([^}]*))?\}")


class PostBuild(NamedTuple):
    """The folders that a Kustomization deploys, and the values of its variables."""

    paths: tuple[str, ...]
    values: Mapping[str, str]

    def covers(self, name: str) -> bool:
        """Tell whether a file is deployed so."""
        return any(among([path], [name]) for path in self.paths if path)

    def fill(self, text: str) -> str:
        """Return a text with its variables filled in; lines stay what they are."""
        return _VARIABLE.sub(lambda found: self._value(found[1], found[2]), text)

    def _value(self, name: str, default: str | None) -> str:
        value = self.values.get(name, default)
        return name.lower().replace("_", "-") if value is None or "\n" in value else value


def post_builds(texts: Iterable[tuple[str, bytes]]) -> list[PostBuild]:
    """Return those of all Kustomizations in some files, (name, data)."""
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
    maps = {str(get(one, "metadata", "name")): _map(one.get("data")) for one in named}
    builds = [PostBuild(tuple(folders(one)), _values(one, maps)) for one in found]
    return sorted(builds, key=lambda one: -max(map(len, one.paths), default=0))  # the nearest folder first


def _documents(data: bytes) -> list[dict[str, Any]]:
    return [one.value for one in parse(decode(data)[0]) if isinstance(one, Document) and isinstance(one.value, dict)]


def _deploys(tree: dict[str, Any]) -> bool:
    return str(tree.get("apiVersion")).startswith(GROUP) and isinstance(get(tree, "spec", "postBuild"), dict)


def _map(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def _sources(tree: dict[str, Any]) -> list[Any]:
    found = get(tree, "spec", "postBuild", "substituteFrom")
    return found if isinstance(found, list) else []


def _values(tree: dict[str, Any], maps: Mapping[str, Any]) -> dict[str, str]:
    """Return the values of variables: those of the Kustomization itself count most, then the last source."""
    out: dict[str, str] = {}
    for one in _sources(tree):
        if get(one, "kind") == "ConfigMap":
            out.update({str(key): str(value) for key, value in maps.get(str(get(one, "name")), {}).items()})
    own = _map(get(tree, "spec", "postBuild", "substitute"))
    return {**out, **{str(key): str(value) for key, value in own.items()}}
