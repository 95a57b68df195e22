"""What kchaos.yaml says of things that the input does not have: a typing error there would be silent."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from kchaos.engine.inputs.settings import Settings
from kchaos.engine.simulation.boot import Boot
from kchaos.hints import did_you_mean
from kchaos.models.api.tree import Obj, get
from kchaos.models.cluster import SYSTEM_NAMESPACES
from kchaos.models.faults.jobs import SUFFIX
from kchaos.models.manifests.load import Loaded
from kchaos.models.manifests.notes import Note
from kchaos.models.node.apicall import ALL


def unknown_workloads(settings: Settings, booted: Boot, loaded: Loaded | None = None) -> Iterator[Note]:
    """Say which workloads of kchaos.yaml are not in the input: a typing error there would be silent.

    One may have no pods now: a CronJob, a Job that has ended, a Deployment of none. ``loaded`` knows those that are gone, too.
    """
    known = {tuple(key.split("/")[-2:]) for key in booted.workloads}
    stored = (obj for plural in MAKERS for obj in booted.image.store.tables.get(plural, {}).values())
    for obj in (
        *stored,
        *(one.obj for one in booted.refused),
        *(one.obj for one in (loaded.manifests if loaded is not None else ())),
    ):
        if obj["kind"] in (*_SCALED, "DaemonSet", "Job", "CronJob", "Pod") and obj["metadata"].get("name"):
            known.add((obj["metadata"].get("namespace", "default"), obj["metadata"]["name"]))
    known |= {(space, name + SUFFIX) for space, name in known}  # what a Job is called that is made by hand
    written = [(key, f"workloads.{key}") for key in settings.workloads]
    written += [
        (other, f"workloads.{key}.quorum_with")
        for key, own in settings.workloads.items()
        for other in own.get("quorum_with") or ()
    ]
    for key, place in written:
        if tuple(key.split("/")[-2:]) not in known:
            hint = did_you_mean(
                key,
                ["/".join(one) for one in sorted(known)],
                "write namespace/name of a workload in the input, or take it out",
            )
            at = settings.at(place)
            text = f"kchaos.yaml names the workload {key}, which is not in the input"
            yield Note("KC315", "warning", at.file, at.line, text, hint, f"workload/{key}")


def unknown_namespaces(settings: Settings, objects: Iterable[Obj]) -> Iterator[Note]:
    """Say which calls of kchaos.yaml ask in namespaces that are not there: they would find nothing, whatever is allowed."""
    known = dict.fromkeys(SYSTEM_NAMESPACES)
    for obj in objects:
        known[
            obj["metadata"].get("name", "") if obj["kind"] == "Namespace" else obj["metadata"].get("namespace", "")
        ] = None
    for place, own in settings.places():
        for index, call in enumerate(own.get("calls") or ()):
            space = call.get("namespace", "")
            if space in ("", ALL) or space in known:
                continue
            at = settings.at(f"{place}.calls[{index}].namespace")
            hint = did_you_mean(
                space, [one for one in known if one], "give the Namespace too, or leave it out for the pod's own"
            )
            text = f"kchaos.yaml lets pods ask in namespace {space}, in which nothing of the input is"
            yield Note("KC315", "warning", at.file, at.line, text, hint, f"calls/{space}")


def unfit_settings(settings: Settings, loaded: Loaded, seen: Iterable[str]) -> Iterator[Note]:
    """Say which quorums no workload can have, and which accepted objects there are not. ``seen``: objects of violations."""
    objects = {one.id: one.obj for one in loaded.manifests}
    for key, own in settings.workloads.items():
        quorum = own.get("quorum") if not own.get("quorum_with") else None
        for ident, obj in objects.items():
            if quorum is None or obj["kind"] not in _SCALED or ident.partition("/")[2] != key:
                continue
            count = get(obj, "spec", "replicas", default=1)
            if isinstance(count, int) and quorum > count:
                says = f"kchaos.yaml asks for a quorum of {quorum} of {key}, which has {count} replica{'s' if count != 1 else ''}: it can never serve"
                at, hint = (
                    settings.at(f"workloads.{key}.quorum"),
                    f"write {count // 2 + 1}, or leave it out for more than half",
                )
                yield Note("KC315", "warning", at.file, at.line, says, hint, f"quorum/{key}")
    known = [*objects, *(one.id for one in loaded.custom), *seen]
    names = {name for one in known for name in (one, one.partition("/")[2])}
    for index, accept in enumerate(settings.accept):
        if accept.object and accept.object not in names and accept.object.partition("/")[0] not in _MADE:
            hint = did_you_mean(
                accept.object, known, "write Kind/namespace/name of an object in the input, or take it out"
            )
            says = f"kchaos.yaml accepts findings of {accept.object}, which is not in the input"
            at = settings.at(f"accept[{index}].object")
            yield Note("KC315", "warning", at.file, at.line, says, hint, f"accept/{accept.object}")


MAKERS = (
    "deployments",
    "statefulsets",
    "daemonsets",
    "replicasets",
    "replicationcontrollers",
    "jobs",
    "cronjobs",
    "pods",
)
_SCALED = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController")
_MADE = ("Node", "Pod", "PersistentVolume", "PersistentVolumeClaim", "Cluster", "Zone", "Namespace")
"""Kinds that a run makes by itself."""
