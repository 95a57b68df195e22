"""Copy this file and shop.yaml, and run it on the simulated etcd, or on three real members behind Toxiproxy:

pytest
pytest --kchaos-store etcd --kchaos-etcd-backend containers
"""

from hypothesis import strategies as st
from hypothesis.stateful import rule

from kchaos import ClusterMachine, eventually, invariant

WEB, API, DB = "Deployment/default/web", "Deployment/default/api", "StatefulSet/default/db"


class Database(ClusterMachine):
    manifests, store, faults = "shop.yaml", "raft", ("etcd-kill",)
    examples, etcd_examples, steps, seed = 15, 3, 12, 1
    wanted = 2

    @rule(replicas=st.sampled_from([4, 1, 3]))
    def resize(self, replicas):
        self.await_answer(self.do("scale", DB, replicas=replicas))
        self.wanted = replicas

    @eventually()
    def has_its_replicas(self):
        assert self.cluster.ready(DB) == self.wanted

    @invariant()
    def starts_in_order(self):
        for event in self.cluster.order(DB).events:
            assert event.what != "created" or event.ready >= set(range(event.ordinal)), str(event)

    @invariant()
    def recovers_its_wal(self):
        for recovery in self.cluster.etcd.recoveries:
            assert recovery.last_index >= recovery.acknowledged_index, str(recovery)


class Access(ClusterMachine):
    """Whatever is drained, released or granted to others, the frontend stays away from the data."""

    manifests, store, faults = "shop.yaml", "raft", ("drain",)
    examples, etcd_examples, steps, seed = 10, 2, 12, 5  # leave out the seed to get new examples in each run

    @rule()
    def rotate_password(self):
        """The API may read the new password for ten seconds."""
        self.grant(API, "get", "secrets")
        assert self.cluster.can(API, "get", "secrets")
        self.sleep(10)
        self.revoke(API, "get", "secrets")

    @rule(track=st.sampled_from(["canary", "stable"]))
    def release(self, track):
        """A release changes a label of the frontend's pods."""
        self.do("patch", WEB, patch={"spec": {"template": {"metadata": {"labels": {"track": track}}}}})

    @invariant()
    def web_reads_no_secrets(self):
        assert not self.cluster.can(WEB, "get", "secrets")

    @invariant()
    def web_is_kept_from_the_database(self):
        assert not self.cluster.reaches(WEB, DB, port=5432)


TestDatabase = Database.TestCase
TestAccess = Access.TestCase


def test_the_shop_outlives_the_leader_of_etcd(cluster):
    """The same questions, with steps that you choose."""
    cluster.configure(store="raft")
    cluster.deploy("shop.yaml")
    cluster.eventually(lambda: cluster.etcd.leader)
    leader, revision = cluster.etcd.leader, cluster.etcd.revision

    with cluster.inject("etcd-kill", leader):
        cluster.eventually(lambda: cluster.etcd.leader not in (None, leader))
        cluster.scale(DB, 4)
        cluster.eventually(lambda: cluster.ready(DB) == 4)

    cluster.eventually(lambda: cluster.etcd.recoveries)
    assert cluster.etcd.recoveries[0].member == leader
    assert cluster.etcd.revision > revision
    assert cluster.order(DB).ready == (2, 3)
    assert cluster.reaches(API, "Service/default/db")  # so the policy does not simply block everyone
    cluster.judge()
