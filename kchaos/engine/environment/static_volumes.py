"""Volumes that an administrator makes by hand: those that claims name, and those of classes that nobody provisions.

Pure. They belong to the cluster, so they are taken to exist. Where the files or the topology bring volumes for such a claim, these are all there are.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from kchaos.engine.environment.volume_claims import claims_in, near_claim, shown, shows, wanted_class
from kchaos.models.api.ids import object_id
from kchaos.models.api.pods import labels, notes_of
from kchaos.models.api.tree import Obj, get, put
from kchaos.models.autoscalers import autoscalers, replicas_of
from kchaos.models.controllers.volumes_decide import (
    HOSTNAME,
    NO_PROVISIONER,
    PROVISIONED_BY,
    ZONE,
    asked,
    claim_key,
    claims_of,
    class_of,
    many_nodes,
    reserved_for,
    size_of,
    unfit,
)
from kchaos.models.storageclasses import OWN, Sort, sort_of

SIZE = "10Gi"
"""Of a claim that does not say."""
SPARE = 2
"""Pods of a StatefulSet that may come on top of its replicas, each with a claim of its own."""
_REACH = {Sort.ZONAL: ZONE, Sort.NODE: HOSTNAME}


class Want(NamedTuple):
    """A claim whose volume nobody provisions: who has it, where in that object, and the names of the claims that come of it."""

    owner: Obj
    path: str
    claim: Obj
    names: tuple[str, ...]
    local: bool
    """Of a class that nobody provisions: that is how disks of nodes are given (https://kubernetes.io/docs/concepts/storage/storage-classes/#local)."""

    @property
    def volume(self) -> str:
        """Return the volume that it names, empty if it takes any that fits."""
        return str(get(self.claim, "spec", "volumeName") or "")

    @property
    def space(self) -> str:
        """Return the namespace."""
        return str(get(self.owner, "metadata", "namespace", default="default"))

    @property
    def words(self) -> str:
        """Return which claim it is."""
        name = get(self.claim, "metadata", "name", default="")
        return f"claim {name}" + (f" of StatefulSet {self.owner['metadata'].get('name')}" if self.path else "")

    @property
    def sort(self) -> Sort:
        """Return what sort of volume it is taken for."""
        found = sort_of(" ".join((wanted_class(self.claim) or "", self.volume)).strip())
        return Sort.SHARED if many_nodes(self.claim) else Sort.NODE if self.local and found is Sort.ZONAL else found


def wants(everything: Sequence[Obj]) -> Iterator[Want]:
    """Yield the claims that wait for a volume made by hand."""
    classes = {
        one["metadata"].get("name"): one.get("provisioner") for one in everything if one["kind"] == "StorageClass"
    }
    by_hand = {"", *(name for name, provisioner in classes.items() if provisioner == NO_PROVISIONER)}
    by_hand |= {
        class_of(one) for one in everything if one["kind"] == "PersistentVolume" and not shown(one)
    } - classes.keys()
    scaled = autoscalers(everything)
    for one in everything:
        for path, claim in claims_in(one):
            if "ephemeral" in path or not (get(claim, "spec", "volumeName") or wanted_class(claim) in by_hand):
                continue
            name, local = (
                str(get(claim, "metadata", "name", default="")),
                classes.get(wanted_class(claim)) == NO_PROVISIONER,
            )
            if not name:
                continue  # of generateName: nobody can reserve a volume for it
            if not path:
                yield Want(one, path, claim, (name,), local)
                continue
            count = get(one, "spec", "replicas", default=1)
            count = (
                replicas_of(scaled.get(object_id(one, "default"), ()), count if isinstance(count, int) else 1) + SPARE
            )
            first = get(one, "spec", "ordinals", "start", default=0)
            yield Want(
                one,
                path,
                claim,
                tuple(f"{name}-{one['metadata'].get('name')}-{first + n}" for n in range(count)),
                local,
            )


class Given(NamedTuple):
    """The volumes that there are, by name, and what all claims together ask for: classes, and volumes by name."""

    volumes: dict[str, Obj]
    named: set[str | None]
    classes: set[str | None]

    @classmethod
    def of(cls, everything: Sequence[Obj]) -> Given:
        """Look everything through, once for all claims."""
        claims = [claim for one in everything for _, claim in claims_in(one)]
        volumes = {str(one["metadata"].get("name")): one for one in everything if one["kind"] == "PersistentVolume"}
        return cls(volumes, {get(one, "spec", "volumeName") for one in claims}, {wanted_class(one) for one in claims})


def brought(want: Want, given: Given) -> list[Obj]:
    """Return the volumes of the files that are meant for a claim, whether they fit or not."""
    if want.volume:
        meant = want.volume if want.volume in given.volumes else near_claim(want.volume, given.volumes)
        return [given.volumes[meant]] if meant else []
    classes = given.classes - {wanted_class(want.claim)}
    keys = [f"{want.space}/{name}" for name in want.names]
    free = [
        one
        for name, one in given.volumes.items()
        if name not in given.named and (not claim_key(one) or claim_key(one) in keys)
    ]
    return [one for one in free if class_of(one) not in classes]


def handmade(everything: Sequence[Obj]) -> Iterator[Obj]:
    """Yield the volumes that are taken to exist, each reserved for its claim."""
    if shows(everything, "PersistentVolume"):
        return
    given = Given.of(everything)
    for want in wants(everything):
        if brought(want, given):
            continue
        for name in want.names[: 1 if want.volume else None]:
            made = want.volume or f"{want.space}.{name}"
            spec = {
                "capacity": {"storage": SIZE if asked(want.claim) == "0" else asked(want.claim)},
                "accessModes": get(want.claim, "spec", "accessModes", default=["ReadWriteOnce"]),
                "volumeMode": get(want.claim, "spec", "volumeMode", default="Filesystem"),
                "claimRef": {
                    "apiVersion": "v1",
                    "kind": "PersistentVolumeClaim",
                    "namespace": want.space,
                    "name": name,
                },
                "persistentVolumeReclaimPolicy": "Retain",
                "storageClassName": wanted_class(want.claim) or "",
                "csi": {"driver": f"{want.sort.name.lower()}.{OWN}", "volumeHandle": made},
            }
            yield {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": made}, "spec": spec}


def settled(volumes: Iterable[Obj], pods: Iterable[Obj], nodes: Mapping[str, Obj]) -> Iterator[Obj]:
    """Yield the assumed disks of a zone or node as they are once their pods run: an administrator makes them where these may run."""
    homes = {key: str(pod["spec"]["nodeName"]) for pod in pods if pod["spec"].get("nodeName") for key in claims_of(pod)}
    for one in volumes:
        driver, node = str(get(one, "spec", "csi", "driver", default="")), nodes.get(homes.get(claim_key(one), ""))
        label = (
            _REACH.get(sort_of(driver)) if driver.endswith(f".{OWN}") and PROVISIONED_BY not in notes_of(one) else None
        )
        if label is None or node is None or one["spec"].get("nodeAffinity") or label not in labels(node):
            continue
        term = {"matchExpressions": [{"key": label, "operator": "In", "values": [labels(node)[label]]}]}
        yield put(one, {"required": {"nodeSelectorTerms": [term]}}, "spec", "nodeAffinity")


def why_unbound(want: Want, claim: Obj, given: Given, volumes: Mapping[str, Obj]) -> tuple[str, str]:
    """Return why a claim that the cluster holds has no volume, and what to write instead. ``volumes``: those of the cluster."""
    there = [
        volumes[str(one["metadata"]["name"])] for one in brought(want, given) if one["metadata"].get("name") in volumes
    ]
    if want.volume and want.volume not in volumes:
        near = [str(one["metadata"]["name"]) for one in there]
        where = "the topology" if any(map(shown, volumes.values())) else "the files"
        return (
            f"PersistentVolume {want.volume}, which it names, is not in {where}",
            f"did you mean {near[0]}?" if near else "write one that exists",
        )
    taken = [one for one in there if claim_key(one) and not reserved_for(one, claim)]
    for one in there:
        if one not in taken:
            says, hint = _differs(one, claim)
            return f"PersistentVolume {one['metadata']['name']} does not fit: {says}", hint
    if taken:
        return (
            f"each of the {len(taken)} PersistentVolumes for it has another claim",
            "add a PersistentVolume for each pod",
        )
    return "the topology shows no PersistentVolume for it", "add one, or name a StorageClass that makes one"


def _differs(volume: Obj, claim: Obj) -> tuple[str, str]:
    """Return in which way a volume does not fit a claim, and what to write."""
    modes = [", ".join(one["spec"].get("accessModes") or ()) for one in (volume, claim)]
    kinds = [class_of(one) or '""' for one in (volume, claim)]
    return {
        "requested PV is too small": (
            f"it has {size_of(volume)}, the claim asks for {asked(claim)}",
            "ask for no more than it has",
        ),
        "storageClassName does not match": (
            f"its storageClassName is {kinds[0]}, that of the claim {kinds[1]}",
            f"write storageClassName: {kinds[0]} in the claim",
        ),
        "incompatible accessMode": (
            f"its accessModes are {modes[0]}, the claim asks for {modes[1]}",
            f"write accessModes: [{modes[0]}] in the claim",
        ),
        "incompatible volumeMode": ("its volumeMode is another one", "write the same volumeMode in both"),
    }.get(unfit(volume, claim), ("its labels are not those that the claim selects", "give it these labels"))
