"""Objects that the manifests refer to but that belong to the cluster. They are assumed to exist, so that pods run.

These are storage and priority classes, static volumes, and the claims of other applications. Nothing is assumed for a
kind that a topology file lists. This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kchaos.engine.environment.static_volumes import SIZE, assumed_static_volumes
from kchaos.engine.environment.volume_claims import (
    claims_in,
    generated_claims,
    is_from_topology,
    near_claim,
    topology_lists,
    wanted_class,
)
from kchaos.models.api.storage_classes import DEFAULT_CLASS, assumed_class
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import pod_spec
from kchaos.models.apiserver.admission import ASSUMED, SYSTEM_PRIORITIES, newest_default_class


def objects_to_assume(objects: Sequence[Obj], context: Sequence[Obj]) -> list[Obj]:
    """Return the objects assumed to exist besides ``objects`` and ``context``, classes first."""
    everything = [*context, *objects]
    return [
        *_storage_classes(everything),
        *_priority_classes(everything),
        *assumed_static_volumes(everything),
        *_claims(everything),
    ]


# -- storage classes ---------------------------------------------------------------------------------------------------


def _storage_classes(everything: Sequence[Obj]) -> Iterator[Obj]:
    if topology_lists(everything, "StorageClass"):
        return
    existing = [one for one in everything if one["kind"] == "StorageClass"]
    names = {one["metadata"].get("name") for one in existing}
    if newest_default_class(existing) is None:
        yield DEFAULT_CLASS
        names.add("standard")
    names |= {
        get(one, "spec", "storageClassName")
        for one in everything
        if one["kind"] == "PersistentVolume" and not is_from_topology(one)
    }
    wanted = [
        wanted_class(claim) for one in everything for _, claim in claims_in(one) if not get(claim, "spec", "volumeName")
    ]
    yield from (assumed_class(name) for name in dict.fromkeys(wanted) if name and name not in names)


# -- priority classes --------------------------------------------------------------------------------------------------


def _priority_classes(everything: Sequence[Obj]) -> Iterator[Obj]:
    """Yield the missing classes that pods name. Their real values are unknown, so all get the default priority."""
    if topology_lists(everything, "PriorityClass"):
        return
    names = {one["metadata"].get("name") for one in everything if one["kind"] == "PriorityClass"} | set(
        SYSTEM_PRIORITIES
    )
    wanted = dict.fromkeys(pod_spec(one).get("priorityClassName") for one in everything)
    for name in wanted:
        if isinstance(name, str) and name and name not in names:
            yield {
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": {"name": name},
                "value": 0,
                "description": ASSUMED,
            }


# -- claims of other applications --------------------------------------------------------------------------------------


def _claims(everything: Sequence[Obj]) -> Iterator[Obj]:
    """Yield the claims that pods mount and the input does not create, unless the name looks like a typo."""
    existing: dict[str, list[str]] = {}
    for one in everything:
        if one["kind"] == "PersistentVolumeClaim":
            existing.setdefault(one["metadata"].get("namespace", "default"), []).append(
                str(one["metadata"].get("name", ""))
            )
    generated = generated_claims(everything)
    users: dict[tuple[str, str], int] = {}
    for one in everything:
        space, spec = one["metadata"].get("namespace", "default"), pod_spec(one)
        templates = [get(claim, "metadata", "name") for claim in get(one, "spec", "volumeClaimTemplates", default=())]
        for volume in get(spec, "volumes", default=()):
            name = get(volume, "persistentVolumeClaim", "claimName")
            if isinstance(name, str) and name and get(volume, "name") not in templates:
                count = get(one, "spec", "replicas", default=1)
                users[space, name] = users.get((space, name), 0) + (count if isinstance(count, int) else 1)
    for (space, name), count in users.items():
        others = existing.get(space, [])
        if name in others or generated.fullmatch(f"{space}/{name}") or near_claim(name, others):
            continue
        mode = "ReadWriteMany" if count > 1 else "ReadWriteOnce"
        yield {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": space},
            "spec": {"accessModes": [mode], "resources": {"requests": {"storage": SIZE}}},
        }
