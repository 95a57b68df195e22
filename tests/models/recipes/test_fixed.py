"""What an operator cannot change in a running cluster is an error of an upgrade, and is never advised."""

import pytest

from kchaos.engine.upgrade.sides import unsupported_changes
from kchaos.models.manifests.operated import operated
from tests.models.recipes.support import loaded, made, sample

API = {"apiVersion": "kafka.strimzi.io/v1"}
KAFKA = {**API, "kind": "Kafka", "metadata": {"name": "bus"}, "spec": {"kafka": {"listeners": []}}}


def pool(name="main", replicas=1, roles="controller broker", storage="persistent-claim", size="1Gi"):
    meta = {"name": name, "labels": {"strimzi.io/cluster": "bus"}}
    spec = {"replicas": replicas, "roles": roles.split(), "storage": {"type": storage, "size": size}}
    return {**API, "kind": "KafkaNodePool", "metadata": meta, "spec": spec}


@pytest.mark.parametrize(
    ("pools", "says"),
    [
        ([pool(replicas=3)], "from 1 in main to 3 in main"),
        ([pool("other")], "to 1 in other"),
        ([pool(), pool("more", 2, "controller")], "to 1 in main and 2 in more"),
        ([pool(storage="ephemeral")], "from persistent-claim to ephemeral"),
        ([pool(size="2Gi")], ""),
        ([pool(), pool("brokers", 3, "broker")], ""),
    ],
)
def test_changes_of_node_pools(pools, says):
    notes = unsupported_changes(loaded([KAFKA, pool()]), loaded([KAFKA, *pools]))
    assert [(one.rule, one.level, says in one.message) for one in notes] == [("KC350", "error", True)] * bool(says)


@pytest.mark.parametrize(("size", "errors"), [("0", 1), ("1Gi", 0)])
def test_rabbitmq_gets_no_disks_later(size, errors):
    sides = (loaded(sample("rabbitmq", persistence={"storage": one})) for one in (size, "2Gi"))
    assert len(list(unsupported_changes(*sides))) == errors


@pytest.mark.parametrize(
    ("pools", "says"),
    [([pool()], "need a new cluster"), ([pool(roles="broker"), pool("votes", 3, "controller")], "`replicas: 3`")],
)
def test_only_brokers_are_told_to_scale(pools, says):
    assert says in operated(made([KAFKA, *pools])["StatefulSet/default/bus-main"]).advice_on("KC202", [])[0].say


def test_no_patch_can_reach_the_size_of_a_pool():
    assert loaded([KAFKA, pool()]).manifests[0].made.source(("spec", "replicas")) is None
