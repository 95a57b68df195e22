"""Reads as much of etcd's bbolt database as the verdict needs. Only its two meta pages have a checksum."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

import msgspec

from kchaos.wal.wire import Malformed, Source

_PAGE, _META = struct.Struct("<QHHI"), struct.Struct("<IIIIQQQQQQ")
_BRANCH_ITEM, _LEAF_ITEM = struct.Struct("<IIQ"), struct.Struct("<IIII")
_MAGIC, _FORMAT, _BRANCH, _LEAF = 0xED0CDAED, 2, 1, 2
_BUCKET_HEADER_BYTES, _ITEM_BYTES = 16, 16
_PAGE_SIZES = tuple(1024 << shift for shift in range(7))
_MOST_BYTES = 2**24
"""Bounds the buckets that are read whole, which have a few short values."""


class Peer(msgspec.Struct, frozen=True, rename={"urls": "peerURLs", "learner": "isLearner"}):
    """A member, as etcd stores it."""

    id: int
    name: str = ""
    urls: tuple[str, ...] | None = None
    learner: bool = False


@dataclass(frozen=True)
class Database:
    """What a database file says."""

    index: int = 0
    """The consistent index: the last entry that was applied to it."""
    version: str = ""
    members: tuple[Peer, ...] = ()
    damage: str = ""
    opens: bool = True
    """False if no version of etcd gets past the damage."""
    one_meta_page: bool = False
    empty: bool = False


class _Meta(NamedTuple):
    transaction: int
    page_bytes: int
    root: int
    pages: int


def read_database(source: Source, every_page: bool = True) -> Database:
    """Read a database. ``every_page`` also checks the structure of the buckets that the verdict doesn't need."""
    if not len(source):
        return Database(empty=True)
    first = _meta(source, 0)
    second = next(filter(None, (_meta(source, at) for at in ((first.page_bytes,) if first else _PAGE_SIZES))), None)
    meta = max(filter(None, (first, second)), default=None)
    if meta is None:
        return Database(damage="both meta pages are invalid", opens=False)
    tree, version = _Tree(source, meta), ""
    try:
        buckets = tree.items(meta.root.to_bytes(8, "little"))
        cluster, own, members = (
            tree.items(buckets.pop(name)) if name in buckets else {} for name in (b"cluster", b"meta", b"members")
        )
        version = cluster.get(b"clusterVersion", b"").decode()
        peers = tuple(msgspec.json.decode(one, type=Peer) for one in members.values())
        (index,) = struct.unpack(">Q", own.get(b"consistent_index", bytes(8)))
        for bucket in buckets.values() if every_page else ():
            for _ in tree.leaves(bucket):
                pass
    except (ValueError, struct.error, msgspec.DecodeError) as error:
        why = str(error) if isinstance(error, Malformed) else f"a page holds invalid data: {error}"
        return Database(version=version, damage=why, opens=not tree.cut_off)
    return Database(index, version, peers, one_meta_page=not (first and second))


def _meta(source: Source, at: int) -> _Meta | None:
    data = source[at + _PAGE.size : at + _PAGE.size + _META.size]
    if len(data) < _META.size:
        return None
    magic, version, page_bytes, _, root, _, _, pages, transaction, checksum = _META.unpack(data)
    fnv = 0xCBF29CE484222325
    for byte in data[:-8]:
        fnv = (fnv ^ byte) * 0x100000001B3 % 2**64
    valid = (magic, version, checksum) == (_MAGIC, _FORMAT, fnv) and page_bytes in _PAGE_SIZES
    return _Meta(transaction, page_bytes, root, pages) if valid else None


class _Tree:
    def __init__(self, source: Source, meta: _Meta) -> None:
        self._source, self._meta = source, meta
        self._seen = bytearray(min(meta.pages, len(source) // meta.page_bytes))
        self.cut_off = False

    def items(self, bucket: bytes) -> dict[bytes, bytes]:
        found, total = {}, 0
        for source, at, key_bytes, value_bytes in self.leaves(bucket):
            total += _ITEM_BYTES + key_bytes + value_bytes
            if total > _MOST_BYTES:
                raise Malformed("a bucket is far too large")
            found[source[at : at + key_bytes]] = source[at + key_bytes : at + key_bytes + value_bytes]
        return found

    def leaves(self, bucket: bytes) -> Iterator[tuple[Source, int, int, int]]:
        """Yield where each key is, its size and the size of its value."""
        root = int.from_bytes(bucket[:8], "little")
        source = self._source if root else bucket[_BUCKET_HEADER_BYTES:]  # a small bucket holds its own page
        waiting = [root]
        while waiting:
            page = waiting.pop()
            if root:
                self._visit(page)
            start = page * self._meta.page_bytes
            at = start + _PAGE.size
            named, kind, count, more = _PAGE.unpack(source[start:at])
            if named != page or kind not in ((_BRANCH, _LEAF) if root else (_LEAF,)):
                raise Malformed(f"page {page} has an invalid header")
            table = source[at : at + count * _ITEM_BYTES]
            if kind == _BRANCH:
                waiting += [child for _, _, child in _BRANCH_ITEM.iter_unpack(table)]
                continue
            end = min(start + (more + 1) * self._meta.page_bytes, len(source))
            for _, distance, key_bytes, value_bytes in _LEAF_ITEM.iter_unpack(table):
                if not key_bytes or at + distance + key_bytes + value_bytes > end:
                    raise Malformed(f"page {page} has an invalid key")
                yield source, at + distance, key_bytes, value_bytes
                at += _ITEM_BYTES

    def _visit(self, page: int) -> None:
        if page >= len(self._seen):
            self.cut_off = True
            raise Malformed(f"it ends before page {page}")
        if self._seen[page]:
            raise Malformed(f"page {page} is used twice")
        self._seen[page] = 1
