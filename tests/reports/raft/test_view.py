"""The Raft view says what the marks say, in words as well as in colours, and stays small."""

import re

import msgspec
import pytest

from kchaos.etcd_campaigns.simulated.raft_lanes import raft_view
from kchaos.etcd_campaigns.simulated.raft_view import RaftView
from kchaos.history.record import Header, Mark, Run
from kchaos.models.etcd import marks as of
from kchaos.reports.html import html
from kchaos.reports.raft.section import section
from tests.models.etcd.members import Lab
from tests.reports.hostile import result
from tests.reports.raft.marked import NAMES, Marked, power_cut

PROOF = [{"words": "at 99.704 s, etcd-1 had synced entry 3"}, {"words": "at 103.000 s, etcd-1 <b>lost</b> it"}]


def text(view):
    return " ".join(re.sub(r"<[^>]+>", " ", str(section(view, "x"))).split())


def test_lanes_and_elections_around_the_fault():
    view = raft_view(power_cut().run())
    assert (view.start_s, view.end_s) == (99.4, 103.6)
    assert [[(one.role, one.term) for one in lane.stretches] for lane in view.lanes] == [
        [("leader", 2), ("down", 2), ("leaderless", 2)],
        [("follower", 2), ("candidate", 3), ("leader", 3)],
        [("follower", 2), ("follower", 3)],
    ]
    assert [[one.count for one in lane.syncs] for lane in view.lanes] == [[1, 0], [1, 1], [1, 1]]
    for said in ("leader, term 3", "follows etcd-2, term 3", "lost 2 unsynced", "etcd-2 won with the vote of etcd-3"):
        assert said in text(view)
    assert msgspec.json.decode(msgspec.json.encode(view), type=RaftView) == view


@pytest.mark.parametrize(
    ("kept", "states", "said"),
    [
        ([2] * 4, "synced synced synced kept lost lost", "3 entries had not been synced, and it kept 1 and lost 2"),
        ([2] * 6, "synced synced synced kept kept kept", "and it kept all"),
        ([2] * 2, "synced synced synced-lost lost lost lost", "lost 4 entries, of which 1 had been synced"),
        (None, "synced synced synced unsynced unsynced unsynced", "did not start again"),
    ],
)
def test_what_a_crash_kept(kept, states, said):
    view = raft_view(power_cut(kept).run())
    (crash,) = view.crashes
    assert [state for *_, state in crash.log.entries] == states.split()
    assert said in text(view)


def test_an_empty_disk_and_a_refusal_are_no_lost_entries():
    assert "on an empty or restored disk" in text(raft_view(power_cut([], fresh=True).run()))
    marked = power_cut(None)
    marked.add(103, of.REFUSED, "etcd-1", reason="crc mismatch")
    assert "It refused to start: crc mismatch." in text(raft_view(marked.run()))
    marked.start(104, "etcd-1", [2] * 6)
    assert "kept all. An earlier start was refused: crc mismatch." in text(raft_view(marked.run()))


def test_witnesses_are_placed_escaped_and_shown_with_the_logs():
    view = raft_view(power_cut([2, 2]).run(), "KC428", 103, PROOF)
    assert [(one.at_s, one.member) for one in view.witnesses] == [(99.704, "etcd-1"), (103, "etcd-1")]
    assert [[term for _, term, _ in log.entries] for log in view.logs] == [[2, 2], [2, 2, 2, 3], [2, 2, 2, 3]]
    page = section(view, "x")
    assert page.count('class="tick pin"') == 2 and "✗ KC428 at 103.0 s" in page
    assert "<b>lost" not in page and "&lt;b&gt;lost" in page


def test_witnesses_within_milliseconds_get_a_close_up():
    proof = [{"words": "by 101.200 s, it had stood"}, {"words": "at 101.220 s, etcd-2 led"}]
    view = raft_view(power_cut().run(), "KC060", 101.22, proof)
    assert view.close_up_s == (101.19, 101.23) and [one.member for one in view.witnesses] == ["etcd-2"] * 2
    assert [one.role for one in view.close_up[1].stretches] == ["follower", "candidate", "leader"]
    assert "101.205 s" in text(view) and "by 101.200 s, etcd-2 had stood" in text(view)


def test_a_crash_that_lost_entries_gets_a_close_up_without_what_lies_outside():
    view = raft_view(power_cut([2, 2]).run(), "KC428", 103, PROOF)
    assert view.close_up_s == (99.99, 100.01) and "the moment of the crash" in text(view)
    assert text(view).count("power cut: lost 1 synced entry") == 2 and text(view).count("✗ KC428") == 1


def test_beside_a_story_all_times_count_from_chaos():
    marked = power_cut([2, 2])
    marked.marks.append(Mark(100, "phase", {"name": "chaos"}))
    view = raft_view(marked.run(), "KC428", 103, PROOF, from_chaos=True)
    assert [view.faults[0].at_s, view.crashes[0].at_s, view.elections[-1].at_s, view.found_s] == [0, 0, 1.2, 3]
    assert [one.at_s for one in view.witnesses] == [-0.296, 3]
    assert "at -0.296 s, etcd-1 had synced" in text(view) and not re.search(r"\b(99|10\d)\.\d+ s", text(view))


def test_the_logs_tell_a_member_that_is_down_and_entries_in_a_snapshot():
    marked = power_cut(None)
    marked.add(102, of.SNAPSHOT, "etcd-3", event="installed", index=4)
    said = text(raft_view(marked.run(), "KC428", 103, PROOF))
    assert "etcd-1 down; it had up to 6" in said and "etcd-3 has up to 4 1 in snapshot" in said


def test_a_learner_until_its_promotion():
    marked = power_cut()
    marked.add(0, of.MEMBERS, "etcd-3", voters=NAMES[:2], outgoing=[], learners=["etcd-3"])
    marked.add(102, of.MEMBERS, "etcd-3", voters=NAMES, outgoing=[], learners=[])
    view = raft_view(marked.run())
    assert [one.role for one in view.lanes[2].stretches] == ["learner", "learner", "follower"]
    assert "learns from etcd-1" in text(view) and "etcd-3 has the voters etcd-1, etcd-2, etcd-3" in text(view)


def test_the_marks_of_real_members():
    lab = Lab()
    lab.inject("slow-fsync")
    lab.write(0.2)
    old = lab.etcd.leader
    lab.etcd.power_off(old)
    lab.write(4)
    lab.etcd.start(old)
    lab.run(3)
    view = raft_view(Run(Header(), [Mark(*one) for one in lab.marks]))
    (crash,), started = view.crashes, lab.marked(of.START, member=old)[-1]
    assert (crash.log.member, crash.how, crash.lost) == (old, "power", started["lost"])
    assert crash.unsynced == started["kept"] + started["lost"] > 0
    assert view.elections[-1].winners == (lab.etcd.leader,) != (old,)
    assert {lane.stretches[-1].term for lane in view.lanes} == {lab.etcd.term}


def test_a_long_run_stays_small_and_says_what_is_left_out():
    marked = Marked()
    for term in range(2, 1502):
        winner, *others = NAMES[term % 3 :] + NAMES[: term % 3]
        marked.elect(term, term, winner, *others)
        marked.write(term + 0.1, term - 1, [term], *NAMES)
    whole, near = raft_view(marked.run()), raft_view(marked.run(), "KC060", 1000)
    assert len(msgspec.json.encode(whole)) < 100_000 and len(section(whole, "x")) < 250_000
    assert sum(one.count for one in whole.lanes[0].syncs) == 1500
    assert "1,480 elections" in text(whole)
    assert 970 < near.start_s < 1000 < near.end_s < 1010


def test_a_run_without_members():
    assert "fsync" in text(raft_view(Run(Header(), [])))


@pytest.mark.parametrize("key", ["", "finding"])
def test_a_run_has_the_view_in_its_finding_or_alone(key):
    found = result(("web",))
    fingerprint = found.findings[0].fingerprint
    views = {key and fingerprint: raft_view(power_cut().run())}
    page = html(msgspec.structs.replace(found, members=3, raft=views))
    assert page.count('<div class="raft">') == 1 and ".raft .term-0" in page
    assert ("<h2>The Raft view</h2>" in page) == (not key)
    assert ".raft" not in html(found)
