"""The volume that a workload lacks for its data: what to add, where to mount it, and what else must change with it."""

from __future__ import annotations

import re
from typing import NamedTuple

from kchaos.models.api.tree import Obj, get
from kchaos.models.datastores import Store, official, pod_spec

SIZE = "10Gi"
"""A size to begin with: only the owner knows how much there will be."""
BITNAMI = 1001
"""The user that containers of Bitnami's images run as."""
NAMES = ("data", "kept-data", "database")
"""How a new volume is called, if that name is free."""

OWN = (
    ". The image is not the program's own: see where it writes, and whether it brings data that the new disk would hide"
)


class Plan(NamedTuple):
    """A claim ``claim``, mounted as ``volume`` at ``mount``. ``template``: it belongs among the volumeClaimTemplates of a StatefulSet.

    ``instead``: a volume of that name is there and does not last. ``moved``: a lasting one is there and mounted elsewhere: only the mount changes.
    ``beneath``: the folder on the disk that is mounted, where a program wants an empty one and a new disk has ``lost+found``.
    ``group``: ``fsGroup`` that lets it write, 0 if it needs none. ``hostname``: what the pod must be called to find its folder again.
    """

    claim: str
    volume: str
    mount: str
    beneath: str = ""
    group: int = 0
    template: bool = False
    instead: bool = False
    moved: bool = False
    hostname: str = ""


def plan(obj: Obj, store: Store) -> Plan:
    """Return what a workload or Pod needs so that the data of one container outlasts its pods."""
    program, spec = store.program, pod_spec(obj)
    declared = (
        program.declares if store.path == program.declares or store.path.startswith(f"{program.declares}/") else ""
    )
    mount = declared or store.path
    if store.beside is not None:
        return Plan("", store.beside[0], mount, moved=True)
    taken = [str(one.get("name")) for one in spec.get("volumes") or ()]
    uses = [str(one["mountPath"]) for one in _mounts(spec) if one.get("name") == store.volume]
    instead = len(set(uses)) == 1  # what else is on an emptyDir stays there
    volume = (
        store.volume
        if instead
        else next((one for one in (*NAMES, f"{store.container}-data") if one not in taken), f"{store.container}-kept")
    )
    if instead:  # its mounts are right as they are
        mount = uses[0]
    beneath = "data" if program.beneath and "bitnami" not in store.image and mount == store.path and not instead else ""
    name = str(get(obj, "metadata", "name", default="data"))
    member = obj.get("kind") == "StatefulSet"
    hostname = name if program.hosted and not member and "hostname" not in spec else ""
    return Plan(f"{name}-data", volume, mount, beneath, _group(spec, store), member, instead, hostname=hostname)


def _group(spec: Obj, store: Store) -> int:
    """Return the group that a new disk must belong to: that of who writes, unless the image's own start sees to it as root."""
    if get(spec, "securityContext", "fsGroup") is not None:
        return 0
    container: Obj = next((one for one in spec.get("containers") or () if one.get("name") == store.container), {})
    user = (
        get(container, "securityContext", "runAsUser", default=get(spec, "securityContext", "runAsUser", default=0))
        or 0
    )
    return int(user) or (BITNAMI if "bitnami" in store.image else store.program.group)


def _mounts(spec: Obj) -> list[Obj]:
    some = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    return [mount for one in some for mount in one.get("volumeMounts") or ()]


def own_image(store: Store) -> bool:
    """Tell whether somebody built upon the program's image: it may write elsewhere, and bring data that a new disk hides."""
    first = re.split(r"[-_.:@]", store.image.rpartition("/")[2])[0]
    return not official(store.program, store.image) and not {first, f"={first}"} & {*store.program.words}


def members(obj: Obj, store: Store) -> bool:
    """Tell whether pods are members of one database and nothing gives each its own disk: a claim would be shared by all."""
    return obj.get("kind") != "StatefulSet" and not store.single


def words(obj: Obj, store: Store) -> str:
    """Return the same as advice, with what the change itself costs."""
    if members(obj, store):
        return f"run it as a StatefulSet, with {store.path} on a volume of its volumeClaimTemplates: each member needs a disk and a name of its own"
    found = plan(obj, store)
    where = f"at {found.mount} in container {store.container}"
    if found.moved:
        return f"mount the volume {found.volume} {where}: that is where the data is written"
    size = f"(ReadWriteOnce, {SIZE} to begin with)"
    mounted = f"mounted {where}" + (
        f" with `subPath: {found.beneath}`, as a new disk is not empty" if found.beneath else ""
    )
    group = (
        f", and `fsGroup: {found.group}` in the pod's securityContext, so that it may write there"
        if found.group
        else ""
    )
    if found.template:
        instead = f" in place of the volume {found.volume}" if found.instead else ""
        return (
            f"add `{found.volume}` {size} to volumeClaimTemplates{instead}, {mounted}{group}. A StatefulSet that exists does not take"
            " this change: dump the data, delete it and apply it again"
        )
    instead = f" in place of the volume {found.volume}" if found.instead else ""
    host = (
        f", and `hostname: {found.hostname}` in the pod's spec: its folder is named after the host"
        if found.hostname
        else ""
    )
    return (
        f"add a PersistentVolumeClaim {found.claim} {size}{instead}, {mounted}{group}{host}{_alone(obj)}. Dump the data first:"
        f" the change itself makes a new pod{OWN if own_image(store) else ''}"
    )


def _alone(obj: Obj) -> str:
    """Return what else a workload needs whose pods would share one claim."""
    replicas = get(obj, "spec", "replicas", default=1)
    one = "`replicas: 1` and " if isinstance(replicas, int) and replicas > 1 else ""
    if obj.get("kind") == "Deployment" and get(obj, "spec", "strategy", "type") != "Recreate":
        return f", with {one}`strategy: {{type: Recreate}}`, as only one pod may write there"
    return f", with {one.removesuffix(' and ')}, as only one pod may write there" if one else ""
