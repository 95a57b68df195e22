"""Keys and values in etcd, as kube-apiserver writes them with ``--storage-media-type=application/json``.

Sources: pkg/kubeapiserver/default_storage_factory_builder.go, staging/src/k8s.io/apiserver/pkg/storage/etcd3/store.go.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Protocol

import msgspec

from kchaos.models.api.resources import BY_PLURAL
from kchaos.models.api.tree import Obj
from kchaos.models.apiserver.store import Key

PREFIX = "/registry/"
COMPACTION = "compact_rev_key"
"""The API servers write this key to agree on who compacts (storage/etcd3/compact.go)."""
ALLOCATIONS = "/kchaos/service-allocations"
"""Written with every new Service, so that two servers cannot hand out one address or node port."""
_FOLDERS = {
    **{plural: plural for plural in BY_PLURAL},
    "replicationcontrollers": "controllers",
    "endpoints": "services/endpoints",
    "services": "services/specs",
    "nodes": "minions",
    "ingresses": "ingress",
    "customresourcedefinitions": "apiextensions.k8s.io/customresourcedefinitions",
    "apiservices": "apiregistration.k8s.io/apiservices",
}
_RESOURCES = {folder: plural for plural, folder in _FOLDERS.items()}


def path_of(resource: str, key: Key) -> str:
    """Return the etcd key of an object."""
    return f"{PREFIX}{_FOLDERS[resource]}/{key}"


def object_at(path: str) -> tuple[str, Key] | None:
    """Return the resource and key of the object under an etcd key; None for keys that hold no object."""
    if not path.startswith(PREFIX):
        return None
    folder, _, key = path.removeprefix(PREFIX).partition("/")
    if folder not in _RESOURCES:
        below, _, key = key.partition("/")
        folder = f"{folder}/{below}"
    return (_RESOURCES[folder], key) if folder in _RESOURCES else None


class Transformer(Protocol):
    """Changes every value on its way to and from etcd, for example to encrypt it (apiserver/pkg/storage/value)."""

    def to_storage(self, path: str, data: bytes) -> bytes:
        """Return what etcd stores."""

    def from_storage(self, path: str, data: bytes) -> bytes:
        """Return the JSON of a stored value."""


class Codec:
    """Converts between objects and values. The resourceVersion is not stored: it is the key's revision."""

    def __init__(self, transformer: Transformer | None = None) -> None:
        self._transformer = transformer
        # Every server and the history decode each value, and objects are immutable.
        self.decode = lru_cache(maxsize=4096)(self._decode)

    def encode(self, path: str, obj: Obj) -> bytes:
        """Return the value of an object."""
        meta = {name: value for name, value in obj["metadata"].items() if name != "resourceVersion"}
        data = msgspec.json.encode({"kind": obj["kind"], "apiVersion": obj["apiVersion"], **obj, "metadata": meta})
        data += b"\n"
        return data if self._transformer is None else self._transformer.to_storage(path, data)

    def _decode(self, path: str, value: bytes, revision: int) -> Obj:
        data = value if self._transformer is None else self._transformer.from_storage(path, value)
        obj: Obj = msgspec.json.decode(data)
        obj["metadata"]["resourceVersion"] = str(revision)
        return obj
