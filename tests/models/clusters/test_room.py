import pytest

from kchaos.models.api.tree import put
from kchaos.models.clusters.room import Room
from kchaos.models.node.topology import NodeSpec, Topology
from tests.models.clusters.hub_world import thing, web

NODES = Topology(
    nodes=(
        NodeSpec(name="n1", cpu="3", pods=10),
        NodeSpec(name="n2", cpu="3", pods=10, labels={"disk": "ssd"}),
        NodeSpec(name="n3", cpu="8", taints=({"key": "gpu", "effect": "NoSchedule"},)),
    )
)
LIMITED = [{"name": "main", "image": "web", "resources": {"limits": {"memory": "16Gi"}}}]


@pytest.mark.parametrize(
    ("workload", "fits"),
    [
        (web(cpu="2"), 2),
        (web(cpu="4"), 0),
        (web(cpu="0"), 20),
        (web(nodeSelector={"disk": "ssd"}), 3),
        (web(tolerations=[{"operator": "Exists"}]), 14),
        (put(web(), LIMITED, "spec", "template", "spec", "containers"), 4),
        (thing("ConfigMap", "settings"), 0),
    ],
)
def test_replicas_fit_node_by_node(workload, fits):
    assert Room.of_topology(NODES).fits(workload) == fits


def test_pods_to_come_take_room():
    room = Room.of_topology(NODES)
    room.take(web(kind="DaemonSet"), 0)
    assert room.fits(web()) == 4
    room.take(web(), 2)
    assert (room.fits(web()), room.fits(web(cpu="2"))) == (2, 0)
