"""The news of a real etcd."""

import lzma

import msgspec
import pytest

from kchaos.dashboard.runs import publisher
from kchaos.dashboard.runs.news import News
from kchaos.dashboard.runs.of_etcd import EtcdPublisher
from kchaos.dashboard.runs.sending import publishing
from kchaos.etcd.checkers.operations import Operation, Outcome, mark_data
from kchaos.etcd_campaigns.real.judge import result_of
from kchaos.history.record import Mark, load
from tests.dashboard.runs.conftest import APP, kchaos, path_in
from tests.support import ROOT


def test_members_faults_and_operations_follow_the_history(monkeypatch):
    monkeypatch.setattr(publisher, "EVERY_S", 0)
    told = {}
    news = EtcdPublisher(publisher.Publisher("a", lambda parcel: told.update(parcel.values)), 60)

    def after(t, what, **data):
        news.on_entry(Mark(t, what, data))
        found = msgspec.convert(told, News)
        return found, [[one.cells for one in table.rows] for table in found.tables]

    def status(t, member, leader, term):
        return after(t, "status", member=member, leader=leader, raft_term=term, revision=7, raft_applied_index=9)

    for member in ("m1", "m2", "m3"):
        after(0, "member", member=member, event="started")
    for member in ("m1", "m2", "m3"):
        assert status(0, member, "m1", 2)[1][0][-1][0] == member, "none is listed before it was asked"
    after(1, "phase", name="chaos")
    after(3, "fault", step=0, name="isolate", action="injected", args={"target": "m1"})
    after(3, "member", member="m3", event="killed")
    after(4, "op", **mark_data(Operation(0, "m1", "put", 3, 4, Outcome.UNKNOWN, writes=(("a", "5"),), error="late")))
    found, (members, faults, operations) = status(5, "m2", "m2", 3)
    assert [one[-1] for one in members] == ["leader in an old term", "leader", "killed"]
    assert (faults, operations) == ([("isolate", "m1", "3.0 s", "not yet")], [("put a = 5", "m1", "unknown: late")])
    assert (found.phase, found.now, found.done) == ("injecting faults", "isolate of m1", 4)
    assert dict(found.figures)["with an unknown outcome"] == "1"
    after(6, "fault", step=0, name="isolate", action="healed")
    found, (members, faults, _) = status(7, "m1", "m2", 3)
    assert (members[0][-1], faults[0][-1], found.now) == ("follower of m2", "6.0 s", "")


@pytest.mark.soak
def test_a_lost_write_has_no_cluster_to_open(site, tmp_path):
    file, said = tmp_path / "etcd.run.jsonl", []
    file.write_bytes(lzma.decompress((ROOT / "tests/engine/modes/on_etcd/lost-write.etcd.run.jsonl.xz").read_bytes()))
    with publishing("etcd", "", "", said.append, said.append) as published:
        EtcdPublisher(published, 60).conclude(result_of(load(file), command="", saved=str(file), kinds=()), "")
    page = site.admin.read(path_in(said[0]))
    assert "KC402 durable" in page and "no cluster to open" in page and f"kchaos etcd check {file}" in page


@pytest.mark.soak
@pytest.mark.needs("etcd", "toxiproxy")
@pytest.mark.parametrize(
    "command", [("etcd", "--rate", "100", "--faults", "kill"), ("run", APP, "--store", "etcd", "--faults", "etcd-kill")]
)
def test_a_real_run(site, command):
    with kchaos(*command, "--budget", "8s", "--dashboard") as process:
        path = path_in(process.communicate()[1])
    page = site.admin.read(path)
    assert "follower of m" in page and "Injected Healed kill m" in page and "Read the full report" in page
    assert "elections" in site.admin.read(f"{path}/report.html")
