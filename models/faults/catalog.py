"""All faults and user operations that speak Kubernetes, in one catalog."""

from __future__ import annotations

from kchaos.models.cluster import Cluster
from kchaos.models.faults import (
    containers,
    controlplane,
    corruption,
    disks,
    jobs,
    links,
    network,
    nodes,
    objects,
    operations,
    partitions,
    requests,
    watches,
    webhooks,
)
from kchaos.models.faults.symbolic_targets import resolve
from kchaos.nemesis.fault import Catalog


def catalog() -> Catalog[Cluster]:
    """Return the catalog."""
    out: Catalog[Cluster] = Catalog(resolve)
    for module in (
        nodes, disks, containers, operations, objects, jobs, controlplane, requests, webhooks, watches, links, partitions, network, corruption,
    ):  # fmt: skip
        for kind in module.KINDS:
            out.add(kind)
    return out
