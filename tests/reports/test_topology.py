"""The topology diagram draws or counts every pod, stays within its bounds, and has a matching description."""

from __future__ import annotations

import pytest

from kchaos.engine.story.timeline import UNPLACED, Moment, Place
from kchaos.reports.topology import ORDER, WIDTH, shape, states, topologies


def moment(nodes: int, zones: int, pods: int = 1, says: str = "") -> Moment:
    """Return a moment with identical nodes."""
    counts = {"ready": pods} if pods else {}
    places = [
        Place(
            name=f"node-{n}",
            zone=f"zone-{n % zones}" if zones else "",
            state="off" if says else "",
            says=says,
            pods=counts,
        )
        for n in range(nodes)
    ]
    return Moment(t=0.0, places=(*places, Place(name=UNPLACED, pods={"pending": 2})), elsewhere=3)


@pytest.mark.parametrize("zones", [0, 1, 3, 5])
@pytest.mark.parametrize("nodes", [1, 6, 12])
def test_all_nodes_are_drawn(nodes: int, zones: int) -> None:
    """Each node is drawn once, within the diagram and without overlap."""
    (found,) = topologies([moment(nodes, zones)])
    boxes = [one for one in found.rects if one.kind.startswith("node")]
    assert len(boxes) == nodes and len(found.marks) == nodes + 2
    for one in boxes:
        assert one.x >= 0 and one.x + one.width <= WIDTH and one.y + one.height <= found.height
        others = [two for two in boxes if two is not one]
        assert all(
            one.x + one.width <= two.x
            or two.x + two.width <= one.x
            or one.y + one.height <= two.y
            or two.y + two.height <= one.y
            for two in others
        )


def test_many_pods_are_counted() -> None:
    """A hundred on a node are a few marks and a number."""
    (found,) = topologies([moment(3, 3, pods=100)])
    per_node = (len(found.marks) - 2) // 3
    assert [one.text for one in found.labels if one.text.startswith("+")] == [f"+{100 - per_node}"] * 3


def test_the_description() -> None:
    """Nodes with pods or trouble, pods on no node, and how many other nodes there are."""
    (found,) = topologies([moment(2, 2, says="off")])
    assert (
        found.description
        == "node-0 (zone-0): off; 1 ready. node-1 (zone-1): off; 1 ready. on no node: 2. 3 other nodes without its pods"
    )


def test_states_differ_in_shape() -> None:
    """Each state has its own shape, except the circles, which differ by dashes and fill."""
    pods = dict.fromkeys(ORDER, 1)
    found = states([Moment(t=0.0, places=(Place(name="a", pods=pods),))])
    assert [state for state, _, _ in found] == list(ORDER)
    assert len({shape(state, 0, 0) for state in ORDER}) == 4
