"""Finds the files that a test names, relative to its own folder or else to pytest's rootdir."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from os import PathLike, fspath
from pathlib import Path
from typing import NamedTuple

from kchaos.check.verdict import fingerprint
from kchaos.engine.inputs.files import HelmOptions, check_namespace, read_paths
from kchaos.engine.inputs.settings.read import FILE, Settings, load_settings
from kchaos.errors import InvalidScenario
from kchaos.hints import closest
from kchaos.models.api.tree import Obj
from kchaos.models.manifests.load import Text
from kchaos.testing.arguments import json_tree

ObjectSource = str | PathLike[str] | Obj | Sequence[Obj]
LONGEST = 60
"""How many characters of a test's name are used in a file or folder name."""


class Origin(NamedTuple):
    """Where a campaign is declared: its pytest node id, and the folders in which files are looked up."""

    name: str
    folder: Path
    root: Path


class Files:
    """Resolves the paths of one test."""

    def __init__(self, folder: Path, root: Path) -> None:
        self.folder = folder
        self.bases = tuple(dict.fromkeys((folder, root)))

    def find(self, name: str) -> Path:
        """Return the path of a file, folder or glob. Raises InvalidScenario if nothing is there."""
        if not name.strip():
            raise InvalidScenario("an empty path", hint="write . for the test's own folder")
        places = [base / name for base in self.bases]
        for place in dict.fromkeys(places):
            if place.exists() or (any(char in name for char in "*?[") and any(_matches(place))):
                return place
        what = "no file matches" if any(char in name for char in "*?[") else "no such file or folder:"
        where = " or in ".join(display_path(base) for base in self.bases)
        near = next(
            (hint for place in places if (hint := _suggestion(place))),
            "paths are relative to the test file or to rootdir",
        )
        raise InvalidScenario(f"{what} {name} in {where}", hint=near)

    def texts(self, manifests: Iterable[str], helm: HelmOptions | None = None, name: str = "manifests") -> list[Text]:
        """Read paths, globs, folders and charts. A string of more than one line is YAML text itself."""
        out: dict[object, Text] = {}
        for index, one in enumerate(manifests):
            found = (
                [Text(f"{name}[{index}]", one.encode("utf-8"))]
                if "\n" in one
                else read_paths([display_path(self.find(one))], helm)
            )
            out |= {(text.name, text.data, text.home, text.namespace, text.skipped, text.only): text for text in found}
        return list(out.values())

    def settings(self, config: str, manifests: Sequence[str]) -> tuple[Settings, Path | None]:
        """Return the settings and path of the given kchaos.yaml, else of one by the manifests, test or rootdir."""
        if config:
            path = self.find(config)
            return load_settings(Path(display_path(path))), path
        for folder in (*self._beside(manifests), *self.bases):
            if (folder / FILE).is_file():
                return load_settings(Path(display_path(folder / FILE))), folder / FILE
        return Settings(), None

    def _beside(self, manifests: Sequence[str]) -> Iterator[Path]:
        for one in manifests:
            if "\n" not in one:
                place = self.find(one)
                yield place if place.is_dir() else place.parent


def texts_of(
    files: Files, what: Sequence[ObjectSource], namespace: str, method: str, helm: HelmOptions | None = None
) -> list[Text]:
    """Return paths, YAML texts and dicts as texts. ``method`` names those that are no files. Raises InvalidScenario."""
    if not isinstance(namespace, str):
        raise InvalidScenario(f"namespace is {namespace!r}", hint="write a namespace's name")
    check_namespace(namespace)
    texts: list[Text] = []
    for index, one in enumerate(what):
        if isinstance(one, (str, PathLike)):
            texts += files.texts([fspath(one)], helm, name=f"{method}[{index}]")
        else:
            if not isinstance(one, Mapping | list | tuple):
                raise InvalidScenario(
                    f"{one!r} is not a Kubernetes object", hint="give a path, YAML text, a dict, or a list of dicts"
                )
            objects = [one] if isinstance(one, Mapping) else one
            trees = [json_tree("a Kubernetes object", obj) for obj in objects]
            texts += [Text(f"{method}[{index}]", json.dumps(tree).encode("utf-8")) for tree in trees]
    return texts


def _matches(place: Path) -> Iterator[str]:
    import glob

    return glob.iglob(str(place), recursive=True)  # noqa: PTH207  (patterns may be absolute)


def display_path(path: Path) -> str:
    """Return a path relative to the current folder, for messages."""
    try:
        return Path(os.path.relpath(path)).as_posix()
    except ValueError:  # another drive
        return str(path)


def _suggestion(place: Path) -> str:

    if not place.parent.is_dir():
        return ""
    near = closest(place.name, sorted(one.name for one in place.parent.iterdir()))
    return f"did you mean {display_path(place.parent / near)}?" if near else ""


def stem_of(name: str) -> str:
    """Return a test's name as the name of a file or folder."""
    plain = re.sub(r"[^A-Za-z0-9._]+", "-", name.replace(".py::", "::")).strip("-.")
    return plain if len(plain) <= LONGEST else f"{plain[:LONGEST]}-{fingerprint(name, '')[:8]}"
