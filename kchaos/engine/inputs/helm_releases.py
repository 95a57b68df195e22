"""Find the values, name and namespace with which a HelmRelease (Flux) or Application (Argo CD) deploys a chart.

Only charts in the same repository can be rendered. Sources: https://fluxcd.io/flux/components/helm/helmreleases/,
https://argo-cd.readthedocs.io/en/stable/user-guide/helm/.
"""

from __future__ import annotations

import hashlib
import re
from base64 import b64decode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from kchaos.models.api.tree import as_mapping, get
from kchaos.models.manifests.load import Text
from kchaos.models.manifests.postbuild import post_builds
from kchaos.models.manifests.text import decode, unwrap
from kchaos.models.manifests.yamltree import Document, parse

FLUX, ARGO = "helm.toolkit.fluxcd.io/", "argoproj.io/"
DEPLOYER = re.compile(rb"kind[\"']?:\s*[\"']?(?:HelmRelease|Application)\b")
"""Matches files that may contain releases."""
MAX_NAME = 53
VALUES = ("ConfigMap", "Secret")
"""Kinds that may hold values."""
Tree = dict[str, Any]
Values = dict[tuple[str, str, str], Tree]
"""(Kind, namespace, name) -> data. Each entry is also stored under the empty namespace."""


class Release(NamedTuple):
    """A chart's folder and its `helm template` arguments. ``values``, ``sets`` and ``strings`` override ``files``."""

    chart: Path
    name: str
    namespace: str
    files: tuple[Path, ...] = ()
    values: Mapping[str, Any] = {}
    sets: tuple[str, ...] = ()
    strings: tuple[str, ...] = ()


def releases(texts: Sequence[Text]) -> list[Release]:
    """Return the releases in these files whose chart is in the same repository."""
    with_releases = [text for text in texts if DEPLOYER.search(text.data)]
    if not with_releases:
        return []
    builds = post_builds((text.name, text.data) for text in texts)
    maps: Values = {}
    found: list[tuple[Text, Tree]] = []
    for text in texts:
        if text not in with_releases and not any(kind.encode() in text.data for kind in VALUES):
            continue
        plain = unwrap(decode(text.data)[0])[0]
        build = next((one for one in builds if one.covers(text.name)), None)
        for tree in _documents(build.fill(plain) if build is not None else plain):
            if tree.get("kind") in VALUES:
                kind, name = tree["kind"], str(get(tree, "metadata", "name"))
                maps[kind, "", name] = maps[kind, text.namespace or _namespace(tree), name] = _data(tree)
            else:
                found.append((text, tree))
    out: list[Release] = []
    for text, tree in found:
        kind, group = tree.get("kind"), str(tree.get("apiVersion"))
        if kind == "HelmRelease" and group.startswith(FLUX):
            out += _flux_releases(text, tree, maps)
        elif kind == "Application" and group.startswith(ARGO):
            out += _argo_releases(text, tree)
    return out


def _data(tree: Tree) -> Tree:
    """Return the data of a ConfigMap or Secret as text, without SOPS-encrypted or binary values."""
    if tree["kind"] == "ConfigMap":
        return as_mapping(tree.get("data"))
    if "sops" in tree:
        return {}
    out = as_mapping(tree.get("stringData"))
    for key, value in as_mapping(tree.get("data")).items():
        with suppress(ValueError):
            out = {key: b64decode(str(value), validate=True).decode("utf-8"), **out}
    return out


def _documents(text: str) -> Iterator[Tree]:
    for one in parse(text):
        if isinstance(one, Document) and isinstance(one.value, dict):
            items = one.value.get("items") if one.value.get("kind") == "List" else None
            yield from (item for item in (items if isinstance(items, list) else [one.value]) if isinstance(item, dict))


def _in_repository(text: Text, path: object, beside: Path | None = None) -> Path | None:
    """Resolve a path relative to the repository root, which is some folder above the file."""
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


def _list(value: object) -> list[Any]:
    return value if isinstance(value, list) else []


def _flux_releases(text: Text, tree: Tree, maps: Values) -> Iterator[Release]:
    spec, name = as_mapping(tree.get("spec")), str(get(tree, "metadata", "name", default=""))
    chart = _chart(text, get(spec, "chart", "spec", "chart"))
    if chart is None or get(spec, "chart", "spec", "sourceRef", "kind") == "HelmRepository":
        return
    target = str(spec.get("targetNamespace") or "")
    values: Tree = {}
    for one in _list(spec.get("valuesFrom")):
        kind, source = str(get(one, "kind")), str(get(one, "name"))
        data = maps.get((kind, text.namespace or _namespace(tree), source), maps.get((kind, "", source), {}))
        given = data.get(str(get(one, "valuesKey") or "values.yaml"))
        if isinstance(given, str):
            at = get(one, "targetPath")
            values = merged(values, _nested(str(at), given) if at else next(_documents(given), {}))
    files = [_in_repository(text, one) for one in _list(get(spec, "chart", "spec", "valuesFiles"))]
    yield Release(
        chart,
        str(spec.get("releaseName") or _short(f"{target}-{name}" if target else name)),
        target or _namespace(tree),
        tuple(one for one in files if one is not None),
        merged(values, as_mapping(spec.get("values"))),
    )


def _argo_releases(text: Text, tree: Tree) -> Iterator[Release]:
    spec = as_mapping(tree.get("spec"))
    for source in _list(spec.get("sources")) or [spec.get("source")]:
        chart = _chart(text, get(source, "path"))
        if chart is None:
            continue
        helm = as_mapping(get(source, "helm"))
        given = helm.get("values")
        values = next(_documents(given), {}) if isinstance(given, str) else {}
        parameters = [one for one in _list(helm.get("parameters")) if isinstance(one, dict)]
        assignments = [
            (bool(one.get("forceString")), f"{one.get('name')}={_escaped(_plain(one.get('value')))}")
            for one in parameters
        ]
        files = [_values_file(text, chart, str(one)) for one in _list(helm.get("valueFiles"))]
        yield Release(
            chart,
            str(helm.get("releaseName") or get(tree, "metadata", "name", default="")),
            str(helm.get("namespace") or get(spec, "destination", "namespace") or "default"),
            tuple(one for one in files if one is not None),
            merged(values, as_mapping(helm.get("valuesObject"))),
            tuple(one for text, one in assignments if not text),
            tuple(one for text, one in assignments if text),
        )


def _values_file(text: Text, chart: Path, name: str) -> Path | None:
    """Resolve a values file: relative to the chart, or to the repository root after ``$ref`` or ``/``."""
    if name.startswith(("$", "/")):
        return _in_repository(text, name.partition("/")[2])
    return _in_repository(text, name, chart)


def _short(name: str) -> str:
    """Shorten a release name as Flux does: helm allows 53 characters."""
    return (
        name if len(name) <= MAX_NAME else f"{name[: MAX_NAME - 13]}-{hashlib.sha256(name.encode()).hexdigest()[:12]}"
    )


def _plain(value: object) -> str:
    """Return a parameter value in YAML notation. Templates would treat Python's "False" as true."""
    return "" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def _escaped(value: str) -> str:
    return value.replace("\\", "\\\\").replace(",", "\\,")


def _namespace(tree: Tree) -> str:
    return str(get(tree, "metadata", "namespace", default="") or "default")


def _nested(path: str, value: str) -> Tree:
    """Return nested mappings with the value at a path like ``a.b``."""
    out: Any = value
    for key in reversed(path.split(".")):
        out = {key: out}
    return dict(out)


def merged(under: Mapping[str, Any], over: Mapping[str, Any]) -> Tree:
    """Merge values as helm does: mappings key by key, everything else replaced as a whole."""
    out = dict(under)
    for key, value in over.items():
        before = out.get(key)
        out[key] = merged(before, value) if isinstance(before, dict) and isinstance(value, dict) else value
    return out


def join_by_template(texts: Iterable[Text]) -> Iterator[Text]:
    """Join the outputs of one template for several releases in one namespace, so that file names stay unique."""
    out: dict[tuple[str, str], list[Text]] = {}
    for text in texts:
        out.setdefault((text.name, text.home), []).append(text)
    for several in out.values():
        skipped = next((one for one in several if one.skipped), None)
        commands = tuple(dict.fromkeys(command for one in several for command in one.commands))
        yield skipped or several[0]._replace(data=b"\n---\n".join(one.data for one in several), commands=commands)
