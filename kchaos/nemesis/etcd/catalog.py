"""All faults of a real etcd, by name."""

from __future__ import annotations

from kchaos.nemesis.etcd import clients, links, processes, replace
from kchaos.nemesis.etcd.target import Target, resolve
from kchaos.nemesis.fault import Catalog


def catalog() -> Catalog[Target]:
    """Return the catalog of fault kinds, network faults first."""
    found: Catalog[Target] = Catalog(resolve)
    for kind in (*links.KINDS, *processes.KINDS):
        found.add(kind)
    return found


def catalog_with_clients() -> Catalog[Target]:
    """Return :func:`catalog` plus the faults of clients' links and the replacement of a member."""
    found = catalog()
    for kind in (*clients.KINDS, *replace.KINDS):
        found.add(kind)
    return found
