"""What objects name and nobody gives because it belongs to the cluster: it is taken to exist, so that faults are tried on the pods.

Pure. Storage and priority classes, volumes made by hand, and the claims of other applications. What a topology file shows of a kind is all there is.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kchaos.engine.environment.static_volumes import SIZE, handmade
from kchaos.engine.environment.volume_claims import (
    claims_in,
    made_claims,
    near_claim,
    pod_spec,
    shown,
    shows,
    wanted_class,
)
from kchaos.models.api.tree import Obj, get
from kchaos.models.apiserver.admission import SYSTEM_PRIORITIES, newest_default_class
from kchaos.models.storageclasses import assumed_class

DEFAULT_CLASS_MARK = "storageclass.kubernetes.io/is-default-class"
DEFAULT_CLASS: Obj = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "standard", "annotations": {DEFAULT_CLASS_MARK: "true"}},
    "provisioner": "zonal-disk.kchaos.io",
    "reclaimPolicy": "Delete",
    "volumeBindingMode": "WaitForFirstConsumer",
}
"""The class of claims that name none: a zonal disk, made where its first pod goes. Stated among the assumptions."""
ASSUMED = "taken to exist"
"""Description of a priority class that nobody gives."""


def assumed(objects: Sequence[Obj], context: Sequence[Obj]) -> list[Obj]:
    """Return what is taken to exist beside ``objects`` and ``context``: classes first, then what needs them."""
    everything = [*context, *objects]
    return [*_storage_classes(everything), *_priority_classes(everything), *handmade(everything), *_claims(everything)]


# -- storage classes -----------------------------------------------------------------------------------------------------


def _storage_classes(everything: Sequence[Obj]) -> Iterator[Obj]:
    if shows(everything, "StorageClass"):
        return
    there = [one for one in everything if one["kind"] == "StorageClass"]
    names = {one["metadata"].get("name") for one in there}
    if newest_default_class(there) is None:
        yield DEFAULT_CLASS
        names.add("standard")
    names |= {
        get(one, "spec", "storageClassName")
        for one in everything
        if one["kind"] == "PersistentVolume" and not shown(one)
    }
    wanted = [
        wanted_class(claim) for one in everything for _, claim in claims_in(one) if not get(claim, "spec", "volumeName")
    ]
    yield from (assumed_class(name) for name in dict.fromkeys(wanted) if name and name not in names)


# -- priority classes ----------------------------------------------------------------------------------------------------


def _priority_classes(everything: Sequence[Obj]) -> Iterator[Obj]:
    """Yield the classes that pods name, with the priority of pods without a class: how they compare is not known."""
    if shows(everything, "PriorityClass"):
        return
    names = {one["metadata"].get("name") for one in everything if one["kind"] == "PriorityClass"} | set(
        SYSTEM_PRIORITIES
    )
    wanted = dict.fromkeys(pod_spec(one)[1].get("priorityClassName") for one in everything)
    for name in wanted:
        if isinstance(name, str) and name and name not in names:
            yield {
                "apiVersion": "scheduling.k8s.io/v1",
                "kind": "PriorityClass",
                "metadata": {"name": name},
                "value": 0,
                "description": ASSUMED,
            }


# -- claims of others ----------------------------------------------------------------------------------------------------


def _claims(everything: Sequence[Obj]) -> Iterator[Obj]:
    """Yield the claims that pods mount and nothing here makes; one whose name nearly fits another's is taken for a mistake."""
    there: dict[str, list[str]] = {}
    for one in everything:
        if one["kind"] == "PersistentVolumeClaim":
            there.setdefault(one["metadata"].get("namespace", "default"), []).append(
                str(one["metadata"].get("name", ""))
            )
    made = made_claims(everything)
    users: dict[tuple[str, str], int] = {}
    for one in everything:
        space, (_, spec) = one["metadata"].get("namespace", "default"), pod_spec(one)
        own = [get(claim, "metadata", "name") for claim in get(one, "spec", "volumeClaimTemplates", default=())]
        for volume in get(spec, "volumes", default=()):
            name = get(volume, "persistentVolumeClaim", "claimName")
            if isinstance(name, str) and name and get(volume, "name") not in own:
                count = get(one, "spec", "replicas", default=1)
                users[space, name] = users.get((space, name), 0) + (count if isinstance(count, int) else 1)
    for (space, name), count in users.items():
        others = there.get(space, [])
        if name in others or made.fullmatch(f"{space}/{name}") or near_claim(name, others):
            continue
        mode = "ReadWriteMany" if count > 1 else "ReadWriteOnce"
        yield {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"name": name, "namespace": space},
            "spec": {"accessModes": [mode], "resources": {"requests": {"storage": SIZE}}},
        }
