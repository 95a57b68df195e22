"""Whether a workload keeps data, where, and what of it outlasts a container, a pod or a node: decided from its manifest alone.

:func:`stores` looks at every container of a workload, a Pod or a pod template; :func:`store` gives the one that matters most.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from kchaos.models.api.tree import Obj, get
from kchaos.models.data_programs import Program, program_of
from kchaos.models.manifests.redact import hashed

Configs = Mapping[str, Mapping[str, str]]
"""The data of ConfigMaps of the same namespace, by name: variables may come from there."""


class Worth(IntEnum):
    """What the loss of its data means."""

    NOTHING = 0
    """It keeps nothing: all of it is in memory."""
    AGAIN = 1
    """A cache, or what can be had again."""
    DATA = 2


class Lasts(IntEnum):
    """As long as what a path lasts: the shortest first."""

    CONTAINER = 0
    """The container's own file system: it goes at a crash too."""
    POD = 1
    """An emptyDir or an ephemeral volume."""
    NODE = 2
    """A folder or disk of one node: a pod on another one does not see it."""
    BEYOND = 3
    """A persistent volume, or a disk or share of the network: longer than all of these."""


class Store(NamedTuple):
    """What one container keeps.

    ``path``: the folder with its data, on ``volume`` (empty: the container's own file system). ``beside``: a lasting volume that is mounted
    elsewhere, as (volume, mount path): its owner means it to hold the data, and it does not. ``single``: two pods of it would be two databases. ``votes``: it is one
    of their members that only votes.
    """

    program: Program
    container: str
    image: str
    worth: Worth
    path: str
    lasts: Lasts
    volume: str
    beside: tuple[str, str] | None
    single: bool
    votes: bool = False

    @property
    def lost(self) -> bool:
        """Tell whether data that matters goes with its pod."""
        return self.worth is Worth.DATA and self.lasts <= Lasts.POD


_EPHEMERAL = ("emptyDir", "ephemeral", "configMap", "secret", "projected", "downwardAPI", "image", "gitRepo")
_ISSUED = ("secret", "cert", "spiffe")
"""Drivers that write secrets or certificates into a volume of the pod."""
_BELOW = ("", "/", "/pgdata", "/data", "/db", "/data/pgdata", "/mysql", "/postgres")
"""What people put below a mount: values of variables are known by their hashes only."""
_CLIENTS = re.compile(
    r"\b(psql|pg_dump(all)?|pg_restore|pg_basebackup|mysqldump|mysqladmin|mongosh|mongodump|mongorestore|mongoimport|redis-cli|etcdctl|sleep|tail -f)\b"
)
_SERVERS = re.compile(
    r"\b(postgres|mysqld\w*|mariadbd|mongod|redis-server|valkey-server|etcd|entrypoint|run\.sh|start)\b"
)


def stores(obj: Obj, configs: Configs | None = None) -> tuple[Store, ...]:
    """Return what the containers of a workload, Pod or pod template keep, the worst loss first; Jobs keep nothing of their own."""
    if obj.get("kind") in ("Job", "CronJob"):
        return ()
    spec = pod_spec(obj)
    volumes: dict[str, Obj] = {str(one.get("name")): one for one in spec.get("volumes") or () if isinstance(one, dict)}
    for claim in get(obj, "spec", "volumeClaimTemplates", default=()) or ():
        volumes[str(get(claim, "metadata", "name"))] = {"persistentVolumeClaim": {}}
    sidecars = [
        one
        for one in spec.get("initContainers") or ()
        if isinstance(one, dict) and one.get("restartPolicy") == "Always"
    ]
    found = []
    for container in [*(spec.get("containers") or ()), *sidecars]:
        if isinstance(container, dict) and (one := _store(obj, container, volumes, configs or {})) is not None:
            found.append(one)
    return tuple(sorted(found, key=lambda one: (-one.worth, one.lasts)))


def store(obj: Obj, configs: Configs | None = None) -> Store | None:
    """Return what a workload keeps that would be missed most, None if nothing is known of any."""
    return next(iter(stores(obj, configs)), None)


def pod_spec(obj: Obj) -> Obj:
    """Return the pod's spec of a workload or Pod."""
    template = get(obj, "spec", "template", "spec")
    found = template if isinstance(template, dict) else get(obj, "spec", default={})
    return found if isinstance(found, dict) else {}


def _store(obj: Obj, container: Obj, volumes: Mapping[str, Obj], configs: Configs) -> Store | None:
    image = str(container.get("image", ""))
    program = program_of(
        image, tuple(one.get("containerPort", 0) for one in container.get("ports") or () if isinstance(one, dict))
    )
    if program is None:
        return None
    words, env = _words(container), _variables(container, configs)
    said = f" {' '.join(words)}  {' '.join(f'{key}={value}' for key, value in env.items())} "
    if container.get("command") and _CLIENTS.search(said) and not _SERVERS.search(" ".join(words)):
        return None
    path, told = _path(program, words, env, "bitnami" in image, _lasting_mounts(container, volumes))
    lasts, volume, beside = _lies(program, container, volumes, path, told, image)
    worth = Worth.DATA if beside else _worth(program, said)  # who brings a volume wants it kept
    votes = any(_says(said, sign) for sign in program.votes)
    return Store(
        program,
        str(container.get("name", "")),
        image,
        worth,
        path,
        lasts,
        volume,
        beside,
        _single(obj, program, said),
        votes,
    )


def _words(container: Obj) -> list[str]:
    """Return what is given to the program, also where a shell starts it."""
    out: list[str] = []
    for text in [*(container.get("command") or ()), *(container.get("args") or ())]:
        try:
            parts = shlex.split(str(text), comments=True) if re.search(r"\s", str(text)) else [str(text)]
        except ValueError:  # a script in a language of its own
            parts = str(text).split()
        out += parts or [""]
    return out


def _variables(container: Obj, configs: Configs) -> dict[str, str]:
    found: dict[str, str] = {}
    for one in container.get("envFrom") or ():
        for key, value in configs.get(get(one, "configMapRef", "name", default=""), {}).items():
            found[f"{one.get('prefix') or ''}{key}"] = str(value)
    for one in container.get("env") or ():
        ref = get(one, "valueFrom", "configMapKeyRef", default={}) or {}
        given = one.get("value") if "value" in one else configs.get(ref.get("name", ""), {}).get(ref.get("key", ""), "")
        found[str(one.get("name"))] = str(given if given is not None else "")
    return found


def _lasting_mounts(container: Obj, volumes: Mapping[str, Obj]) -> list[str]:
    found = [
        one
        for one in container.get("volumeMounts") or ()
        if isinstance(one, dict) and one.get("mountPath") and not one.get("readOnly")
    ]
    return [_clean(str(one["mountPath"])) for one in found if _lasting(volumes.get(str(one.get("name")))) > Lasts.POD]


def _named(value: str, program: Program, mounts: Sequence[str]) -> str:
    """Return the folder that a variable names, also where only the hash of its value is known: empty if nothing tells it."""
    if value.startswith("/"):
        return _clean(value.partition(",")[0])
    if not value.startswith("sha256:"):
        return ""
    places = [f"{above}{below}" for above in (*mounts, *program.paths) for below in _BELOW]
    return next((_clean(one) for one in places if hashed(one) == value), mounts[0] if mounts else "")


def _path(
    program: Program, words: Sequence[str], env: Mapping[str, str], bitnami: bool, mounts: Sequence[str]
) -> tuple[str, bool]:
    """Return where the data is, and whether the manifest says so itself. ``mounts``: where lasting volumes are."""
    for flag in program.flags:
        for at, word in enumerate(words):
            if word == flag and at + 1 < len(words) and words[at + 1].startswith("/"):
                return _clean(words[at + 1]), True
            if word.startswith(f"{flag}="):
                value = word.partition("=")[2].removeprefix("path=")
                if value.startswith("/"):
                    return _clean(value.partition(",")[0]), True
    for name in program.env:
        if found := _named(env.get(name, ""), program, mounts):
            return found, True
    usual = [one for one in program.paths if one.startswith("/bitnami")] if bitnami else []
    return next(iter((*usual, *program.paths)), ""), False


def _clean(path: str) -> str:
    return path.rstrip("/") or "/"


def _under(path: str, above: str) -> bool:
    return path == above or path.startswith(above.rstrip("/") + "/")


def _lies(
    program: Program, container: Obj, volumes: Mapping[str, Obj], path: str, told: bool, image: str
) -> tuple[Lasts, str, tuple[str, str] | None]:
    """Return what the data outlasts, the volume it is on, and a lasting volume that is mounted beside it."""
    mounts = {
        _clean(str(one.get("mountPath", ""))): str(one.get("name"))
        for one in container.get("volumeMounts") or ()
        if isinstance(one, dict) and one.get("mountPath") and not one.get("readOnly")
    }
    best: tuple[Lasts, str] = (Lasts.CONTAINER, "")
    for place in (path,) if told else program.paths:
        best = max(best, _on(program, mounts, volumes, place))
    lasting = [(name, at) for at, name in mounts.items() if _lasting(volumes.get(name)) > Lasts.POD]
    if best[0] > Lasts.POD or not lasting:
        return *best, None
    if not told and not official(program, image):  # an image of its own may keep its data anywhere: the owner knows
        name, _ = lasting[0]
        return _lasting(volumes.get(name)), name, None
    return *best, lasting[0]


def _on(program: Program, mounts: Mapping[str, str], volumes: Mapping[str, Obj], place: str) -> tuple[Lasts, str]:
    """Return what one folder outlasts: by the mount that covers it, else by one inside it."""
    over = max((at for at in mounts if _under(place, at)), key=len, default=None)
    hidden = (
        over is not None
        and over != program.declares
        and _under(place, program.declares or "/-")
        and _under(program.declares, over)
    )
    if over is not None and not hidden:
        return _lasting(volumes.get(mounts[over])), mounts[over]
    inside = [(_lasting(volumes.get(name)), name) for at, name in mounts.items() if _under(at, place)]
    return max(inside, default=(Lasts.CONTAINER, ""))


def _lasting(volume: Obj | None) -> Lasts:
    """Return what is written into a volume outlasts; of one that is not declared nothing is claimed."""
    if volume is None:
        return Lasts.BEYOND
    driver = get(volume, "csi", "driver", default="")
    if any(key in volume for key in _EPHEMERAL) or set(volume) <= {"name"} or any(word in driver for word in _ISSUED):
        return Lasts.POD
    return Lasts.NODE if "hostPath" in volume else Lasts.BEYOND


def official(program: Program, image: str) -> bool:
    """Tell whether an image is the program's own, or a copy of it in another registry: its name is the program's name."""
    return "bitnami" not in image and re.sub(r"[:@].*", "", image.rpartition("/")[2]) in (*program.words, "server")


def _says(said: str, sign: str) -> bool:
    """Tell whether a sign is among arguments and variables, whose values may be hashed."""
    name, equals, value = sign.partition("=")
    return sign in said or (
        bool(equals and value) and re.fullmatch(r"[A-Z_]+", name) is not None and f" {name}={hashed(value)} " in said
    )


def _worth(program: Program, said: str) -> Worth:
    def told(signs: Sequence[str]) -> bool:
        return any(_says(said, sign) for sign in signs)

    if not program.paths or told(program.none) or (program.needs and not told(program.needs)):
        return Worth.NOTHING
    return Worth.AGAIN if program.again and not told(program.dear) else Worth.DATA


def _single(obj: Obj, program: Program, said: str) -> bool:
    """Tell whether a second pod would be a second database: but for members of one, which a StatefulSet gives their names and disks."""
    if obj.get("kind") == "DaemonSet":
        return False
    replicas, told = get(obj, "spec", "replicas", default=1), any(sign in said for sign in program.members)
    several = isinstance(replicas, int) and replicas > 1
    return not (several or told) if obj.get("kind") == "StatefulSet" else not (several and told)
