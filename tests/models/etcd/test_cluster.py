"""Simulated members as clients see them, their rest, and impossible clusters."""

import gc
import weakref

import pytest

from kchaos.errors import InvalidScenario
from kchaos.models.etcd import api, calls, errors, marks
from kchaos.models.etcd.cluster import EtcdCluster
from kchaos.models.etcd.member_start import config_after
from kchaos.models.etcd.mvcc import History
from kchaos.models.etcd.raft import ADD, REMOVE, Change, Config
from kchaos.models.etcd.server import Image, MemberChange, Proposal
from kchaos.models.etcd.spec import Spec, named
from kchaos.sim.snapshot import Snapshot
from kchaos.sim.world import World
from tests.docs.pages import blocks
from tests.models.etcd.members import Lab, revisions

PUT, GET = api.PutRequest(b"k", b"v"), api.RangeRequest(b"k")
STALE_GET = api.RangeRequest(b"k", serializable=True)


@pytest.mark.parametrize(
    ("settings", "message", "hint"),
    [
        ({"members": ("a", "b", "a")}, "2 members of etcd are named a", "etcd-1, etcd-2, etcd-3"),
        ({"members": named(2)}, "like 1 they survive no failure", "write 1 or 3"),
        ({"members": named(4)}, "like 3 they survive one failure", "write 3 or 5"),
        ({"members": ()}, "cannot start with 0 members", "write 1, 3 or 5"),
        ({"members": ("a/b",)}, "cannot be the name", "etcd-1"),
        ({"peer_urls": ("http://a:1",) * 3}, "3 different peer URLs", "its own"),
        ({"version": "2.3"}, "not a version of etcd", "3.5.16"),
        ({"snapshot_entries": 0}, "must be more than 0", "write 10000"),
        ({"election_s": 0.3}, "less than five heartbeats", "write 1 for election_s"),
        ({"election_s": 60}, "refuses an election timeout of 60 s", "at most 50"),
    ],
)
def test_an_impossible_cluster_is_reported(settings, message, hint):
    world = World()
    with pytest.raises(InvalidScenario, match=message) as raised:
        EtcdCluster(world, Spec(**settings))
    assert hint in raised.value.hint and not world.hosts


def test_a_name_that_is_no_member_is_reported():
    lab = Lab(1)
    runtime = lab.world.start("app", "other")
    for attempt in (lab.etcd.kill, lab.etcd.start, lambda name: lab.etcd.client(runtime, [name])):
        with pytest.raises(InvalidScenario, match="etcd has no member etcd-2"):
            attempt("etcd-2")


def test_an_ended_member_is_not_kept_in_memory():
    lab = Lab(1)
    ended = weakref.ref(lab.etcd.running("etcd-1"))
    lab.inject("kill")[0].undo()
    lab.run(5)
    gc.collect()
    assert ended() is None


def test_writes_share_an_fsync_and_are_answered_after_it():
    lab = Lab(fsync_s=0.02)
    lab.marks.clear()
    lab.write(0.02, 0.001)
    lab.run(1)
    order = [what for _, what, data in lab.marks if data["member"] == "etcd-1" and what in (marks.SYNC, marks.ANSWER)]
    assert order.count(marks.ANSWER) == 20 and order.count(marks.SYNC) == 2 and order[0] == marks.SYNC


def test_a_member_that_is_cut_off_serves_only_serializable_reads():
    lab = Lab()
    lab.inject("isolate", "etcd-1")
    seen = lab.watch(member="etcd-1", resume=False)
    assert lab.ask(PUT, member="etcd-1") == errors.TIMEOUT
    assert lab.ask(PUT, member="etcd-2").header.revision == 2
    assert lab.ask(STALE_GET, member="etcd-1").count == 0
    assert lab.ask(GET, member="etcd-1") == errors.TIMEOUT
    assert lab.ask(GET, member="etcd-1", needs_leader=True) == errors.NO_LEADER
    assert lab.ask(api.LeaseKeepAliveRequest(1), member="etcd-1") == errors.NO_LEADER
    assert seen[-1].error == errors.NO_LEADER


def test_errors_tell_that_the_leader_failed():
    lab = Lab()
    lab.inject("power-cut")
    got = []
    lab.client.call(GET, got.append, member="etcd-2")
    assert lab.ask(PUT, member="etcd-2") == errors.TIMEOUT_LEADER_FAILED
    assert got[0].error == errors.LEADER_CHANGED


def test_an_error_tells_that_the_connection_to_the_leader_was_lost():
    lab = Lab()
    (cut,) = lab.inject("isolate", "etcd-2")
    got = []
    lab.client.call(PUT, got.append, member="etcd-2")
    lab.run(0.5)
    lab.world.network.drop_held("etcd-2", "etcd-1")
    cut.undo()
    lab.run(8)
    assert got[0].error == errors.TIMEOUT_CONNECTION_LOST


def test_a_write_waits_for_a_leader():
    lab = Lab()
    down = lab.inject("quorum-loss", leader_in="majority")[0]
    lab.run(5)
    lab.world.loop.call_later(1, down.undo)
    assert lab.ask(PUT, member="etcd-3").header.revision == 2


@pytest.mark.parametrize("lease_reads", [False, True])
def test_only_reads_by_lease_are_stale_after_a_pause(lease_reads):
    lab = Lab(lease_reads=lease_reads)
    (pause,) = lab.inject("pause")
    lab.inject("isolate", "etcd-1")
    lab.run(3)
    lab.ask(PUT, member="etcd-2")
    pause.undo()
    outcome = lab.ask(GET, member="etcd-1")
    assert outcome.kvs == () if lease_reads else outcome == errors.TIMEOUT


def test_the_client_fails_over_but_never_repeats_a_write_that_may_have_happened():
    lab = Lab()
    got = []
    lab.client.call(PUT, got.append)
    lab.run(0.001)
    lab.etcd.kill("etcd-1")
    lab.run(5)
    assert [one.error for one in got] == [calls.CONNECTION_LOST]
    lab.client.member = "etcd-1"
    assert lab.ask(GET).kvs[0].version == 1 and lab.client.member == "etcd-2"
    assert lab.ask(GET, member="etcd-1") == calls.UNREACHABLE


def test_a_restarted_member_serves_nothing_before_it_has_caught_up():
    lab = Lab()
    lab.inject("kill-all")
    lab.etcd.start("etcd-1")
    lab.run(5)
    assert lab.ask(STALE_GET, member="etcd-1") == calls.UNREACHABLE
    assert lab.ask(STALE_GET, timeout_s=3) == calls.DEADLINE


def test_a_watch_hears_of_progress_and_of_a_compaction():
    lab = Lab(progress_s=5)
    quiet = lab.watch(api.WatchCreateRequest(b"other", progress_notify=True))
    lab.write(0.3)
    lab.run(6)
    assert [(one.created, one.header.revision) for one in quiet] == [(True, 1), (False, 4)]
    lab.inject("compact")
    lab.run(1)
    late = lab.watch()
    lab.run(1)
    assert late[-1].canceled and late[-1].compact_revision == 4


def test_a_lease_lives_by_keep_alives_through_a_follower_and_a_new_leader():
    lab = Lab()
    lab.ask(api.LeaseGrantRequest(5, 7))
    lab.ask(api.PutRequest(b"k", lease=7))
    lab.inject("clock-skew", "all()")
    for turn in range(8):
        if turn == 3:
            lab.inject("kill")
        assert lab.ask(api.LeaseKeepAliveRequest(7), member="etcd-3").ttl == 5
        lab.run(2)
    lab.run(2.5)
    assert lab.ask(GET).count == 1
    lab.run(1.2)
    assert lab.ask(GET).count == 0 and len(lab.marked(marks.LEASE, event="expired")) == 1


def test_a_lease_ends_while_the_disks_are_never_idle():
    lab = Lab(fsync_s=0.05)
    lab.write(0.2, 0.02)
    lab.client.call(api.LeaseGrantRequest(2, 7), lab.see)
    lab.write(3.5, 0.02)
    assert lab.marked(marks.LEASE, event="expired")


def test_a_full_quota_raises_the_alarm():
    lab = Lab(quota_bytes=100_000)
    assert lab.ask(api.PutRequest(b"k", b"x" * 200_000), member="etcd-2") == errors.NO_SPACE
    assert [one.alarm for one in lab.ask(api.AlarmRequest()).alarms] == [api.AlarmType.NOSPACE]


def test_a_cluster_begins_with_content():
    lab = Lab(content=Image(history=History.at(40, [api.KeyValue(b"k", 3, 9, 2, b"old")])))
    events = []
    lab.etcd.on_events = lambda member, some: events.append((member, some[0].kv.mod_revision))
    assert lab.ask(api.PutRequest(b"k", prev_kv=True)).prev_kv.value == b"old"
    assert sorted(events) == [(name, 41) for name in named(3)]


def test_a_member_that_is_added_but_not_started_costs_the_quorum_of_one():
    lab = Lab(1)
    added = lab.ask(api.MemberAddRequest(("http://second:2380",))).member
    assert lab.ask(PUT) == errors.TIMEOUT
    assert lab.etcd.join(added) == "second"
    lab.assert_whole(2)
    with pytest.raises(InvalidScenario, match="second is or was the name"):
        lab.etcd.join(added)


def test_a_refused_change_stays_refused_after_a_restart():
    def change(kind, member):
        return Change(((kind, member),), Proposal(0, MemberChange(kind, api.Member(member))))

    log = [change(ADD, 2), change(ADD, 9), change(REMOVE, 1), change(ADD, 3), change(REMOVE, 2), change(ADD, 1)]
    assert config_after(Config((1,)), log, {3}) == Config((3,))


def test_faults_of_the_world_reach_members():
    lab = Lab()
    lab.world.power_off("etcd-1")
    lab.world.crash("etcd-2/etcd")
    assert [one["how"] for one in lab.marked(marks.STOP)] == ["power", "kill"]
    lab.world.power_on("etcd-1")
    lab.etcd.start("etcd-2")
    lab.assert_whole(3)


def test_a_copy_goes_on_like_the_original():
    lab = Lab()
    lab.client.watch(api.WatchCreateRequest(b"k", b"l"), lab.see)
    lab.write(0.5)
    copy = Snapshot(lab, {}).restore()
    for one in (lab, copy):
        (fault,) = one.inject("power-cut")
        one.write(3)
        fault.undo()
        one.assert_whole(3)
    assert copy.marks == lab.marks and revisions(copy.seen) == revisions(lab.seen) != []


def test_the_example_of_the_page(capsys):
    exec(blocks("docs/etcd/simulated.md", "python")[0], {})
    assert capsys.readouterr().out.startswith("RangeResponse(")


def _story(rests, seed, name, target):
    lab = Lab(seed=seed, rests=rests)
    for _ in range(2):
        lab.run(7.77 + seed / 70)
        lab.write(0.2)
        lab.ask(GET, member="etcd-2")
        lab.run(seed % 2 * 3.03)
        (fault,) = lab.inject(name, target)
        lab.run(9.01)
        fault.undo()
    lab.run(5)
    return lab


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("name", ["kill", "power-cut", "pause", "isolate", "move-leader"])
def test_a_rest_ends_as_the_long_way(seed, name):
    short, long = (_story(rests, seed, name, "leader()") for rests in (True, False))
    if name in ("pause", "isolate"):  # the heartbeats that were not sent are not waiting at the end either
        for lab in (short, long):
            lab.marks = [one for one in lab.marks if one[1] == marks.ROLE and one[2]["role"] == "leader"]
    assert short.marks == long.marks
    assert short.world.network.sent < long.world.network.sent / 3


@pytest.mark.parametrize(
    "name", ["kill", "pause", "isolate", "one-way-from", "partition-bridge", "quorum-loss", "latency"]
)
def test_a_cluster_rests_under_a_lasting_fault(name):
    lab = Lab()
    lab.inject(name)
    lab.run(60)
    assert not lab.world.loop.timers()
