"""Infers from a manifest where a workload stores data, and whether it survives the loss of a container, pod or node.

:func:`stores` examines every container of a workload, Pod or pod template; :func:`store` returns the most important
one.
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


class Importance(IntEnum):
    """How much the loss of a container's data matters."""

    NOTHING = 0
    """It stores nothing: everything is in memory."""
    AGAIN = 1
    """A cache, or data that can be rebuilt."""
    DATA = 2


class Lifetime(IntEnum):
    """The lifetime of the data at a path, shortest first."""

    CONTAINER = 0
    """The container's own file system, which is lost even when the container crashes."""
    POD = 1
    """An emptyDir or an ephemeral volume."""
    NODE = 2
    """A directory or disk of one node, which pods on other nodes cannot see."""
    PERSISTENT = 3
    """A persistent volume, network disk or share, which outlives all of the above."""


class Store(NamedTuple):
    """The data that one container stores.

    - ``path``, ``volume``: the data directory and its volume (empty for the container's own file system).
    - ``beside``: (volume, mount path) of a persistent volume that is meant for the data but is mounted elsewhere.
    - ``single``: two pods would be two separate databases.
    - ``votes``: it is a database member that only votes.
    """

    program: Program
    container: str
    image: str
    worth: Importance
    path: str
    lasts: Lifetime
    volume: str
    beside: tuple[str, str] | None
    single: bool
    votes: bool = False

    @property
    def lost(self) -> bool:
        """Return whether important data is lost when the pod is deleted."""
        return self.worth is Importance.DATA and self.lasts <= Lifetime.POD


_EPHEMERAL = ("emptyDir", "ephemeral", "configMap", "secret", "projected", "downwardAPI", "image", "gitRepo")
_SECRET_DRIVERS = ("secret", "cert", "spiffe")
"""Drivers that write secrets or certificates into a volume of the pod."""
_SUBDIRECTORIES = ("", "/", "/pgdata", "/data", "/db", "/data/pgdata", "/mysql", "/postgres")
"""Common subdirectories of a mount. They are tried in turn, because only the hashes of variable values are known."""
_CLIENTS = re.compile(
    r"\b(psql|pg_dump(all)?|pg_restore|pg_basebackup|mysqldump|mysqladmin|"
    r"mongosh|mongodump|mongorestore|mongoimport|redis-cli|etcdctl|sleep|tail -f)\b"
)
_SERVERS = re.compile(
    r"\b(postgres|mysqld\w*|mariadbd|mongod|redis-server|valkey-server|etcd|entrypoint|run\.sh|start)\b"
)


def stores(obj: Obj, configs: Configs | None = None) -> tuple[Store, ...]:
    """Return the data stores of a workload, Pod or pod template, worst possible loss first. Jobs have none."""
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
    """Return the workload's most important data store, or None if it has no known store."""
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
    words, env = _command_line(container), _variables(container, configs)
    settings = f" {' '.join(words)}  {' '.join(f'{key}={value}' for key, value in env.items())} "
    if container.get("command") and _CLIENTS.search(settings) and not _SERVERS.search(" ".join(words)):
        return None
    path, explicit = _path(program, words, env, "bitnami" in image, _persistent_mounts(container, volumes))
    lasts, volume, beside = _locate_data(program, container, volumes, path, explicit, image)
    worth = Importance.DATA if beside else _worth(program, settings)  # a persistent volume shows that the data matters
    votes = any(_has_marker(settings, marker) for marker in program.votes)
    return Store(
        program,
        str(container.get("name", "")),
        image,
        worth,
        path,
        lasts,
        volume,
        beside,
        _single(obj, program, settings),
        votes,
    )


def _command_line(container: Obj) -> list[str]:
    """Return the words of a container's command line, including those inside a shell command."""
    out: list[str] = []
    for text in [*(container.get("command") or ()), *(container.get("args") or ())]:
        try:
            parts = shlex.split(str(text), comments=True) if re.search(r"\s", str(text)) else [str(text)]
        except ValueError:  # not shell syntax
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


def _persistent_mounts(container: Obj, volumes: Mapping[str, Obj]) -> list[str]:
    found = [
        one
        for one in container.get("volumeMounts") or ()
        if isinstance(one, dict) and one.get("mountPath") and not one.get("readOnly")
    ]
    return [
        _clean(str(one["mountPath"])) for one in found if _lifetime(volumes.get(str(one.get("name")))) > Lifetime.POD
    ]


def _directory_from(value: str, program: Program, mounts: Sequence[str]) -> str:
    """Return the directory that a variable's value or its hash refers to, or an empty string if unknown."""
    if value.startswith("/"):
        return _clean(value.partition(",")[0])
    if not value.startswith("sha256:"):
        return ""
    places = [f"{above}{below}" for above in (*mounts, *program.paths) for below in _SUBDIRECTORIES]
    return next((_clean(one) for one in places if hashed(one) == value), mounts[0] if mounts else "")


def _path(
    program: Program, words: Sequence[str], env: Mapping[str, str], bitnami: bool, mounts: Sequence[str]
) -> tuple[str, bool]:
    """Return the data directory and whether the manifest sets it. ``mounts`` are the paths of persistent volumes."""
    for flag in program.flags:
        for at, word in enumerate(words):
            if word == flag and at + 1 < len(words) and words[at + 1].startswith("/"):
                return _clean(words[at + 1]), True
            if word.startswith(f"{flag}="):
                value = word.partition("=")[2].removeprefix("path=")
                if value.startswith("/"):
                    return _clean(value.partition(",")[0]), True
    for name in program.env:
        if found := _directory_from(env.get(name, ""), program, mounts):
            return found, True
    usual = [one for one in program.paths if one.startswith("/bitnami")] if bitnami else []
    return next(iter((*usual, *program.paths)), ""), False


def _clean(path: str) -> str:
    return path.rstrip("/") or "/"


def _under(path: str, above: str) -> bool:
    return path == above or path.startswith(above.rstrip("/") + "/")


def _locate_data(
    program: Program, container: Obj, volumes: Mapping[str, Obj], path: str, explicit: bool, image: str
) -> tuple[Lifetime, str, tuple[str, str] | None]:
    """Return the data's lifetime, its volume, and any persistent volume that is mounted at the wrong path."""
    mounts = {
        _clean(str(one.get("mountPath", ""))): str(one.get("name"))
        for one in container.get("volumeMounts") or ()
        if isinstance(one, dict) and one.get("mountPath") and not one.get("readOnly")
    }
    best: tuple[Lifetime, str] = (Lifetime.CONTAINER, "")
    for place in (path,) if explicit else program.paths:
        best = max(best, _storage_of(program, mounts, volumes, place))
    persistent = [(name, at) for at, name in mounts.items() if _lifetime(volumes.get(name)) > Lifetime.POD]
    if best[0] > Lifetime.POD or not persistent:
        return *best, None
    if not explicit and not official(program, image):  # a custom image may store data anywhere: trust the mount
        name, _ = persistent[0]
        return _lifetime(volumes.get(name)), name, None
    return *best, persistent[0]


def _storage_of(
    program: Program, mounts: Mapping[str, str], volumes: Mapping[str, Obj], place: str
) -> tuple[Lifetime, str]:
    """Return a directory's lifetime and volume, from the mount that covers it or else from a mount inside it."""
    over = max((at for at in mounts if _under(place, at)), key=len, default=None)
    hidden = (
        over is not None
        and over != program.image_volume
        and _under(place, program.image_volume or "/-")
        and _under(program.image_volume, over)
    )
    if over is not None and not hidden:
        return _lifetime(volumes.get(mounts[over])), mounts[over]
    inside = [(_lifetime(volumes.get(name)), name) for at, name in mounts.items() if _under(at, place)]
    return max(inside, default=(Lifetime.CONTAINER, ""))


def _lifetime(volume: Obj | None) -> Lifetime:
    """Return the lifetime of a volume's data. An undeclared volume is assumed to be persistent."""
    if volume is None:
        return Lifetime.PERSISTENT
    driver = get(volume, "csi", "driver", default="")
    if (
        any(key in volume for key in _EPHEMERAL)
        or set(volume) <= {"name"}
        or any(word in driver for word in _SECRET_DRIVERS)
    ):
        return Lifetime.POD
    return Lifetime.NODE if "hostPath" in volume else Lifetime.PERSISTENT


def official(program: Program, image: str) -> bool:
    """Return whether an image has the program's plain name: the official image, or a mirror of it."""
    return "bitnami" not in image and re.sub(r"[:@].*", "", image.rpartition("/")[2]) in (*program.words, "server")


def _has_marker(settings: str, marker: str) -> bool:
    """Return whether a marker occurs in the arguments and variables, whose values may be hashed."""
    name, equals, value = marker.partition("=")
    return marker in settings or (
        bool(equals and value)
        and re.fullmatch(r"[A-Z_]+", name) is not None
        and f" {name}={hashed(value)} " in settings
    )


def _worth(program: Program, settings: str) -> Importance:
    def has_any(markers: Sequence[str]) -> bool:
        return any(_has_marker(settings, marker) for marker in markers)

    if not program.paths or has_any(program.stateless_if) or (program.stateful_if and not has_any(program.stateful_if)):
        return Importance.NOTHING
    return Importance.AGAIN if program.rebuildable and not has_any(program.important_if) else Importance.DATA


def _single(obj: Obj, program: Program, settings: str) -> bool:
    """Return whether a second pod would be a separate database, rather than another member of the same one.

    Members usually get their names and disks from a StatefulSet.
    """
    if obj.get("kind") == "DaemonSet":
        return False
    replicas, clustered = get(obj, "spec", "replicas", default=1), any(marker in settings for marker in program.members)
    several = isinstance(replicas, int) and replicas > 1
    return not (several or clustered) if obj.get("kind") == "StatefulSet" else not (several and clustered)
