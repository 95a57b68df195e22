"""What the cores do, as a client of running members gets it."""

import pytest

from kchaos.models.etcd import api
from kchaos.models.etcd.errors import Code
from kchaos.models.etcd.mvcc.watch import FRAGMENT_BYTES
from tests.models.etcd.members import Lab, revisions


@pytest.mark.parametrize(
    ("version", "told"), [("v3.5.1", "3.5.1"), ("v3.6", "3.6.16"), ("3.5.1+patched", "3.5.1+patched")]
)
def test_a_version_is_taken_as_kchaos_etcd_wal_takes_it(version, told):
    assert Lab(1, version=version).ask(api.StatusRequest()).version == told


@pytest.mark.parametrize(("checkpoint_s", "left_s"), [(0, range(95, 102)), (30, range(35, 42))])
def test_a_new_leader_goes_on_from_the_last_checkpoint_of_a_lease(checkpoint_s, left_s):
    lab = Lab(lease_checkpoint_s=checkpoint_s)
    lease = lab.ask(api.LeaseGrantRequest(100)).id
    lab.run(65)
    lab.inject("kill")
    lab.run(3)
    assert lab.ask(api.LeaseTimeToLiveRequest(lease)).ttl in left_s


def test_the_client_puts_fragments_together():
    lab, keys = Lab(1), [b"k1", b"k2", b"k3"]
    for key in keys:
        lab.ask(api.PutRequest(key, bytes(FRAGMENT_BYTES // 2)))
    seen = lab.watch(api.WatchCreateRequest(b"k", b"l", 1, fragment=True))
    lab.run(1)
    assert [[event.kv.key for event in one.events] for one in seen] == [[], keys]


def test_a_watcher_falls_behind_and_misses_nothing_when_its_member_catches_up():
    lab = Lab()
    seen = lab.watch(api.WatchCreateRequest(b"k", b"l"), member="etcd-3", needs_leader=False)
    (cut,) = lab.inject("isolate", "etcd-3")
    lab.write(0.3, 0.001)
    cut.undo()
    lab.run(2)
    assert revisions(seen) == list(range(2, 302))
    assert len(seen[-1].events) > 1


def test_a_leader_whose_url_leads_to_another_member_goes_on():
    lab = Lab()
    lab.ask(api.MemberUpdateRequest(lab.etcd.seats["etcd-1"].id, ("http://etcd-3:9",)))
    assert isinstance(lab.ask(api.PutRequest(b"k"), member="etcd-2"), api.PutResponse)
    lab.assert_whole(3)


@pytest.mark.parametrize(("version", "code"), [("3.5", Code.UNAVAILABLE), ("3.6", Code.FAILED_PRECONDITION)])
def test_the_client_turns_from_a_learner_whatever_the_code_of_its_refusal(version, code):
    lab = Lab(1, version=version)
    learner = lab.etcd.join(lab.ask(api.MemberAddRequest(("http://etcd-2:2380",), is_learner=True)).member)
    lab.run(5)
    for request in (api.PutRequest(b"k"), api.LeaseKeepAliveRequest(7)):
        assert lab.ask(request, member=learner).code == code
        lab.client.member = learner
        assert isinstance(lab.ask(request), api.Response)
    lab.client.member = learner
    seen = lab.watch()
    lab.run(1)
    assert revisions(seen) == [2]
