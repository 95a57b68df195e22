"""The store alone. tests/etcd_campaigns/differential holds its answers to etcd's; here is what that cannot time."""

import pytest

from kchaos.models.etcd import api, errors
from kchaos.models.etcd.api import FROM_KEY, DeleteRangeRequest, PutRequest, RangeRequest, TxnRequest
from kchaos.models.etcd.differences import Difference
from kchaos.models.etcd.mvcc import History, Store, is_read_only, store, watch
from kchaos.sim.snapshot import Snapshot

ALL = RangeRequest(b"\0", FROM_KEY)


def watching(keys, **options):
    stream = keys.watchers.open(list)
    stream.handle(api.WatchCreateRequest(b"\0", FROM_KEY, **options))
    assert [one.created for one in stream.take()] == [True]
    return stream


def revisions(responses):
    return [event.kv.mod_revision for response in responses for event in response.events]


def write(keys, count):
    for number in range(count):
        keys.put(PutRequest(b"key-%d" % (number % 7), b"%d" % number))


def test_a_slow_watcher_misses_nothing_and_holds_little():
    keys = Store()
    stream = watching(keys)
    write(keys, 500)
    keys.watchers.catch_up()
    first = stream.take()
    assert len(first) == watch.QUEUE_LENGTH
    keys.watchers.catch_up()
    write(keys, 1)
    assert revisions(first + stream.take()) == list(range(2, 503))
    assert not keys.watchers.behind


@pytest.mark.parametrize("lost", [False, True])
def test_a_slow_watcher_is_cancelled_only_if_a_compaction_takes_its_events(lost):
    keys = Store()
    stream = watching(keys)
    write(keys, 200)
    wanted = revisions(stream.take())[-1] + 1
    keys.compact(api.CompactionRequest(wanted + lost))
    keys.watchers.catch_up()
    write(keys, 1)
    responses = stream.take()
    if lost:
        assert [(one.canceled, one.compact_revision, one.events) for one in responses] == [(True, wanted + 1, ())]
    else:
        assert revisions(responses) == list(range(wanted, 203))


def test_the_past_comes_in_batches_of_whole_revisions():
    keys = Store()
    for _ in range(watch.BATCH_REVISIONS + 1):
        keys.txn(TxnRequest(success=(PutRequest(b"a"), PutRequest(b"b"))))
    stream = watching(keys, start_revision=1)
    while keys.watchers.behind:
        keys.watchers.catch_up()
    assert [len(one.events) for one in stream.take()] == [2 * watch.BATCH_REVISIONS, 2]


@pytest.mark.parametrize(("version", "early"), [("3.5", 0), ("3.5.7", 1)])
def test_progress_runs_ahead_of_events_only_in_old_versions(version, early):
    keys = Store(version)
    write(keys, 3)
    stream = watching(keys, start_revision=2, progress_notify=True)
    stream.handle(api.WatchProgressRequest())
    stream.notify_progress()
    assert len(stream.take()) == early
    keys.watchers.catch_up()
    stream.handle(api.WatchProgressRequest())
    assert [(one.watch_id, len(one.events), one.header.revision) for one in stream.take()] == [(0, 3, 4), (-1, 0, 4)]


def test_only_a_quiet_watch_that_asked_is_told_of_progress():
    keys = Store()
    asked, other = watching(keys, progress_notify=True), watching(keys)
    assert (asked.notifies, other.notifies) == (True, False)
    write(keys, 1)
    for stream in (asked, other) * 2:
        stream.notify_progress()
    assert [(len(one.events), one.header.revision) for one in asked.take()] == [(1, 2), (0, 2)]
    assert len(other.take()) == 1


def test_watchers_get_what_a_snapshot_brings_and_one_from_the_future_no_more():
    leader, follower = Store(), Store()
    write(leader, 5)
    write(follower, 2)
    present, future = watching(follower), watching(follower, start_revision=8)
    follower.load(leader.dump())
    follower.watchers.catch_up()
    follower.pass_over(10)
    write(follower, 1)
    assert (revisions(present.take()), revisions(future.take())) == ([4, 5, 6, 17], [17])


def test_a_stream_wakes_its_owner_once_and_is_silent_when_closed():
    keys, woken = Store(), []
    stream = keys.watchers.open(lambda: woken.append(keys.revision))
    stream.handle(api.WatchCreateRequest(b"key-0"))
    write(keys, 1)
    assert (woken, len(stream.take())) == ([1], 2)
    stream.close()
    write(keys, 1)
    assert (woken, stream.take()) == ([1], [])


def test_a_dump_stays_as_it_was():
    keys, other = Store(leases={7}), Store()
    write(keys, 20)
    keys.put(PutRequest(b"leased", lease=7))
    keys.compact(api.CompactionRequest(10))

    def seen(one):
        return one.range(ALL), one.hash_kv(api.HashKVRequest()), one.leased(7), one.records, one.size_bytes

    dump, before = keys.dump(), seen(keys)
    keys.delete_keys([b"leased", b"key-1", b"absent"])
    assert (keys.revision, keys.leased(7), len(keys.live)) == (dump.revision + 1, [], 6)
    keys.compact(api.CompactionRequest(keys.revision))
    other.load(dump)
    assert seen(other) == before


def test_a_store_is_made_from_keys_with_their_own_revisions():
    kvs = api.KeyValue(b"a", 3, 9, 2, b"x"), api.KeyValue(b"b", 4, 4, 1), api.KeyValue(b"c", 9, 9, 1)
    keys = Store()
    keys.load(History.at(12, kvs))
    assert (keys.range(ALL).kvs, keys.compacted) == (kvs, 12)
    assert [(one.revision, one.sub) for one in keys.dump().kept()] == [(4, 0), (9, 0), (9, 1)]


def test_a_copy_of_a_store_has_watchers_of_its_own():
    keys = Store()
    stream = watching(keys)
    copy, copied_stream = Snapshot((keys, stream), {}).restore()
    write(copy, 1)
    assert (revisions(copied_stream.take()), stream.take(), keys.revision) == ([2], [], 1)


def test_compactions_bound_what_is_kept():
    keys = Store()
    for _ in range(store.REMEMBERED_HASHES + 1):
        write(keys, 10)
        keys.delete_range(DeleteRangeRequest(b"\0", FROM_KEY))
        keys.put(PutRequest(b"last", b"x"))
        keys.compact(api.CompactionRequest(keys.revision))
    assert (keys.records, keys.size_bytes) == (1, 5)
    assert keys.hash_kv(api.HashKVRequest(25)).compact_revision == 13
    with pytest.raises(errors.EtcdError, match="compacted"):
        keys.hash_kv(api.HashKVRequest(13))


def test_only_a_flat_transaction_of_ranges_is_a_read():
    reads = [is_read_only(TxnRequest(success=(ALL,), failure=(op,))) for op in (ALL, PutRequest(b"a"), TxnRequest())]
    assert reads == [True, False, False]


def test_a_difference_holds_from_its_release_in_each_line():
    difference = Difference("name", "text", ("3.5.24", "3.6.6"), "source")
    versions = "3.4", "3.4.44", "3.5.23", "3.5.24", "3.5", "3.6.5", "3.6.16", "3.7.0-rc.1"
    assert [one for one in versions if difference.holds(one)] == ["3.5.24", "3.5", "3.6.16", "3.7.0-rc.1"]


def test_a_prefix_selects_its_keys():
    assert [api.prefix_end(one) for one in (b"a/", b"a\xff", b"\xff", b"")] == [b"a0", b"b", FROM_KEY, FROM_KEY]
