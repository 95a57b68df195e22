"""Plans a missing data volume: what to add to the workload, where to mount it, and what else must change."""

from __future__ import annotations

import re
from typing import NamedTuple

from kchaos.models.api.tree import Obj, get
from kchaos.models.datastores import Store, official, pod_spec

SIZE = "10Gi"
"""An initial size; only the owner knows how much is needed."""
BITNAMI = 1001
"""The user that containers of Bitnami's images run as."""
NAMES = ("data", "kept-data", "database")
"""Names for a new volume; the first unused one is chosen."""

CUSTOM_IMAGE_ADVICE = (
    ". This is a custom image: check where it writes, and whether it ships data that the new disk would hide"
)


class Plan(NamedTuple):
    """A PersistentVolumeClaim ``claim`` to mount as ``volume`` at ``mount``.

    - ``beneath``: the subPath, for programs that need an empty directory (a new disk contains ``lost+found``).
    - ``group``: the ``fsGroup`` needed for write access; 0 for none.
    - ``template``: the claim belongs in the volumeClaimTemplates of a StatefulSet.
    - ``instead``: it replaces an ephemeral volume of the same name.
    - ``moved``: a persistent volume exists but is mounted elsewhere, so only the mount changes.
    - ``hostname``: the fixed hostname that the pod needs to find its directory again.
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
    """Return the changes that make one container's data survive the loss of its pod."""
    program, spec = store.program, pod_spec(obj)
    declared = (
        program.image_volume
        if store.path == program.image_volume or store.path.startswith(f"{program.image_volume}/")
        else ""
    )
    mount = declared or store.path
    if store.beside is not None:
        return Plan("", store.beside[0], mount, moved=True)
    taken = [str(one.get("name")) for one in spec.get("volumes") or ()]
    uses = [str(one["mountPath"]) for one in _mounts(spec) if one.get("name") == store.volume]
    instead = len(set(uses)) == 1  # an emptyDir that also holds other things is kept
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
    hostname = name if program.needs_hostname and not member and "hostname" not in spec else ""
    return Plan(f"{name}-data", volume, mount, beneath, _group(spec, store), member, instead, hostname=hostname)


def _group(spec: Obj, store: Store) -> int:
    """Return the fsGroup for a new disk: that of the writing user, or 0 if the image sets ownership as root."""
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


def is_custom_image(store: Store) -> bool:
    """Return whether the image is a custom one, which may write elsewhere or ship data that a new disk would hide."""
    first = re.split(r"[-_.:@]", store.image.rpartition("/")[2])[0]
    return not official(store.program, store.image) and not {first, f"={first}"} & {*store.program.words}


def needs_statefulset(obj: Obj, store: Store) -> bool:
    """Return whether the pods are members of one database that would all share a single claim."""
    return obj.get("kind") != "StatefulSet" and not store.single


def volume_advice(obj: Obj, store: Store) -> str:
    """Return the plan as advice, including the cost of making the change."""
    if needs_statefulset(obj, store):
        return (
            f"run it as a StatefulSet, with {store.path} on a volume from volumeClaimTemplates: "
            "each member needs its own disk and name"
        )
    found = plan(obj, store)
    where = f"at {found.mount} in container {store.container}"
    if found.moved:
        return f"mount the volume {found.volume} {where}: that is where the data is written"
    size = f"(ReadWriteOnce, {SIZE} to begin with)"
    mounted = f"mounted {where}" + (
        f" with `subPath: {found.beneath}`, as a new disk is not empty" if found.beneath else ""
    )
    group = (
        f", and `fsGroup: {found.group}` in the pod's securityContext, so that it can write there"
        if found.group
        else ""
    )
    if found.template:
        instead = f" in place of the volume {found.volume}" if found.instead else ""
        return (
            f"add `{found.volume}` {size} to volumeClaimTemplates{instead}, {mounted}{group}. "
            "An existing StatefulSet rejects this change: dump the data, delete the StatefulSet and apply it again"
        )
    instead = f" in place of the volume {found.volume}" if found.instead else ""
    host = (
        f", and `hostname: {found.hostname}` in the pod's spec: its folder is named after the host"
        if found.hostname
        else ""
    )
    return (
        f"add a PersistentVolumeClaim {found.claim} {size}{instead}, "
        f"{mounted}{group}{host}{_single_writer_advice(obj)}. Dump the data first:"
        f" the change itself replaces the pod{CUSTOM_IMAGE_ADVICE if is_custom_image(store) else ''}"
    )


def _single_writer_advice(obj: Obj) -> str:
    """Return the extra advice for a workload whose pods would share one claim."""
    replicas = get(obj, "spec", "replicas", default=1)
    one = "`replicas: 1` and " if isinstance(replicas, int) and replicas > 1 else ""
    if obj.get("kind") == "Deployment" and get(obj, "spec", "strategy", "type") != "Recreate":
        return f", with {one}`strategy: {{type: Recreate}}`, as only one pod may write there"
    return f", with {one.removesuffix(' and ')}, as only one pod may write there" if one else ""
