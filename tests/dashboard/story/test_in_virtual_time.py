"""The ways and the waits agree with what the models then do, and a replay is told from its record."""

from contextlib import closing

import pytest

from kchaos.dashboard.network import topology
from kchaos.dashboard.network.to_service import Source, trace
from kchaos.dashboard.network.ways import ANSWERED, together
from kchaos.dashboard.story.narrator import Narrator
from kchaos.dashboard.story.waits import waits
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.session import Session
from kchaos.models.network.addresses import number
from kchaos.scenario import Scenario
from tests.support import step, system_of

APP = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 20
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "registry.example/web:1"}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
"""


@pytest.fixture(scope="module")
def booted():
    system = system_of(APP, nodes=14, zones=2)
    return system, boot(system)


@pytest.fixture
def session(booted):
    with closing(Session(*booted, Scenario(), properties=())) as found:
        yield found


def ways_from(cluster, source):
    service = cluster.control.store.get("services", "default/web")
    return trace(cluster, source, service, service["spec"]["ports"][0])


def texts(narrator):
    return [(one.first_s, one.sort.text) for one in narrator.journal.lines]


@pytest.mark.parametrize(
    "fault",
    [
        *(step(name, "node-2") for name in ("node-power-loss", "node-pause", "overlay-loss", "lease-lost")),
        step("stale-fdb", "node-1"),
        step("zone-partition", "zone-b"),
        step("container-kill", "Deployment/default/web"),
    ],
    ids=lambda one: one.do,
)
def test_the_ways_lose_what_the_traffic_of_a_run_loses(session, fault):
    cluster = session.cluster
    session.inject(fault)
    cluster.run_for(0.01 if fault.do == "container-kill" else 0.5)  # kube-proxy soon drops a lone pod
    pods = cluster.control.store.table("pods")
    sender = next(
        key for key, pod in pods.items() if pod["spec"]["nodeName"] == "node-1" and cluster.is_serving(key, "node-1")
    )
    spread = cluster.proxies["node-1"].rules["default/web"].spread
    lost = {backend.pod: share for share, backend in spread if cluster.why_fails(backend, "node-1")}
    ways = ways_from(cluster, Source("pod", sender)).ways
    failing = [one for one in ways if one.end != ANSWERED]
    assert lost and {pod for one in failing for pod in one.pods} == lost.keys()
    assert sum(one.share for one in failing) == pytest.approx(sum(lost.values()))
    assert sum(one.share for one in ways) == pytest.approx(1)
    assert [one.hops[-1].ends for one in ways] == [one.end != ANSWERED for one in ways]


def test_many_ways_and_nodes_are_put_together_by_what_is_wrong(session):
    cluster = session.cluster
    for fault in (step("node-power-loss", "node-3"), step("overlay-loss", "node-5"), step("network-delay", "node-4")):
        session.inject(fault)
    cluster.run_for(0.5)
    found = ways_from(cluster, Source("node", "node-1"))
    assert sorted(one.node for one in together(found.ways) if one.end != ANSWERED) == ["node-3", "node-5"]
    assert len(together(found.ways)) == 3
    troubles = topology.troubles(cluster)
    assert (troubles[0].kind, {*troubles[0].here, *troubles[0].there}) == ("slow", {"master-0", "node-4"})
    assert [(one.kind, one.here) for one in troubles[1:]] == [("cut", ["node-5"])]
    store = cluster.control.store
    rows = topology.rows(cluster, store.table("nodes"), store.table("pods").values(), troubles, found)
    assert [one.label for one in rows] == ["master-0", "node-1", "node-3", "node-5", "4 nodes", "6 nodes", "node-4"]
    assert sum(sum(one.pods.values()) for one in rows) == 20
    assert sum(one.answered + one.failed for one in rows) == pytest.approx(1)


@pytest.mark.parametrize("after_s", [0, 3, 7])
def test_what_is_waited_for_happens_when_it_is_due(session, after_s):
    cluster, narrator = session.cluster, Narrator(session.cluster, float)
    cluster.run_for(after_s)
    session.inject(step("node-power-loss", "node-2"))
    for waited, happens in (("marked NotReady", "marked NotReady"), ("evicted", "for a taint")):
        cluster.run_for(0.5)
        (left_s,) = {round(one.left_s, 3) for one in waits(cluster, ()) if waited in one.fact.sort.text}
        due_s = cluster.world.loop.time() + left_s
        cluster.run_to(due_s + 0.1)
        assert [at_s for at_s, text in texts(narrator) if happens in text] == [pytest.approx(due_s, abs=0.05)]


def test_a_replay_is_told_from_its_record(session):
    session.inject(step("node-power-loss", "node-2"))
    began_s = session.cluster.world.loop.time()
    session.cluster.run_for(70)
    lines = [one for one in Narrator(session.cluster, float).journal.lines if one.first_s >= began_s]
    fault, failing, marked, *_, better, end = lines
    assert fault.cause == 2 and "node-power-loss" in fault.sort.detail[0]
    assert (failing.sort.detail, failing.first_s) == (("no response",), pytest.approx(began_s, abs=0.01))
    assert "NotReady" in marked.sort.text and "succeed again" in better.sort.text and "replay ends" in end.sort.text


def test_a_service_that_is_forgotten_leaves_nothing_and_can_be_watched_again(session):
    traffic = session.cluster.traffic
    traffic.forget("default/web")
    assert not (traffic.services or traffic.outcomes() or traffic._served or traffic._written)
    traffic.watch("default/web")
    session.inject(step("node-power-loss", "node-2"))
    session.cluster.run_for(0.1)
    assert traffic.outcomes()["default/web"][1].lost.keys() == {"timeout"}


def test_no_pod_of_a_served_node_gets_the_address_of_its_bridge(session):
    kubelet, bridge = session.cluster.kubelets["node-1"], session.cluster.network.tables("node-1").bridge
    kubelet._addresses = 253  # they begin again
    assert number(kubelet._free_address()) > bridge
