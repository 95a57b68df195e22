"""Read a GitOps folder: kustomizations with bases, variants and patches, and charts, at any depth.

A kustomization that only lists files is read file by file, so that findings point at their lines. One that changes
objects is rendered by the user's own tool. Patches and generator inputs are never read as objects. Variants of an
application (production, staging) cannot share a cluster, so only one of them is read.

The message of a ``Text`` with ``unknown=True`` is part of a fingerprint, so it must not be reworded.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from kchaos.engine.inputs.helm_releases import DEPLOYER, Release, join_by_template, releases
from kchaos.errors import HarnessError, InvalidScenario
from kchaos.models.api.tree import get
from kchaos.models.manifests.load import Text, load
from kchaos.models.manifests.text import decode
from kchaos.models.manifests.yamltree import Document, parse

KUSTOMIZATION = ("kustomization.yaml", "kustomization.yml", "Kustomization")
PLAIN = frozenset(
    [
        "apiVersion",
        "kind",
        "metadata",
        "resources",
        "bases",
        "namespace",
        "buildMetadata",
        "sortOptions",
        "configMapGenerator",
        "secretGenerator",
        "generatorOptions",
        "configurations",
        "commonAnnotations",
    ]
)
"""Kustomization keys that do not change how objects behave, apart from their namespace."""
_PODS = re.compile(
    rb"^\s*[\"']?kind[\"']?:\s*[\"']?"
    rb"(?:Deployment|StatefulSet|DaemonSet|ReplicaSet|ReplicationController|Job|CronJob|Pod)\b",
    re.MULTILINE,
)
"""Rendering takes a second and there may be hundreds of folders, so only those with pods are rendered."""
WORKLOAD_KINDS = frozenset(["Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob", "Pod", "HelmRelease"])
_PREFERRED = ("production", "prod", "prd", "live", "main", "staging", "stage")
"""Names of variants, in order of preference."""
_REMOTE = re.compile(r"[a-z]+://|git@|(?:github|gitlab|bitbucket)\.|.*[?&]ref=")


class Tools(NamedTuple):
    """Functions that read a file or render a folder. They raise InvalidScenario or HarnessError."""

    read: Callable[[Path], Text]
    kustomize: Callable[[Path], Iterable[Text]]
    chart: Callable[[Path, Release | None], Iterable[Text]]
    """Takes the release that deploys the chart, if there is one."""


class Kustomization(NamedTuple):
    """The folders, manifests and other files that a kustomization lists, and whether it changes objects."""

    folder: Path
    below: tuple[Path, ...] = ()
    components: tuple[Path, ...] = ()
    """Changes that several kustomizations can share."""
    files: tuple[Path, ...] = ()
    helpers: tuple[Path, ...] = ()
    remote: tuple[str, ...] = ()
    generated: tuple[dict[str, Any], ...] = ()
    """ConfigMaps and Secrets that it generates, with their keys."""
    plain: bool = True
    component: bool = False
    namespace: str = ""

    @property
    def listed_files(self) -> tuple[Path, ...]:
        """Return its manifests and its other files."""
        return self.files + self.helpers


def read_repository(files: Sequence[Path], suffixes: Sequence[str], tools: Tools) -> Iterator[Text] | None:
    """Return the manifests that a folder with these files deploys, or None if it has no kustomization or chart."""
    charts = _outermost(path.parent for path in files if path.name == "Chart.yaml")
    outside_charts = [path for path in files if not any(chart in path.parents for chart in charts)]
    read = (read_kustomization(path) for path in outside_charts if path.name in KUSTOMIZATION)
    found = {one.folder: one for one in read if one is not None}
    if (
        not charts
        and not found
        and not any(_deploys(path, tools) for path in outside_charts if path.suffix.lower() in suffixes)
    ):
        return None
    return with_charts(_read(outside_charts, found, suffixes, tools), charts, tools)


def with_charts(texts: Iterable[Text], charts: Sequence[Path], tools: Tools) -> Iterator[Text]:
    """Yield the texts, then each chart rendered once per release, or with its default values if it has none.

    A chart that itself contains releases (an "app of apps") comes first, because they may refer to the others.
    """
    known = list(texts)
    yield from known
    left = {real_path(one): one for one in charts}
    for path, chart in list(left.items()):
        if any(_deploys(file, tools) for file in (chart / "templates").glob("*.*")) and path not in {
            real_path(one.chart) for one in releases(known)
        }:
            rendered = list(_chart(left.pop(path), tools, [None]))
            known += rendered
            yield from rendered
    wanted: dict[Path, list[Release | None]] = {path: [] for path in left}
    for one in releases(known):
        wanted.setdefault(real_path(one.chart), []).append(one)
    for path, several in wanted.items():
        yield from _chart(
            left[path] if path in left else _display_path(path, Path(known[0].name)), tools, several or [None]
        )


def _deploys(path: Path, tools: Tools) -> bool:
    """Return whether a file contains chart releases."""
    return path.is_file() and DEPLOYER.search(tools.read(path).data) is not None


def _read(
    outside_charts: list[Path], found: dict[Path, Kustomization], suffixes: Sequence[str], tools: Tools
) -> Iterator[Text]:
    known = {real_path(folder): one for folder, one in found.items()}
    named = {below for one in found.values() for below in one.below + one.components}
    roots = [one for folder, one in found.items() if real_path(folder) not in named and not one.component]
    closures = {one.folder: _closure(one, known.get) for one in roots}
    used = {file for one in found.values() for file in one.listed_files}
    for path in outside_charts:
        if (
            path.suffix.lower() not in suffixes
            or (path.name in KUSTOMIZATION and path.parent in found)
            or real_path(path) in used
        ):
            continue
        if path.parent in found:
            yield Text(path.as_posix(), b"", "the kustomization beside it does not list it")
        else:
            yield tools.read(path)
    texts = {one.folder: list(_rendered(one, closures[one.folder], tools)) for one in roots}
    for folder, other in _variants(closures, texts).items():
        texts[folder] = [
            Text(
                folder.as_posix(),
                b"",
                f"another variant of {other.as_posix()}; pass only its folder to test it",
            )
        ]
    seen: dict[str, None] = {}
    for text in (text for several in texts.values() for text in several):
        if text.name not in seen:
            seen[text.name] = None
            yield text


def real_path(path: Path) -> Path:
    """Return an absolute path without ``..``, by which paths can be compared. Links stay."""
    return Path(os.path.normpath(path.absolute()))


def _outermost(folders: Iterable[Path]) -> list[Path]:
    out: list[Path] = []
    for folder in sorted(folders):
        if not any(one in folder.parents for one in out):
            out.append(folder)
    return out


# -- parsing kustomizations --------------------------------------------------------------------------------------------


def read_kustomization(path: Path) -> Kustomization | None:
    """Parse a kustomization file, or return None if it is a Flux object. Errors are left to the rendering tool."""
    folder = path.parent
    try:
        text, _ = decode(path.read_bytes())
    except OSError:
        text = ""
    tree = next((one.value for one in parse(text) if isinstance(one, Document)), None)
    if not isinstance(tree, dict):
        return Kustomization(folder, plain=False)
    if "spec" in tree:
        return None
    below: list[Path] = []
    files: list[Path] = []
    remote: list[str] = []
    for name in [*_texts(tree.get("resources")), *_texts(tree.get("bases"))]:
        target = real_path(folder / name)
        if _REMOTE.match(name) and not target.exists():
            remote.append(name)
        else:
            (below if target.is_dir() else files).append(target)
    remote += [f"the chart {one.get('name', '')}" for one in _items(tree, "helmCharts")]
    return Kustomization(
        folder,
        tuple(below),
        tuple(real_path(folder / name) for name in _texts(tree.get("components"))),
        tuple(files),
        tuple(real_path(folder / name) for name in _helpers(tree)),
        tuple(remote),
        tuple(_generated(tree)),
        PLAIN.issuperset(tree),
        tree.get("kind") == "Component",
        str(tree.get("namespace") or ""),
    )


def _texts(value: Any) -> list[str]:
    return [one for one in value if isinstance(one, str)] if isinstance(value, list) else []


def _items(tree: Mapping[str, Any], *keys: str) -> Iterator[dict[str, Any]]:
    for key in keys:
        found = tree.get(key)
        yield from (one for one in (found if isinstance(found, list) else ()) if isinstance(one, dict))


def _helpers(tree: Mapping[str, Any]) -> Iterator[str]:
    """Yield the names of files that are not manifests: patches, and inputs of generators and transformers."""
    for one in _items(tree, "patches", "patchesJson6902", "replacements"):
        yield from _texts([one.get("path")])
    for key in ("patchesStrategicMerge", "configurations", "crds", "generators", "transformers", "validators"):
        yield from (name for name in _texts(tree.get(key)) if "\n" not in name)
    for one in _items(tree, "configMapGenerator", "secretGenerator"):
        yield from (
            name.rpartition("=")[2]
            for name in [*_texts(one.get("files")), *_texts(one.get("envs")), *_texts([one.get("env")])]
        )
    for one in _items(tree, "helmCharts"):
        yield from _texts([one.get("valuesFile"), *_texts(one.get("additionalValuesFiles"))])


def _generated(tree: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the generated objects, with names and keys only. The keys of an env file are not known."""
    for key, kind in (("configMapGenerator", "ConfigMap"), ("secretGenerator", "Secret")):
        for one in _items(tree, key):
            keys = [name.partition("=")[0] for name in _texts(one.get("literals"))]
            keys += [name.partition("=")[0].rpartition("/")[2] for name in _texts(one.get("files"))]
            data = {} if one.get("envs") or one.get("env") else dict.fromkeys(keys, "")
            yield {"apiVersion": "v1", "kind": kind, "metadata": {"name": str(one.get("name") or "")}, "data": data}


def included(root: Kustomization) -> list[Kustomization]:
    """Return a kustomization and all that it includes, wherever they lie."""

    def read(folder: Path) -> Kustomization | None:
        return next((read_kustomization(folder / name) for name in KUSTOMIZATION if (folder / name).is_file()), None)

    return _closure(root, read)


def _closure(root: Kustomization, find: Callable[[Path], Kustomization | None]) -> list[Kustomization]:
    """Return a kustomization and all that it includes, each once."""
    out: dict[Path, Kustomization] = {}
    todo = [root]
    while todo:
        one = todo.pop(0)
        if one.folder not in out:
            out[one.folder] = one
            todo += filter(None, map(find, one.below + one.components))
    return list(out.values())


# -- rendering ---------------------------------------------------------------------------------------------------------


def _rendered(root: Kustomization, closure: list[Kustomization], tools: Tools) -> Iterator[Text]:
    why = ""
    for one in closure:
        for name in one.remote:
            yield Text(
                one.folder.as_posix(),
                b"",
                f"{one.folder.as_posix()} takes {name}, which lies elsewhere: what that deploys is not known",
                unknown=True,
            )
            why = "part of it is remote"
    changes = not all(one.plain for one in closure) and _has_pods(closure, tools)
    if changes and not why:
        try:
            yield from list(tools.kustomize(root.folder))
            return
        except (InvalidScenario, HarnessError) as error:
            why = error.message if isinstance(error, InvalidScenario) else str(error)
    if changes:
        reason = f"not rendered, so its files are read without its patches: {' '.join(why.split())[:300]}"
        yield Text(root.folder.as_posix(), b"", reason)
    space = next((one.namespace for one in closure if one.namespace), "")
    for one in closure:
        for path in one.files:
            if path.is_file():
                yield tools.read(_display_path(path, one.folder))._replace(namespace=space)
        if one.generated:
            data = "\n---\n".join(json.dumps(generated) for generated in one.generated).encode("utf-8")
            yield Text(f"{(one.folder / KUSTOMIZATION[0]).as_posix()} (rendered)", data, namespace=space)


def _has_pods(closure: list[Kustomization], tools: Tools) -> bool:
    files = (path for one in closure for path in one.files if path.is_file())
    return any(
        _PODS.search(data) is not None or _has_git_release(data) for data in (tools.read(path).data for path in files)
    )


def _has_git_release(data: bytes) -> bool:
    """Return whether a file may contain a release of a chart in a Git repository: patches can change its values."""
    return DEPLOYER.search(data) is not None and (b"GitRepository" in data or b"argoproj.io" in data)


def _display_path(path: Path, folder: Path) -> Path:
    """Return a path as the user would write it: relative if the folder is."""
    return path if folder.is_absolute() else Path(os.path.relpath(path))


def _variants(closures: Mapping[Path, list[Kustomization]], texts: Mapping[Path, list[Text]]) -> dict[Path, Path]:
    """Map each skipped variant of an application to the folder that is read instead."""
    out: dict[Path, Path] = {}
    owners: dict[Path, list[Path]] = {}
    for folder, closure in closures.items():
        for path in {path for one in closure for path in one.below}:
            owners.setdefault(path, []).append(folder)
    shared = dict.fromkeys(folder for several in owners.values() if len(several) > 1 for folder in several)
    taken: dict[str, Path] = {}
    for folder in sorted(shared, key=_rank):
        loaded = load(texts[folder])
        ids = [one.id for one in (*loaded.manifests, *loaded.custom) if one.obj["kind"] in WORKLOAD_KINDS]
        other = next((taken[ident] for ident in ids if ident in taken), None)
        if other is not None:
            out[folder] = other
        else:
            taken.update(dict.fromkeys(ids, folder))
    return out


def _rank(folder: Path) -> tuple[int, str]:
    parts = [part.lower() for part in re.split(r"[\\/_.-]", folder.as_posix())]
    return next((place for place, word in enumerate(_PREFERRED) if word in parts), len(_PREFERRED)), folder.as_posix()


def is_library(chart: Path) -> bool:
    """Return whether a chart only lends templates to others. If it cannot be read, helm says so."""
    try:
        text, _ = decode((chart / "Chart.yaml").read_bytes())
    except OSError:
        return False
    return any(isinstance(one, Document) and get(one.value, "type") == "library" for one in parse(text))


def _chart(folder: Path, tools: Tools, several: Iterable[Release | None]) -> Iterator[Text]:
    """Render a chart for each release (None means default values). Library charts yield nothing."""
    if is_library(folder):
        return
    try:
        yield from join_by_template(text for one in several for text in tools.chart(folder, one))
    except (InvalidScenario, HarnessError) as error:
        why = error.message if isinstance(error, InvalidScenario) else str(error)
        reason = (
            f"the chart {folder.as_posix()} was not rendered, so what it deploys is not known: "
            f"{' '.join(why.split())[:300]}"
        )
        yield Text(folder.as_posix(), b"", reason, unknown=True)
