"""What the stories cannot show: skipped time, copies, the founding of a cluster, and broken assumptions."""

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kchaos.models.etcd.raft import (
    ADD,
    LEADER,
    NORMAL,
    Change,
    Config,
    Entry,
    HardState,
    ImpossibleChange,
    Message,
    Node,
    Panic,
    Settings,
    Snapshot,
)
from kchaos.sim.snapshot import Snapshot as Copier
from tests.models.etcd.raft.bare import Bare

THREE = Config((1, 2, 3))


def led(**settings):
    bare = Bare((1, 2, 3), (), Settings(**settings))
    bare.hosts[1].node.campaign()
    bare.work(1)
    bare.settle()
    return bare


def follower(terms, commit=0):
    entries = [Entry(NORMAL, term, log_index) for log_index, term in enumerate(terms, 1)]
    return Node(
        2, Settings(), random.Random(0), tuple, HardState(terms[-1], 0, commit), Snapshot(config=THREE), entries
    )


@given(st.sampled_from([1, 2]), st.lists(st.integers(0, 25), max_size=4))
def test_many_ticks_are_as_single_ones(member, jumps):
    at_once, singly = (led(heartbeat_ticks=3).hosts[member].node for _ in range(2))
    for jump in jumps:
        at_once.tick(jump)
        for _ in range(jump):
            singly.tick()
        assert (at_once.role, at_once.ticks_left, at_once.ready()) == (singly.role, singly.ticks_left, singly.ready())


@pytest.mark.parametrize("member", [1, 2])
def test_nothing_happens_before_ticks_left(member):
    node = led(heartbeat_ticks=3).hosts[member].node
    node.tick(node.ticks_left - 1)
    assert node.ready() is None
    node.tick()
    assert node.ready() is not None


@pytest.mark.parametrize("ticks", [1, 9, 10, 37])
def test_a_rest_is_as_answered_heartbeats(ticks):
    rested, ticked = led(), led()
    for node in rested.running():
        assert node.at_rest()
        node.rest(ticks)
    for _ in range(ticks):
        ticked.tick((3, 2, 1))
        ticked.settle()
    for bare in (rested, ticked):
        bare.said, bare.cuts = [], {(1, 2), (1, 3), (2, 1), (3, 1)}
        for number in range(40):
            bare.said.append(number)
            bare.tick((3, 2, 1))
            bare.settle()
    assert rested.said == ticked.said and "a is follower in term 1" in rested.said


def test_a_leader_rests_only_when_the_present_are_level_and_a_majority():
    bare = led()
    leader = bare.hosts[1].node
    bare.crash(3)
    leader.propose("x")
    assert not leader.at_rest({3})
    bare.work(1)
    bare.settle()
    assert (leader.at_rest(), leader.at_rest({3}), leader.at_rest({2, 3})) == (False, True, False)
    leader.read_index("token")
    assert not leader.at_rest({3})


def test_a_copy_goes_its_own_way():
    bare = led()
    copy = Copier(bare, {}).restore()
    copy.hosts[2].node.propose("x")
    copy.work(2)
    copy.settle()
    assert [[node.log.applied for node in one.running()] for one in (bare, copy)] == [[1, 1, 1], [2, 2, 2]]


def test_a_founder_leads_only_once_its_vote_is_synced():
    node = Node(1, Settings(), random.Random(0), tuple)
    node.bootstrap([Change(((ADD, 1),))])
    node.campaign()
    ready = node.ready()
    assert (ready.hard_state, ready.must_sync, node.ready()) == (HardState(1, 0, 1), True, None)
    node.apply_change(ready.committed[0].data)
    node.advance(ready)
    node.campaign()
    ready = node.ready()
    assert (ready.hard_state, ready.must_sync, node.role) == (HardState(2, 1, 1), True, "candidate")
    node.advance(ready)
    assert node.role == LEADER
    with pytest.raises(ValueError, match="without a log"):
        node.bootstrap([])


def test_nobody_stands_with_a_committed_change_unapplied():
    entries = [Entry(1, 1, 1, Change(((ADD, 4),)))]
    node = Node(2, Settings(), random.Random(0), tuple, HardState(1, 0, 1), Snapshot(config=THREE), entries)
    node.campaign()
    assert node.role == "follower"


def test_proposals_between_two_readies_share_an_append():
    node = led().hosts[1].node
    for value in "xyz":
        node.propose(value)
    assert [len(one.entries) for one in node.ready().send_before_sync] == [3, 3]


def test_an_old_append_cuts_nothing():
    """Paper, Figure 2, AppendEntries, step 3."""
    node = follower([1, 1, 1])
    node.step(Message("append", 1, 2, 1, 1, 1, entries=(Entry(NORMAL, 1, 2),)))
    assert node.log.last == 3


@pytest.mark.parametrize(("term", "last", "installed"), [(1, 3, False), (2, 2, True)])
def test_a_snapshot_replaces_only_a_log_that_differs(term, last, installed):
    """Paper, Figure 13, steps 6 and 7."""
    node = follower([1, 1, 1])
    node.step(Message("snapshot", 1, 2, 2, context=Snapshot(2, term, THREE)))
    assert (node.log.last, node.log.commit, node.ready().snapshot is not None) == (last, 2, installed)


@pytest.mark.parametrize(
    ("message", "said"),
    [
        (Message("heartbeat", 1, 2, 1, commit=5), "commit 5 is beyond the last entry 2"),
        (Message("append", 1, 2, 2, 2, 1, entries=(Entry(NORMAL, 2, 2),)), "conflicts with a committed entry"),
    ],
)
def test_a_lost_log_ends_the_member(message, said):
    with pytest.raises(Panic, match=said):
        follower([1, 1], commit=2).step(message)


def test_a_gap_after_the_snapshot_is_refused():
    with pytest.raises(Panic, match="gap"):
        Node(1, Settings(), random.Random(0), tuple, HardState(1), Snapshot(2, 1, THREE), [Entry(NORMAL, 1, 4)])


@pytest.mark.parametrize(
    "wrong", [{"heartbeat_ticks": 10}, {"max_entries": 0}, {"lease_reads": True, "check_quorum": False}]
)
def test_impossible_settings(wrong):
    with pytest.raises(ValueError, match=next(iter(wrong))):
        Settings(**wrong)


@pytest.mark.parametrize(("config", "change"), [(THREE, Change()), (Config((1,), (), (2,)), Change(((ADD, 3),)))])
def test_impossible_changes(config, change):
    with pytest.raises(ImpossibleChange, match="joint"):
        config.after(change)
