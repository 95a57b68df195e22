"""Finds the applications in a repository: charts, the outermost kustomizations, and folders of manifests.

Files are only searched for the kinds that they name. Parsing them all would take as long as some runs, and a file with
a mistake must still count, so that its run reports it.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from kchaos.engine.inputs.files import SUFFIXES
from kchaos.engine.inputs.gitops import (
    KUSTOMIZATION,
    Kustomization,
    included,
    is_library,
    read_kustomization,
    real_path,
)
from kchaos.engine.inputs.helm_releases import releases
from kchaos.engine.inputs.settings import FILE as SETTINGS
from kchaos.models.manifests.custom_resources import pod_creator
from kchaos.models.manifests.load import Text
from kchaos.models.manifests.text import decode

_KIND = re.compile(r"""\bkind["']?\s*:\s*["']?([A-Z]\w*)""")
_VERSION = re.compile(r"""\bapiVersion["']?\s*:\s*["']?([\w./-]+)""")
_WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Job", "CronJob", "Pod")
_PARTS = ("Service", "ConfigMap", "Secret", "PersistentVolumeClaim", "PodDisruptionBudget")
"""Kinds that belong to some workload, unlike a Namespace or a role."""
_OWN_FILES = (".scenario.json", ".case.json", "result.json", "unfinished.json")
_FOREIGN_FOLDERS = ("node_modules", "kchaos-corpus")


class FoundApplication(NamedTuple):
    """What to pass to `kchaos run`: a folder, or some files in ``folder``. ``workloads`` is an estimate."""

    folder: Path
    paths: tuple[Path, ...]
    workloads: int

    @property
    def place(self) -> Path:
        """Return the path that the application is named after."""
        return self.paths[0] if len(self.paths) == 1 else self.folder


class Found(NamedTuple):
    """The applications, and the folders with Kubernetes objects that belong to none."""

    applications: list[FoundApplication]
    left_out: list[Path]


class _File(NamedTuple):
    """A file of manifests. ``charts`` are those in the repository that its releases deploy."""

    path: Path
    workloads: int
    parts: bool = False
    charts: tuple[Path, ...] = ()


class _Folder(NamedTuple):
    path: Path
    files: list[_File]
    below: list[_Folder]
    chart: bool = False
    kustomization: Kustomization | None = None
    settings: bool = False

    def all(self) -> Iterator[_Folder]:
        yield self
        for one in self.below:
            yield from one.all()


def find_applications(root: Path, without: Collection[Path] = ()) -> Found:
    """Return what is below a folder, in the order of the paths. The files and folders ``without`` are not looked at."""
    top = _scan(root, {real_path(one) for one in without})
    finder = _Finder(top)
    found = [*finder.kustomizations(), *finder.manifests(top)]
    found += finder.charts()
    return Found(sorted(found, key=lambda one: one.place), finder.left_out())


def _scan(folder: Path, without: Collection[Path]) -> _Folder:
    try:
        paths = [one for one in sorted(folder.iterdir()) if one.name[0] != "." and real_path(one) not in without]
    except OSError:
        return _Folder(folder, [], [], settings=True)  # it counts as an application, whose run fails
    if os.path.isfile(folder / "Chart.yaml"):  # noqa: PTH113  (it never raises)
        return _Folder(folder, [], [], chart=True)
    kustomization = next((read_kustomization(one) for one in paths if one.name in KUSTOMIZATION), None)
    folders = [one for one in paths if os.path.isdir(one) and not one.is_symlink()]  # noqa: PTH112  (it never raises)
    files = (
        _file(one) for one in paths if _may_hold_objects(one) and not (kustomization and one.name in KUSTOMIZATION)
    )
    return _Folder(
        folder,
        [one for one in files if one is not None],
        [_scan(one, without) for one in folders if one.name not in _FOREIGN_FOLDERS],
        kustomization=kustomization,
        settings=folder / SETTINGS in paths,
    )


def _may_hold_objects(path: Path) -> bool:
    return path.suffix.lower() in SUFFIXES and path.name != SETTINGS and not path.name.endswith(_OWN_FILES)


def _file(path: Path) -> _File | None:
    """Return what a file holds, or None if that is no Kubernetes object."""
    try:
        data = path.read_bytes() if path.is_file() else b""
    except OSError:
        return _File(path, 1)
    text = decode(data)[0]
    kinds, versions = _KIND.findall(text), set(_VERSION.findall(text))
    if not kinds or not versions:
        return None
    charts = tuple(real_path(one.chart) for one in releases([Text(path.as_posix(), data)]))
    custom = {kind for kind in set(kinds) for one in versions if (by := pod_creator(one, kind)) and not by.deploys}
    # Autoscalers and policies name kinds of workloads too, but have no containers.
    built_in = _WORKLOADS if "containers" in text else ()
    workloads = sum(kind in built_in or kind in custom for kind in kinds) + len(charts)
    return _File(path, workloads, any(kind in _PARTS for kind in kinds), charts)


class _Finder:
    """Hands out the files of one repository to applications."""

    def __init__(self, top: _Folder) -> None:
        self._top = top
        self._kustomized = [one for one in top.all() if one.kustomization is not None]
        self._taken: set[Path] = set()
        """The files that are read as a part of some application, and the charts that these deploy."""
        self._listed = {
            path for one in self._kustomized if one.kustomization for path in one.kustomization.listed_files
        }

    def kustomizations(self) -> Iterator[FoundApplication]:
        """Yield those that no other includes. One at the top that only lists folders is the index of the repository."""
        found = [(one, one.kustomization) for one in self._kustomized if one.kustomization is not None]
        found = [(folder, one) for folder, one in found if not (folder is self._top and _is_index(one))]
        inner = {path for _, one in found for path in (*one.below, *one.components)}
        for folder, one in found:
            if real_path(folder.path) in inner or one.component:
                continue
            closure = included(one)
            files = [file for part in closure for path in part.files if (file := _file(path)) is not None]
            workloads = sum(file.workloads for file in files)
            if workloads or folder.settings or any(_is_opaque(part) for part in closure):
                self._take(files)
                self._taken.update(path for part in closure for path in part.helpers)
                yield FoundApplication(folder.path, (folder.path,), workloads)

    def manifests(self, folder: _Folder) -> Iterator[FoundApplication]:
        """Yield the applications that consist of plain files."""
        if folder.kustomization is not None and folder is not self._top:
            return
        if self._is_one(folder):
            files = [file for one in folder.all() for file in self._free(one)]
            yield FoundApplication(folder.path, (folder.path,), self._take(files))
            return
        files = self._free(folder) if folder.kustomization is None else []
        if self._each_for_itself(folder, files):
            yield from (FoundApplication(folder.path, (one.path,), self._take([one])) for one in files if one.workloads)
        elif any(one.workloads for one in files):
            yield FoundApplication(folder.path, tuple(one.path for one in files), self._take(files))
        for one in folder.below:
            yield from self.manifests(one)

    def _is_one(self, folder: _Folder) -> bool:
        """Return whether a folder, with all that is below it, is one application of plain files."""
        below = [inner for one in folder.below for inner in one.all()]
        if any(one.chart or one.kustomization for one in (folder, *below)) or any(one.settings for one in below):
            return False
        own = self._free(folder)
        if self._each_for_itself(folder, own):
            return False
        groups = [own, *([file for inner in one.all() for file in self._free(inner)] for one in folder.below)]
        running = [files for files in groups if any(one.workloads for one in files)]
        if folder is self._top:
            return len(running) == 1 and (own in running or _has_parts_only(groups))
        return own in running or folder.settings or (bool(running) and _has_parts_only(groups))

    def _each_for_itself(self, folder: _Folder, files: Sequence[_File]) -> bool:
        """Return whether each file is an application: whole ones at the top, or releases of charts anywhere."""
        running = [one for one in files if one.workloads]
        if len(running) < 2 or _has_parts_only([[one] for one in files]):
            return False
        return folder is self._top or all(one.charts for one in running)

    def charts(self) -> Iterator[FoundApplication]:
        """Yield the charts that no application deploys with values of its own. Call it last."""
        vendored = [one.path for one in self._kustomized if one.kustomization and one.kustomization.remote]
        for one in self._top.all():
            if not one.chart or real_path(one.path) in self._taken or is_library(one.path):
                continue
            if not any(folder in one.path.parents for folder in vendored):
                templates = (_file(path) for path in one.path.rglob("*.yaml"))
                yield FoundApplication(one.path, (one.path,), sum(file.workloads for file in templates if file))

    def left_out(self) -> list[Path]:
        """Return the folders that have manifests, none of which an application reads."""
        return [
            one.path
            for one in self._top.all()
            if one.files and not any(real_path(file.path) in self._taken for file in one.files)
        ]

    def _free(self, folder: _Folder) -> list[_File]:
        return [one for one in folder.files if real_path(one.path) not in self._listed]

    def _take(self, files: Sequence[_File]) -> int:
        """Note that an application reads these files. Return their workloads."""
        self._taken.update(path for one in files for path in (real_path(one.path), *one.charts))
        return sum(one.workloads for one in files)


def _has_parts_only(groups: Sequence[Sequence[_File]]) -> bool:
    """Return whether a group has Services or the like but no workload: then files are sorted by kind."""
    return any(any(one.parts for one in files) and not any(one.workloads for one in files) for files in groups)


def _is_index(one: Kustomization) -> bool:
    return one.plain and len(one.below) > 1 and not (one.namespace or one.generated)


def _is_opaque(one: Kustomization) -> bool:
    """Return whether only rendering can tell what a kustomization deploys, or why it is broken."""
    empty = not (one.plain or one.below or one.files or one.helpers or one.generated or one.component)
    return bool(one.remote) or empty or not all(os.path.lexists(path) for path in one.files)
