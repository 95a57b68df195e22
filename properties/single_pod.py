"""A workload of one pod is away whenever that pod is: why, which is what the findings are grouped by, and what to change.

One cause is one finding, whatever fault shows it. What needs another change is another cause.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from kchaos.check.property import Context
from kchaos.models.api.tree import Obj
from kchaos.models.controllers.tainteviction import stay_s
from kchaos.models.datastores import pod_spec
from kchaos.models.faults.catalog import faults_with
from kchaos.nemesis.fault import Trait
from kchaos.properties.advice import (
    BORNE,
    READY_TOO_EARLY,
    can_surge,
    containers_of,
    database,
    kept_by,
    lets_all_go,
    one_node,
    only_place,
    two_or_more,
    workload_object,
)
from kchaos.properties.advice_texts import remedy
from kchaos.properties.disruption import TOO_EARLY
from kchaos.properties.storage import kept_disk

BARE = "a bare pod"
TAKES_ALL = "a rollout takes all pods"
BY_HAND = ": after each start it waits for a person (manual_start in kchaos.yaml)"
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
UNREACHABLE: Obj = {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}


class Cause(NamedTuple):
    """Why it is away, as the root of findings; what to change; more words for the summary.

    ``earlier``: the root by which results of earlier versions know the same.
    """

    root: str
    advice: str
    earlier: str
    says: str = ""


def only_votes(context: Context, workload: str) -> bool:
    """Tell whether a workload is a member without data, such as an arbiter: one by design, and the others serve on without it."""
    obj = workload_object(context, workload)
    found = kept_by(context, obj) if obj is not None else None
    return found is not None and found.votes


def of_single(
    context: Context, workload: str, faults: Iterable[dict[str, Any]], held: bool, by_hand: bool = False
) -> Cause:
    """Return why a workload of one pod did not serve.

    ``held``: it did not serve again before the fault was healed. ``by_hand``: it needs a person after each start.
    """
    faults = list(faults)
    obj, names, earlier = (
        workload_object(context, workload),
        {one["name"] for one in faults},
        _earlier(workload, faults),
    )
    if workload.startswith("Pod/"):
        return Cause(BARE, remedy("a bare pod", more=", with two or more replicas"), earlier)
    if obj is None:
        return Cause("one pod", remedy("one pod", more="run two or more replicas"), earlier)
    if held and by_hand:
        return Cause("started by hand", remedy("started by hand"), earlier, BY_HAND)
    if names & faults_with(Trait.ROLLS) and (why := lets_all_go(context, obj)):
        return Cause(TAKES_ALL, why, "")
    claim, program = one_node(context, obj), database(context, obj)
    surges = can_surge(context, obj)
    if (
        obj["kind"] == "Deployment"
        and names & faults_with(Trait.ROLLS)
        and surges
        and not claim
        and not all("readinessProbe" in one for one in containers_of(obj))
    ):
        return Cause(TOO_EARLY, READY_TOO_EARLY, "")  # with one, a rollout would keep the old pod
    if held and names & faults_with(Trait.SILENCES_NODE) and _stays(obj):
        says = ": it tolerates that its node does not answer, and stays there"
        return Cause("stays on a dead node", remedy("stays on a dead node"), earlier, says)
    if (
        held
        and names & faults_with(Trait.SILENCES_NODE, without=Trait.FENCES_NODE)
        and (found := _on_a_dead_node(context, obj))
    ):
        return found
    if program:
        return Cause("one database", remedy("one database", program=program), earlier)
    if claim:
        return Cause("one pod with a disk", remedy("one pod with a disk", claim=claim), earlier)
    if place := only_place(context, obj, names):
        says = (
            ""
            if surges or not names & faults_with(Trait.ROLLS)
            else ": a new one can't run beside it on its node (hostPort, hostNetwork or anti-affinity)"
        )
        more = f", and {two_or_more(context, workload)}{BORNE}"
        return Cause("kept in one place", remedy("kept in one place", place=place, more=more), earlier, says)
    return Cause("one pod", remedy("one pod", more=two_or_more(context, workload)), earlier)


def _stays(obj: Obj) -> bool:
    """Tell whether pods tolerate for ever that their node is dead; of a StatefulSet's also that somebody says so, which else sets them free."""
    taints = [UNREACHABLE, *([{**UNREACHABLE, "key": OUT_OF_SERVICE}] if obj["kind"] == "StatefulSet" else [])]
    return all(stay_s({"spec": pod_spec(obj)}, [taint]) is None for taint in taints)


def _on_a_dead_node(context: Context, obj: Obj) -> Cause | None:
    """Return what keeps a replacement away until somebody says that the node is dead; None if nothing does."""
    if obj["kind"] == "StatefulSet":
        says = ": nothing replaces a StatefulSet's pod on a node that does not answer"
        return Cause(
            "held by a dead node",
            remedy("held by a dead node", what="its name and its disks"),
            "single StatefulSet replica",
            says,
        )
    if disk := kept_disk(context, obj):
        says = ": its disk stays on the dead node, and the new pod waits for it until somebody acts"
        return Cause(
            "held by a dead node",
            remedy("held by a dead node", what=f"the disk of claim {disk}"),
            "a disk stays on a dead node",
            says,
        )
    return None


def _earlier(workload: str, faults: Iterable[dict[str, Any]]) -> str:
    """Return the root that told planned faults from others, and unplanned ones of a StatefulSet from both."""
    if all(one["planned"] for one in faults) or faults_with(Trait.ROLLS) & {one["name"] for one in faults}:
        return "single replica planned"
    return "single StatefulSet replica" if workload.startswith("StatefulSet/") else "single replica unplanned"
