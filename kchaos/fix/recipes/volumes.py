"""The recipe for data that is lost with its pod: a PVC, its mount, and the settings needed to find the data again.

:mod:`kchaos.models.datastores.data_volume` decides what is needed; this module turns that into edits.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from kchaos.fix.edits import Edit, Op
from kchaos.fix.weakness import EditedObjects, Option, Weakness, pod_path
from kchaos.fix.yaml_edits import FieldPath
from kchaos.models.api.tree import Obj, get
from kchaos.models.datastores.data_volume import SIZE, Plan, needs_statefulset, plan
from kchaos.models.datastores.detect import Importance, Store, store

NEEDS_DUMP = "a dump of the existing data: the change recreates the pods"
NEEDS = f"a default StorageClass that provisions disks, and {NEEDS_DUMP}"
NEEDS_RECREATION = (
    "a default StorageClass that provisions disks, and a recreated StatefulSet: dump the data and delete it first, "
    "as its claims can't be changed"
)
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": SIZE}}}


def persistent_volume(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Give a database a persistent volume where it writes."""
    obj = scene.obj(subject)
    found = store(obj, scene.config_maps(subject), scene.programs) if obj is not None else None
    if (
        obj is None
        or found is None
        or found.worth is not Importance.DATA
        or needs_statefulset(obj, found)
        or found.guessed
    ):
        return
    wanted = plan(obj, found)
    if wanted.moved:
        edits = (*_moved(subject, obj, found, wanted), *_sub_paths(subject, obj, wanted))
        yield Option(f"the volume {wanted.volume} where the data is", edits, "", NEEDS_DUMP)
    elif wanted.template:
        yield Option("a volume for each member", tuple(_templates(subject, obj, found, wanted)), "", NEEDS_RECREATION)
    else:
        yield Option("a volume for the data", tuple(_claim(subject, obj, found, wanted, scene)), "", NEEDS)


def _container(obj: Obj, found: Store) -> tuple[FieldPath, Obj]:
    for key in ("containers", "initContainers"):
        path = (*pod_path(obj), key)
        for index, one in enumerate(get(obj, *path, default=()) or ()):
            if one.get("name") == found.container:
                return (*path, index), one
    raise LookupError(found.container)


def _moved(subject: str, obj: Obj, found: Store, wanted: Plan) -> Iterator[Edit]:
    path, container = _container(obj, found)
    for index, mount in enumerate(container.get("volumeMounts") or ()):
        if mount["name"] == wanted.volume:
            yield Edit(Op.SET, subject, (*path, "volumeMounts", index, "mountPath"), wanted.mount)
            return


def _sub_paths(subject: str, obj: Obj, wanted: Plan) -> Iterator[Edit]:
    """Give all mounts of the volume the subPath, so that the containers still share their files."""
    for key in ("containers", "initContainers") if wanted.beneath else ():
        for at, container in enumerate(get(obj, *pod_path(obj), key, default=())):
            for index, mount in enumerate(container.get("volumeMounts") or ()):
                if mount["name"] == wanted.volume:
                    path = (*pod_path(obj), key, at, "volumeMounts", index, "subPath")
                    yield Edit(Op.SET, subject, path, wanted.beneath)


def _mounted(subject: str, obj: Obj, found: Store, wanted: Plan) -> Iterator[Edit]:
    """Yield the edits for the mount, unless an ephemeral volume's mount is reused, and for write permission."""
    if wanted.instead:
        yield from _sub_paths(subject, obj, wanted)
    else:
        mount = {
            "name": wanted.volume,
            "mountPath": wanted.mount,
            **({"subPath": wanted.beneath} if wanted.beneath else {}),
        }
        path, container = _container(obj, found)
        there = [one["mountPath"].rstrip("/") for one in container.get("volumeMounts") or ()]
        if wanted.mount in there:
            yield Edit(Op.SET, subject, (*path, "volumeMounts", there.index(wanted.mount)), mount)
        else:
            yield Edit(Op.APPEND, subject, (*path, "volumeMounts"), mount)
    if wanted.group:
        yield Edit(Op.SET, subject, (*pod_path(obj), "securityContext", "fsGroup"), wanted.group)


def _templates(subject: str, obj: Obj, found: Store, wanted: Plan) -> Iterator[Edit]:
    volumes = (*pod_path(obj), "volumes")
    if wanted.instead:
        rest = [one for one in get(obj, *volumes, default=()) if one["name"] != wanted.volume]
        yield Edit(Op.SET, subject, volumes, rest) if rest else Edit(Op.REMOVE, subject, volumes)
    yield from _mounted(subject, obj, found, wanted)
    yield Edit(
        Op.APPEND, subject, ("spec", "volumeClaimTemplates"), {"metadata": {"name": wanted.volume}, "spec": CLAIM}
    )


def _claim(subject: str, obj: Obj, found: Store, wanted: Plan, scene: EditedObjects) -> Iterator[Edit]:
    space = {"namespace": subject.split("/")[1]} if scene.states_namespace(subject) else {}
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": wanted.claim, **space},
        "spec": CLAIM,
    }
    yield Edit(Op.ADD, subject, (), claim)
    volumes, volume = (
        (*pod_path(obj), "volumes"),
        {"name": wanted.volume, "persistentVolumeClaim": {"claimName": wanted.claim}},
    )
    if wanted.instead:
        index = next(i for i, one in enumerate(get(obj, *volumes, default=())) if one["name"] == wanted.volume)
        yield Edit(Op.SET, subject, (*volumes, index), volume)
    else:
        yield Edit(Op.APPEND, subject, volumes, volume)
    yield from _mounted(subject, obj, found, wanted)
    if wanted.hostname:
        yield Edit(Op.SET, subject, (*pod_path(obj), "hostname"), wanted.hostname)
    if get(obj, "spec", "replicas", default=1) > 1:
        yield Edit(Op.SET, subject, ("spec", "replicas"), 1)
    if obj["kind"] == "Deployment" and get(obj, "spec", "strategy", "type") != "Recreate":
        yield _recreate(subject, obj)


def _recreate(subject: str, obj: Obj) -> Edit:
    """Return the edit that stops the old pod before the new one needs the disk."""
    before: Any = get(obj, "spec", "strategy")
    return (
        Edit(Op.SET, subject, ("spec", "strategy"), {"type": "Recreate"})
        if before is not None
        else Edit(Op.SET, subject, ("spec", "strategy", "type"), "Recreate")
    )
