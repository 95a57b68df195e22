"""`--clusters` is read as it is meant, and each mistake gets its line and what to write."""

import pytest

from kchaos.engine.environment.node_options import NodeOptions, choose_nodes
from kchaos.engine.environment.nodes import nodes_from_file
from kchaos.engine.modes.clusters.inputs.layout_file import read_clusters
from kchaos.engine.modes.clusters.inputs.read import spread_of
from kchaos.engine.request import RunRequest
from kchaos.errors import InvalidScenario
from kchaos.models.manifests.load import Text

TWO = "clusters:\n- {name: paris, region: eu}\n- {name: ohio, region: us}\n"
FULL = """clusters:
  - name: paris
    region: eu
    provider: aws
    labels: {env: prod}
    taints: [{key: new, effect: NoSchedule}]
    nodes: 2
    cpu: 4
    masters: 3
  - {name: ohio, region: us, zones: 2, memory: 16Gi}
  - {name: osaka, region: asia, nodes: [{name: big, zone: z1, cpu: "64"}]}
links: [[us, eu], [us, asia]]
hub: {cluster: ohio, toleration_s: 30}
dns: {ttl_s: 5}
"""
DUMP = """apiVersion: v1
kind: List
items:
- apiVersion: cluster.karmada.io/v1alpha1
  kind: Cluster
  metadata: {name: paris, labels: {env: prod}, uid: "1"}
  spec:
    region: eu
    provider: aws
    zones: [eu-1, eu-2]
    syncMode: Push
    taints:
    - {key: cluster.karmada.io/not-ready, effect: NoSchedule}
    - {key: new, effect: NoSchedule, timeAdded: "2026-01-01T00:00:00Z"}
  status:
    nodeSummary: {readyNum: 4, totalNum: 4}
    resourceSummary:
      allocatable: {cpu: "14", memory: 64Gi, pods: "440", nvidia.com/gpu: "2", hugepages-2Mi: "0"}
- apiVersion: cluster.karmada.io/v1alpha1
  kind: Cluster
  metadata: {name: ohio}
"""


@pytest.fixture
def file(tmp_path):
    return tmp_path / "clusters.yaml"


def spread(option, **nodes):
    options = NodeOptions(**nodes, flags=True)
    return spread_of(RunRequest([], choose_nodes(options)), read_clusters(str(option), options))


def test_a_number_takes_the_options_for_nodes():
    layout = spread(4, nodes=2, zones=1, node_size="2/4Gi").layout
    assert [(one.name, one.region) for one in layout.members][2:] == [("member3", "asia"), ("member4", "eu")]
    assert layout.links == (("asia", "eu"), ("asia", "us"), ("eu", "us"))
    nodes = layout.members[1].topology.nodes
    assert [(one.cpu, one.memory, one.region, one.zone) for one in nodes] == [("2", "4Gi", "us", "us-a")] * 2


@pytest.mark.parametrize(
    "data",
    [FULL.encode(), FULL.encode("utf-8-sig"), FULL.encode("utf-16"), f"---\n{FULL}".replace("\n", "\r\n").encode()],
    ids=["plain", "bom", "utf-16", "crlf"],
)
def test_every_key_is_read(file, data):
    file.write_bytes(data)
    layout = spread(file).layout
    paris, ohio, osaka = layout.members
    assert (paris.provider, paris.labels) == ("aws", {"env": "prod"})
    assert paris.taints == ({"key": "new", "effect": "NoSchedule"},)
    assert (paris.topology.zones, paris.topology.masters, paris.topology.nodes[0].cpu) == (("eu-a", "eu-b"), 3, "4")
    assert [one.memory for one in ohio.topology.nodes] == ["16Gi"] * 4
    assert [(one.name, one.zone, one.region) for one in osaka.topology.nodes] == [("big", "z1", "asia")]
    assert layout.links == (("asia", "us"), ("eu", "us"))
    assert (layout.hub.region, layout.hub.toleration_s, layout.dns.ttl_s) == ("us", 30, 5)


def test_nodes_come_from_a_file_beside_it(file):
    file.with_name("nodes.yaml").write_text("nodes: 7")
    file.write_text(TWO.replace("region: eu", "region: eu, topology: nodes.yaml"))
    assert [len(one.topology.nodes) for one in spread(file, nodes=3).layout.members] == [7, 3]


def test_karmadas_clusters_share_their_resources_among_nodes(file):
    file.write_text(DUMP + "---\ndns: {ttl_s: 5}\n")
    found = spread(file)
    paris, ohio = found.layout.members
    node = paris.topology.nodes[0]
    assert (node.cpu, node.memory, node.pods, node.extended) == ("3500m", "16777216Ki", 110, {"nvidia.com/gpu": "1"})
    assert [one.zone for one in paris.topology.nodes] == ["eu-1", "eu-2"] * 2
    assert paris.taints == ({"key": "new", "effect": "NoSchedule"},)
    assert (ohio.region, found.nodes["ohio"].by_default, found.layout.dns.ttl_s) == ("ohio", True, 5)
    assert [(one.line, "ohio has no region" in one.message) for one in found.notes] == [(21, True)]


def third(entry):
    return f"{TWO}- {{name: osaka, region: asia, {entry}}}\n"


@pytest.mark.parametrize(
    ("text", "line", "message", "hint"),
    [
        ("", 0, "no clusters", "clusters: ["),
        ("- a\n", 1, "not a clusters file", "clusters: ["),
        ("clusters:\n\t- name: a\n", 2, "a tab", "spaces"),
        ("cluster: []\n", 1, "unknown setting cluster", "clusters?"),
        ("clusters: [paris, ohio]\n", 1, "must be a mapping", "name: paris"),
        (third("memory: 16"), 4, "memory can't be 16", "memory: 16Gi"),
        (third("nodes: three"), 4, "nodes can't be 'three'", "nodes: 6"),
        (third("taints: ['a=b:NoSchedule']"), 4, "taints can't be", "key: trial"),
        (f"{TWO}hub: paris\n", 4, "hub must be a mapping", "hub: {region: eu}"),
        ("nodes: 6\n", 1, "nodes of one cluster", "--topology"),
        ("apiVersion: v1\nkind: Config\nclusters: []\n", 1, "a kubeconfig", "kubectl get clusters"),
        ("clusters:\n- {name: paris}\n", 2, "only one cluster", "add another"),
        ("clusters:\n" + "".join(f"- name: c{n}\n" for n in range(11)), 12, "limit 10", "keep"),
        (TWO + "- {name: paris}\n", 4, "two clusters are named paris", "line 2"),
        (TWO + "- {name: Osaka}\n", 4, "not a valid name", "lowercase"),
        (TWO + "- {region: eu}\n", 4, "name", "write name:"),
        (TWO + "- {name: oslo, region: no}\n", 4, "must be text", "quotes"),
        (TWO + "- {name: oslo, region: a..b}\n", 4, "name of a region", "letters"),
        (third("node: 3"), 4, "unknown setting node", "nodes?"),
        (third("nodes: 0"), 4, "nodes must be 1", "nodes: 6"),
        (third("nodes: 2, memory: lots"), 4, "not a positive quantity", "32Gi"),
        (third("nodes: [{name: a}], cpu: 4"), 4, "for a number of nodes", "each node"),
        (third("cpu: 500m"), 4, "whole number of CPUs", "add nodes"),
        (third("masters: 2"), 4, "1 or 3", "masters: 1"),
        (third("labels: {gpu: true}"), 4, "must be text", "quotes"),
        (third("taints: [{key: a}]"), 4, "key and effect", "NoSchedule"),
        (third("topology: gone.yaml"), 4, "no file", "folder"),
        (TWO + "links:\n- [eu, usa]\n", 5, "unknown region, usa", "us?"),
        (TWO + "links:\n- [eu, ohio]\n", 5, "unknown region, ohio", "its region, us"),
        (TWO + "links: [eu, us]\n", 4, "two regions", "[[eu, us]]"),
        (TWO + "links:\n- [eu, eu]\n", 5, "to itself", "remove"),
        (TWO + "links:\n- [eu, us]\n- [us, eu]\n", 6, "two links", "both directions"),
        (third("nodes: 3") + "links: [[eu, us]]\n", 5, "from eu to asia", "add [eu, asia]"),
        (TWO + "hub: {cluster: pariss}\n", 4, "unknown cluster", "paris?"),
        (TWO + "hub: {cluster: paris, region: us}\n", 4, "not in us", "keep"),
        (TWO + "hub: {sync_mode: push}\n", 4, "not a valid choice", "Push?"),
        (TWO + "hub: {toleration_s: -1}\n", 4, "0 or more", "karmada.md"),
        (TWO + "dns: {ttl: 5}\n", 4, "unknown setting ttl", "ttl_s?"),
        (TWO + "dns: {ttl_s: 60s}\n", 4, "must be a number", "ttl_s: 30"),
        (TWO + "dns: {failures: 0}\n", 4, "1 to 10", "default is 3"),
        (DUMP.replace('cpu: "14"', "cpu: many"), 18, "allocatable", "kubectl"),
        (DUMP.replace("[eu-1, eu-2]", "eu-1"), 10, "spec.zones", "kubectl"),
    ],
    ids=lambda one: one[-25:] if isinstance(one, str) else one,
)
def test_a_mistake_has_its_line(file, text, line, message, hint):
    file.write_text(text)
    with pytest.raises(InvalidScenario) as caught:
        read_clusters(str(file))
    assert (caught.value.location.file, caught.value.location.line) == (str(file), line)
    assert message in caught.value.message
    assert hint in caught.value.hint


@pytest.mark.parametrize(("option", "message"), [("1", "2 to 10"), ("11", "2 to 10"), ("three", "no such file")])
def test_a_wrong_option(option, message):
    with pytest.raises(InvalidScenario, match=message):
        read_clusters(option)


def test_an_option_that_no_cluster_would_use_is_refused(file):
    file.write_text(TWO.replace("}", ", nodes: 3}"))
    with pytest.raises(InvalidScenario, match="--nodes 5: it is for clusters that state no nodes"):
        spread(file, nodes=5)


@pytest.mark.parametrize("text", [TWO, DUMP], ids=["native", "karmada"])
def test_topology_points_to_clusters(file, text):
    file.write_text(text)
    with pytest.raises(InvalidScenario, match="write --clusters"):
        nodes_from_file(file)


def test_the_clusters_file_is_no_manifest(file):
    file.write_text(TWO)
    request = RunRequest([Text(str(file), file.read_bytes())], choose_nodes(NodeOptions()))
    assert spread_of(request, read_clusters(str(file))).loaded.notes == ()
