"""Charts of the repository as Flux and Argo CD deploy them: with the values, name and namespace that a HelmRelease or an Application gives.

https://fluxcd.io/flux/components/helm/helmreleases/, https://argo-cd.readthedocs.io/en/stable/user-guide/helm/. Where the chart is elsewhere nobody here
knows what comes of it.
"""

from __future__ import annotations

import hashlib
import re
from base64 import b64decode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from kchaos.models.api.tree import get
from kchaos.models.manifests.load import Text
from kchaos.models.manifests.postbuild import post_builds
from kchaos.models.manifests.text import decode, unwrap
from kchaos.models.manifests.yamltree import Document, parse

FLUX, ARGO = "helm.toolkit.fluxcd.io/", "argoproj.io/"
DEPLOYER = re.compile(rb"kind[\"']?:\s*[\"']?(?:HelmRelease|Application)\b")
"""Found in files that may hold releases."""
LONGEST = 53
VALUES = ("ConfigMap", "Secret")
"""Kinds that may hold values."""
Tree = dict[str, Any]
Values = dict[tuple[str, str, str], Tree]
"""(Kind, namespace, name) -> what it holds; also without a namespace."""


class Release(NamedTuple):
    """A chart's folder, and what `helm template` is told: ``files`` first, then ``values``, ``sets`` and ``strings`` over them."""

    chart: Path
    name: str
    namespace: str
    files: tuple[Path, ...] = ()
    values: Mapping[str, Any] = {}
    sets: tuple[str, ...] = ()
    strings: tuple[str, ...] = ()


def releases(texts: Sequence[Text]) -> list[Release]:
    """Return the releases among some files whose chart is in their repository."""
    mine = [text for text in texts if DEPLOYER.search(text.data)]
    if not mine:
        return []
    builds = post_builds((text.name, text.data) for text in texts)
    maps: Values = {}
    found: list[tuple[Text, Tree]] = []
    for text in texts:
        if text not in mine and not any(kind.encode() in text.data for kind in VALUES):
            continue
        plain = unwrap(decode(text.data)[0])[0]
        build = next((one for one in builds if one.covers(text.name)), None)
        for tree in _documents(build.fill(plain) if build is not None else plain):
            if tree.get("kind") in VALUES:
                kind, name = tree["kind"], str(get(tree, "metadata", "name"))
                maps[kind, "", name] = maps[kind, text.namespace or _space(tree), name] = _data(tree)
            else:
                found.append((text, tree))
    out: list[Release] = []
    for text, tree in found:
        kind, group = tree.get("kind"), str(tree.get("apiVersion"))
        if kind == "HelmRelease" and group.startswith(FLUX):
            out += _of_flux(text, tree, maps)
        elif kind == "Application" and group.startswith(ARGO):
            out += _of_argo(text, tree)
    return out


def _data(tree: Tree) -> Tree:
    """Return what a ConfigMap or Secret holds, as text; what is encrypted (SOPS) or no text is left out."""
    if tree["kind"] == "ConfigMap":
        return _map(tree.get("data"))
    if "sops" in tree:
        return {}
    out = _map(tree.get("stringData"))
    for key, value in _map(tree.get("data")).items():
        with suppress(ValueError):
            out = {key: b64decode(str(value), validate=True).decode("utf-8"), **out}
    return out


def _documents(text: str) -> Iterator[Tree]:
    for one in parse(text):
        if isinstance(one, Document) and isinstance(one.value, dict):
            items = one.value.get("items") if one.value.get("kind") == "List" else None
            yield from (item for item in (items if isinstance(items, list) else [one.value]) if isinstance(item, dict))


def _in_repository(text: Text, path: object, beside: Path | None = None) -> Path | None:
    """Return what a path that counts from the root of the repository leads to: that root is a folder above the file."""
    if not isinstance(path, str) or not path or "://" in path or "{{" in path:
        return None
    for folder in [beside] if beside is not None else Path(text.name.removesuffix(" (rendered)")).absolute().parents:
        if (folder / path.lstrip("/")).exists():
            return folder / path.lstrip("/")
        if (folder / ".git").exists():
            break
    return None


def _chart(text: Text, path: object) -> Path | None:
    found = _in_repository(text, path)
    return found if found is not None and (found / "Chart.yaml").is_file() else None


def _map(value: object) -> Tree:
    """Return a mapping; what the file has instead is refused by whoever deploys it."""
    return value if isinstance(value, dict) else {}


def _list(value: object) -> list[Any]:
    return value if isinstance(value, list) else []


def _of_flux(text: Text, tree: Tree, maps: Values) -> Iterator[Release]:
    spec, name = _map(tree.get("spec")), str(get(tree, "metadata", "name", default=""))
    chart = _chart(text, get(spec, "chart", "spec", "chart"))
    if chart is None or get(spec, "chart", "spec", "sourceRef", "kind") == "HelmRepository":
        return
    target = str(spec.get("targetNamespace") or "")
    values: Tree = {}
    for one in _list(spec.get("valuesFrom")):
        kind, source = str(get(one, "kind")), str(get(one, "name"))
        data = maps.get((kind, text.namespace or _space(tree), source), maps.get((kind, "", source), {}))
        given = data.get(str(get(one, "valuesKey") or "values.yaml"))
        if isinstance(given, str):
            at = get(one, "targetPath")
            values = merged(values, _nested(str(at), given) if at else next(_documents(given), {}))
    files = [_in_repository(text, one) for one in _list(get(spec, "chart", "spec", "valuesFiles"))]
    yield Release(
        chart,
        str(spec.get("releaseName") or _short(f"{target}-{name}" if target else name)),
        target or _space(tree),
        tuple(one for one in files if one is not None),
        merged(values, _map(spec.get("values"))),
    )


def _of_argo(text: Text, tree: Tree) -> Iterator[Release]:
    spec = _map(tree.get("spec"))
    for source in _list(spec.get("sources")) or [spec.get("source")]:
        chart = _chart(text, get(source, "path"))
        if chart is None:
            continue
        helm = _map(get(source, "helm"))
        given = helm.get("values")
        values = next(_documents(given), {}) if isinstance(given, str) else {}
        parameters = [one for one in _list(helm.get("parameters")) if isinstance(one, dict)]
        said = [
            (bool(one.get("forceString")), f"{one.get('name')}={_escaped(_plain(one.get('value')))}")
            for one in parameters
        ]
        files = [_values_file(text, chart, str(one)) for one in _list(helm.get("valueFiles"))]
        yield Release(
            chart,
            str(helm.get("releaseName") or get(tree, "metadata", "name", default="")),
            str(helm.get("namespace") or get(spec, "destination", "namespace") or "default"),
            tuple(one for one in files if one is not None),
            merged(values, _map(helm.get("valuesObject"))),
            tuple(one for text, one in said if not text),
            tuple(one for text, one in said if text),
        )


def _values_file(text: Text, chart: Path, name: str) -> Path | None:
    """Return a file of values: it counts from the chart, or after ``$ref`` or ``/`` from the root of a repository."""
    if name.startswith(("$", "/")):
        return _in_repository(text, name.partition("/")[2])
    return _in_repository(text, name, chart)


def _short(name: str) -> str:
    """Return a release's name as Flux cuts it: helm takes 53 characters."""
    return name if len(name) <= LONGEST else f"{name[: LONGEST - 13]}-{hashlib.sha256(name.encode()).hexdigest()[:12]}"


def _plain(value: object) -> str:
    """Return a parameter's value as YAML writes it: ``false`` is not the text False, which templates take for true."""
    return "" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def _escaped(value: str) -> str:
    return value.replace("\\", "\\\\").replace(",", "\\,")


def _space(tree: Tree) -> str:
    return str(get(tree, "metadata", "namespace", default="") or "default")


def _nested(path: str, value: str) -> Tree:
    """Return a value at a path like ``a.b``."""
    out: Any = value
    for key in reversed(path.split(".")):
        out = {key: out}
    return dict(out)


def merged(under: Mapping[str, Any], over: Mapping[str, Any]) -> Tree:
    """Return values with others over them, as helm merges: maps key by key, everything else as a whole."""
    out = dict(under)
    for key, value in over.items():
        before = out.get(key)
        out[key] = merged(before, value) if isinstance(before, dict) and isinstance(value, dict) else value
    return out


def together(texts: Iterable[Text]) -> Iterator[Text]:
    """Put what several releases of one namespace make of one template into one text: a name stands for a file."""
    out: dict[tuple[str, str], list[Text]] = {}
    for text in texts:
        out.setdefault((text.name, text.home), []).append(text)
    for several in out.values():
        said = next((one for one in several if one.skipped), None)
        commands = tuple(dict.fromkeys(command for one in several for command in one.commands))
        yield said or several[0]._replace(data=b"\n---\n".join(one.data for one in several), commands=commands)
