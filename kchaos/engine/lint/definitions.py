"""Validate custom resources against the definitions in the files, in the context, and in the crds/ of their charts."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING

from kchaos.models.api.ids import label
from kchaos.models.api.tree import Obj, at, drop, get, mappings
from kchaos.models.deploy.release import DEFINITION
from kchaos.models.manifests.custom_resources import group_kind, group_of
from kchaos.models.manifests.load import load
from kchaos.models.manifests.loaded import Loaded, Manifest, steps_of
from kchaos.models.manifests.notes import Note
from kchaos.models.manifests.placeholders import placeholder
from kchaos.models.manifests.references import values_at
from kchaos.properties.refusal_advice import refusal_advice

if TYPE_CHECKING:
    from kchaos.models.api.validation.field import FieldError

_HIDDEN = re.compile(r"sha256:|stand-in|ENC\[|\$[A-Z]|<path:")


class _Definitions:
    """The sound definitions of the kinds that are used. ``refused`` is None unless ``loaded`` was checked already."""

    def __init__(self, loaded: Loaded, context: Sequence[Obj], refused: Collection[str] | None = None) -> None:
        charts = (one.origin.chart(one.node) for one in loaded.custom if one.origin and not one.made)
        texts = {text.name: text for chart in charts if chart for text in chart.release.definitions}
        of_charts = load(list(texts.values()))
        everything = (*of_charts.manifests, *(Manifest(obj, "", 0, None) for obj in context), *loaded.manifests)
        found = {
            f"{get(one.obj, 'spec', 'group')}/{get(one.obj, 'spec', 'names', 'kind')}": one
            for one in everything
            if one.obj["kind"] == DEFINITION
        }
        self.notes = [note for note in of_charts.notes if note.level == "error"]
        self.by_kind: dict[str, Obj] = {}
        self.installed_once = {kind for kind, one in found.items() if one.input in texts}
        for kind in sorted(found.keys() & {group_kind(one.obj) for one in loaded.custom}):
            from kchaos.models.crd.definition import why_refused  # most runs need not load it

            one = found[kind]
            if refused is not None and one.input and kind not in self.installed_once:
                self.by_kind |= {} if one.id in refused else {kind: one.obj}
            elif not (why := why_refused(one.obj)):
                self.by_kind[kind] = one.obj
            elif one.input:
                self.notes.append(_refusal(one, why))
            else:
                self.notes.append(Note("KC312", "info", "", 0, f"{label(one.obj)} of the context is not used: {why}"))


def _refusal(one: Manifest, why: str, level: str = "error", unless: str = "") -> Note:
    diagnosis = refusal_advice(one.id, why)
    text = f"the API server refuses {label(one.obj)}{unless}: {why[:400]}"
    return one.note("KC309", level, written_path(one, diagnosis.field), text).diagnosed(diagnosis)


def written_path(one: Manifest, path: str) -> str:
    """Return a path of a server's message as the file has it: the server moves a schema that all versions share."""
    if one.obj["kind"] != DEFINITION:
        return path
    return re.sub(r"\[(\D[^]]*)\]", r'["\1"]', path.replace("spec.validation.", "spec.versions[0].schema."))


def _checked(one: Manifest, crd: Obj, old: Manifest | None = None) -> tuple[list[FieldError], list[str]]:
    """Return the errors and the unknown fields. Values that are hashed, encrypted or filled in later may be right."""
    from kchaos.models.crd.offline import judge
    from kchaos.models.crd.values import NO_PATH

    def is_sure(error: FieldError) -> bool:
        steps = () if error.path == NO_PATH else steps_of(error.path)
        shown = f"{at(one.obj, steps)} {error.value}"
        filled = any(each.path[: len(steps)] == steps for each in one.filled)
        return not (filled or _HIDDEN.search(shown) or placeholder(shown))

    errors, unknown = judge(crd, drop(one.obj, "sops"), old.obj if old else None)
    return list(filter(is_sure, errors)), [path for path in unknown if path.startswith("spec.")]


def definition_notes(loaded: Loaded, context: Sequence[Obj], refused: Collection[str]) -> Iterator[Note]:
    """Report what a definition refuses or lacks. ``refused`` has the ids of the broken ones among the manifests."""
    if not loaded.custom:
        return
    definitions, objects = _Definitions(loaded, context, refused), [*context, *(one.obj for one in loaded.manifests)]
    mutating = [obj for obj in objects if obj["kind"] == "MutatingWebhookConfiguration"]
    mutated = set(values_at(mutating, "*.webhooks.*.rules.*.apiGroups.*"))
    yield from definitions.notes
    for one in (one for one in loaded.custom if group_kind(one.obj) in definitions.by_kind and not one.is_made):
        errors, unknown = _checked(one, crd := definitions.by_kind[group_kind(one.obj)])
        for error in errors[:3]:
            if error.path != "apiVersion" and mutated & {"*", group_of(one.obj["apiVersion"])}:
                yield _refusal(one, error.message(), "warning", ", unless a mutating webhook corrects it")
            else:
                yield _refusal(one, error.message())
        yield from (_unknown_field(one, crd, path) for path in unknown if not one.recipe)  # a recipe checks its own


def _unknown_field(one: Manifest, crd: Obj, path: str) -> Note:
    *above, _, key = path.split(".")
    steps = ["schema", "openAPIV3Schema", *(step for name in (*above, key) for step in ("properties", name))]
    up = above and any(get(version, *steps) for version in mappings(crd, "spec", "versions"))
    hint = f"move it up, to {'.'.join([*above, key])}" if up else "correct it, or remove it"
    text = f"unknown field {path}, according to its CRD: kubectl and helm 4 refuse the object, and others drop it"
    return one.note("KC304", "warning", path, text, hint)


def refused_updates(old: Loaded, new: Loaded, context: Sequence[Obj], by_helm: bool) -> Iterator[Note]:
    """Report what only an upgrade shows: a rule about the old value, and a definition that helm leaves as it was."""
    before = {(one.id, one.home, one.obj["apiVersion"]): one for one in old.custom}
    pairs = [(one, before.get((one.id, one.home, one.obj["apiVersion"]))) for one in new.custom]
    if not (pairs := [(one, had) for one, had in pairs if had is None or had.obj != one.obj]):
        return
    was, now = _Definitions(old, context), _Definitions(new, context)
    for one, had in pairs:
        if (crd := now.by_kind.get(kind := group_kind(one.obj))) is None or any(_checked(one, crd)):
            continue
        for error in _checked(one, crd, had)[0][:1]:
            text = f"the API server refuses the change of {label(one.obj)}: {error.message()}"
            yield one.note("KC309", "error", error.path, text, "keep the field as it was, or replace the object")
        stays = by_helm and kind in now.installed_once and one.deployed and one.deployed.tool in ("helm", "helmfile")
        errors, unknown = _checked(one, was.by_kind[kind], had) if stays and kind in was.by_kind else ([], [])
        for path in [*(error.path for error in errors), *unknown][:1] if was.by_kind.get(kind) != crd else ():
            text = f"{path} of {label(one.obj)} needs the new CRD, but helm does not upgrade what is in crds/"
            yield one.note("KC309", "warning", path, text, "apply the chart's crds/ with kubectl before the upgrade")
