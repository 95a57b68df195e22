"""Reads the objects that the paths of --crds, --sample and --role name, with the real values of Secrets."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from kchaos.engine.inputs.document import read_document
from kchaos.engine.inputs.files import KUSTOMIZATION, HelmOptions, read_paths
from kchaos.errors import InvalidScenario, Location
from kchaos.models.manifests.load import Manifest, Text, load
from kchaos.models.manifests.notes import Note

Warn = Callable[[str], None]

_ONLY_LISTS = {"apiVersion", "kind", "metadata", "resources", "bases", "configurations"}
_ONLY_PATCHES = {*_ONLY_LISTS, "patches", "patchesStrategicMerge", "patchesJson6902"}


def place_of(one: Manifest) -> str:
    """Return ``file:line``."""
    return f"{one.file}:{one.line}"


def read_objects(paths: Sequence[str], namespace: str, warn: Warn, needed: Sequence[str] = ()) -> list[Manifest]:
    """Return the objects in their order, also those that are declared twice. Raises InvalidScenario.

    With ``needed``, a mistake in an object of any other kind is only a warning.
    """
    found: list[Manifest] = []
    counts: dict[str, int] = {}
    # A shell's config/samples/*.yaml names the kustomization beside its own files.
    for path in [one for one in paths if Path(one).name not in KUSTOMIZATION] or paths:
        for text in _texts(path, namespace, warn, ()):
            if text.name not in counts:
                objects = _objects(text, namespace, warn, needed)
                counts[text.name] = len(objects)
                found += objects
            counts[f"given {path}"] = counts.get(f"given {path}", 0) + counts[text.name]
        if not counts.get(f"given {path}"):
            hint = "give YAML or JSON manifests, a folder, a kustomization or a chart"
            raise InvalidScenario("there is no Kubernetes object in it", location=Location(path), hint=hint)
    return found


def _objects(text: Text, namespace: str, warn: Warn, needed: Sequence[str]) -> list[Manifest]:
    loaded = load([text], namespace, redacted=False)
    for note in loaded.notes:
        where = Location(note.file, note.line)
        if note.level == "error" and _stops(note, needed):
            raise InvalidScenario(note.message.partition("; kchaos goes on")[0], location=where, hint=note.hint)
        if note.level != "info" and not (needed and note.rule == "KC308"):  # no image is ever pulled
            warn(f"{where}: {note.message}" + (f" ({note.hint})" if note.hint else ""))
    return sorted((*loaded.manifests, *loaded.custom), key=lambda one: one.line)


def _stops(note: Note, needed: Sequence[str]) -> bool:
    if not needed:
        return True
    if note.object:
        return note.object.partition("/")[0] in needed and note.rule != "KC304"
    return note.rule != "KC302"  # a patch of kustomize may be no whole object


def _texts(path: str, namespace: str, warn: Warn, above: tuple[Path, ...]) -> Iterator[Text]:
    """Read a path. The files of a kustomization that only lists them are read as they are, and so keep their lines."""
    folder = Path(path).parent if Path(path).name in KUSTOMIZATION and Path(path).is_file() else Path(path)
    file = next((folder / name for name in KUSTOMIZATION if path and (folder / name).is_file()), None)
    if file is None:
        helm = HelmOptions(namespace=namespace, flags=("--include-crds",))
        yield from read_paths([path], helm)
        return
    document = read_document(file)[1]
    content = document.value if document and isinstance(document.value, dict) else {}
    used = {key for key, value in content.items() if value}
    parts = [content.get(key) or [] for key in ("bases", "resources")]
    listed = [folder / str(one) for part in parts for one in (part if isinstance(part, list) else [part])]
    local = all(one.exists() for one in listed) and folder.resolve() not in above
    can_render = shutil.which("kubectl") or shutil.which("kustomize")
    if not local or not used <= (_ONLY_LISTS if can_render else _ONLY_PATCHES):
        yield from read_paths([str(folder)])
        return
    if not used <= _ONLY_LISTS:
        warn(f"{file}: its patches are left out, since neither kubectl nor kustomize is installed")
    for one in listed:
        yield from _texts(str(one), namespace, warn, (*above, folder.resolve()))
