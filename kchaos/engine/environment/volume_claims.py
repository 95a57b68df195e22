"""What objects say of their claims: which they make, which class each asks for. And what a topology file shows of the cluster."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from kchaos.hints import closest
from kchaos.models.api.tree import Obj, get
from kchaos.models.controllers.volumes_decide import BETA_CLASS

SHOWN = "kchaos.io/shown"
"""Annotation of classes and volumes that a topology file shows: the cluster has these and no others."""


def shown(obj: Obj) -> bool:
    """Tell whether an object is from a topology file."""
    return SHOWN in get(obj, "metadata", "annotations", default={})


def shows(objects: Iterable[Obj], kind: str) -> bool:
    """Tell whether a topology file shows which objects of a kind there are."""
    return any(one["kind"] == kind and shown(one) for one in objects)


def claims_in(obj: Obj) -> Iterator[tuple[str, Obj]]:
    """Yield (path, claim) of the claims that an object is, or makes for its pods."""
    if obj["kind"] == "PersistentVolumeClaim":
        yield "", obj
    for index, claim in enumerate(
        get(obj, "spec", "volumeClaimTemplates", default=()) if obj["kind"] == "StatefulSet" else ()
    ):
        yield f"spec.volumeClaimTemplates[{index}].", claim
    path, spec = pod_spec(obj)
    for index, volume in enumerate(get(spec, "volumes", default=())):
        if isinstance(claim := get(volume, "ephemeral", "volumeClaimTemplate"), dict):
            yield f"{path}.volumes[{index}].ephemeral.volumeClaimTemplate.", claim


def wanted_class(claim: Obj) -> str | None:
    """Return the name of the class that a claim asks for; None: the default one, empty: none at all."""
    found = get(claim, "metadata", "annotations", default={}).get(BETA_CLASS, get(claim, "spec", "storageClassName"))
    return found if isinstance(found, str) else None


def pod_spec(obj: Obj) -> tuple[str, Obj]:
    """Return (path, pod spec) of a Pod or of what makes pods; an empty one for everything else."""
    path = {"Pod": "spec", "CronJob": "spec.jobTemplate.spec.template.spec"}.get(obj["kind"], "spec.template.spec")
    found = get(obj, *path.split("."))
    return path, found if isinstance(found, dict) else {}


def made_claims(objects: Iterable[Obj]) -> re.Pattern[str]:
    """Return what fits ``namespace/name`` of the claims that StatefulSets make for their pods."""
    names = [
        f"{one['metadata'].get('namespace', 'default')}/{get(claim, 'metadata', 'name')}-{one['metadata'].get('name')}"
        for one in objects
        if one["kind"] == "StatefulSet"
        for claim in get(one, "spec", "volumeClaimTemplates", default=())
    ]
    return re.compile(f"(?:{'|'.join(map(re.escape, names))})-\\d+" if names else r"(?!)")


def near_claim(name: str, others: Iterable[str]) -> str:
    """Return the claim that was meant: one with nearly the same name, unless only the numbers differ; empty if there is none."""
    plain = re.sub(r"\d", "", name)
    return closest(name, [one for one in others if re.sub(r"\d", "", one) != plain], cutoff=0.8)
