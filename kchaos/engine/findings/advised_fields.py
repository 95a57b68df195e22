"""Finds the fields of a diagnosis in the user's objects, and which value of a chart, or which patch, sets them."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from kchaos.check.diagnosis import Diagnosis
from kchaos.models.api.tree import Obj, at
from kchaos.models.api.workloads import pod_path
from kchaos.models.manifests.load import Manifest
from kchaos.models.manifests.loaded import steps_of
from kchaos.properties.advice_texts import POD


def located(diagnosis: Diagnosis, about: str, rule: str, manifests: Mapping[str, Manifest]) -> Diagnosis:
    """Return a diagnosis with a kind and an object, and with its fields as that object spells them."""
    found = replace(diagnosis, kind=diagnosis.kind or rule, object=diagnosis.object or about)
    if found.object not in manifests:
        return found
    field, *others = (
        _in_object(path, manifests[found.object].obj, found) for path in (found.field, *found.other_fields)
    )
    return replace(found, field=field, other_fields=tuple(dict.fromkeys(path for path in others if path != field)))


def _in_object(path: str, obj: Obj, diagnosis: Diagnosis) -> str:
    if obj["kind"] in ("Pod", "CronJob") and path.startswith(POD):
        path = ".".join(pod_path(obj)) + path.removeprefix(POD)
    elif obj["kind"] == "CronJob" and path and at(obj, ("spec", "jobTemplate", *steps_of(path))) is not None:
        path = f"spec.jobTemplate.{path}"
    above, any_item, below = path.partition("[*]")
    items = at(obj, steps_of(above)) if any_item else None
    wanted = diagnosis.values.get("container") or diagnosis.values.get("webhook")
    places = [index for index, item in enumerate(items or ()) if wanted in (None, item.get("name"))]
    return f"{above}[{places[0]}]{below}" if len(places) == 1 else path


def set_by(diagnosis: Diagnosis, manifests: Mapping[str, Manifest]) -> str:
    """Return what sets the first of a diagnosis' fields for which that is known; or ""."""
    found = manifests.get(diagnosis.object)
    if found is None or not found.origin:
        return ""
    written = (path for path in diagnosis.fields if found.node_at(path))
    return next(filter(None, map(found.set_by, written)), "")
