"""Nodes that workloads select by labels of their cluster's own: they are taken to exist, as storage classes are.

Which pools of nodes there are, belongs to the cluster and stands in no manifest. What a kubelet says of itself (system, architecture) does not:
who selects a value that no node has made a mistake, or needs ``--topology``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from kchaos.engine.environment.volume_claims import pod_spec
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.validation.names import dns_subdomain
from kchaos.models.controllers.volumes_decide import HOSTNAME, ZONE
from kchaos.models.scheduler.nodefilters import node_terms
from kchaos.models.topology import NodeSpec, default_labels, zone_name

REGION = "topology.kubernetes.io/region"
OF_KUBELETS = ("kubernetes.io/os", "kubernetes.io/arch", "beta.kubernetes.io/os", "beta.kubernetes.io/arch")
FEWEST = 3
"""Nodes of a pool: while two are drained there is one left, as nobody knows how small it really is."""


class Pool(NamedTuple):
    """Nodes with labels that somebody selects. ``by``: who, in words; ``objects``: all who select them."""

    labels: dict[str, str]
    by: str
    objects: list[Obj]


def selected(objects: Sequence[Obj], nodes: Sequence[NodeSpec]) -> list[Pool]:
    """Return the pools of nodes that pods (and local volumes) select and ``nodes`` do not have, in the order of the files."""
    have = [(default_labels(node), node.name) for node in nodes]
    found: list[Pool] = []
    for obj in objects:
        wanted, terms = _selection(obj)
        if not _readable(terms):
            continue
        labels = wanted | _of_term(terms[0]) if terms else wanted
        if not labels or any(_matches(wanted, terms, one) for one in have):
            continue
        fits = next((pool for pool in found if _matches(wanted, terms, _node(pool.labels))), None)
        if fits is not None:
            fits.objects.append(obj)
        elif dns_subdomain(labels.get(HOSTNAME, "node")):
            continue  # no node can have this name
        elif not any(key in labels for key in OF_KUBELETS) and _matches(wanted, terms, _node(labels)):
            found.append(Pool(labels, f"{obj['kind']} {obj['metadata'].get('name', '')}", [obj]))
    return found


def nodes_of(
    pool: Pool, first: int, zones: int, like: NodeSpec, needed: Callable[[Sequence[Obj]], int]
) -> tuple[NodeSpec, ...]:
    """Return a pool's nodes, enough for whoever selects them, and one or more a zone; one if it is selected by name, as large as it takes.

    ``like``: a usual node, with whole CPUs and GiB.
    """
    own = {key: value for key, value in pool.labels.items() if key not in (HOSTNAME, ZONE, REGION)}
    region = pool.labels.get(REGION, like.region)
    if HOSTNAME in pool.labels:
        zone, size = pool.labels.get(ZONE, like.zone), needed(pool.objects)
        cpu, memory = str(int(like.cpu) * size), f"{int(like.memory.removesuffix('Gi')) * size}Gi"
        return (
            NodeSpec(
                name=pool.labels[HOSTNAME],
                zone=zone,
                region=region,
                cpu=cpu,
                memory=memory,
                pods=like.pods * size,
                labels=own,
            ),
        )
    count = max(FEWEST, 0 if ZONE in pool.labels else zones, needed(pool.objects))
    return tuple(
        NodeSpec(
            name=f"node-{first + index}",
            zone=pool.labels.get(ZONE) or zone_name(index % zones, zones),
            region=region,
            cpu=like.cpu,
            memory=like.memory,
            labels=own,
        )
        for index in range(count)
    )


def in_words(pool: Pool, count: int) -> str:
    """Return a pool in words: how many nodes, what they are selected by, and who does."""
    labels = " and ".join(f"{key}={value}" for key, value in pool.labels.items())
    return f"{count} with {labels} (for {pool.by})"


def _selection(obj: Obj) -> tuple[dict[str, str], list[Obj]]:
    """Return (nodeSelector, terms of which one must hold) of what an object needs of its node."""
    if obj["kind"] == "PersistentVolume":
        return {}, get(obj, "spec", "nodeAffinity", "required", "nodeSelectorTerms", default=[])
    spec = pod_spec(obj)[1]
    terms = get(
        spec,
        "affinity",
        "nodeAffinity",
        "requiredDuringSchedulingIgnoredDuringExecution",
        "nodeSelectorTerms",
        default=[],
    )
    return {key: str(value) for key, value in (spec.get("nodeSelector") or {}).items()}, terms


def _readable(terms: list[Obj]) -> bool:
    """Tell whether terms mean anything; the API server refuses the others, and its words are shown."""
    try:
        return not terms or node_terms(terms) is not None
    except (KeyError, ValueError):
        return False


def _of_term(term: Obj) -> dict[str, str]:
    """Return labels that would fulfil a term; what they must not be is left to the test afterwards."""
    asked = [one for one in term.get("matchExpressions") or () if one["operator"] in ("In", "Exists")]
    return {one["key"]: (one.get("values") or ["true"])[0] for one in asked}


def _node(labels: dict[str, str]) -> tuple[dict[str, str], str]:
    return default_labels(NodeSpec(name=labels.get(HOSTNAME, "node"), labels=labels)), labels.get(HOSTNAME, "node")


def _matches(wanted: dict[str, str], terms: list[Obj], node: tuple[dict[str, str], str]) -> bool:
    labels, name = node
    return all(labels.get(key) == value for key, value in wanted.items()) and (
        not terms or node_terms(terms)(labels, name)
    )
