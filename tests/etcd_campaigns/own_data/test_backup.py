"""`kchaos etcd backup` gives the verdict of a real restore, and keeps the backup's values to itself."""

import gzip
import json
from pathlib import Path

import pytest

from kchaos.check.verdict import Verdict
from kchaos.cli import run_cli
from kchaos.etcd.client import maintenance
from kchaos.etcd.client.gateway import ask
from kchaos.etcd.wal.wire import message, numbered
from kchaos.etcd_campaigns.own_data.backup import Attempt, judged
from kchaos.etcd_campaigns.own_data.contents import contents_of
from kchaos.etcd_campaigns.own_data.snapshot_file import SnapshotFile, read_snapshot
from tests.conftest import tool
from tests.etcd.cluster.test_etcd_command import left
from tests.etcd_campaigns.own_data import made

REAL = pytest.mark.needs("etcd", "etcdutl")


def checked(capfd, file, *more):
    code = run_cli(["etcd", "backup", str(file), "--members", "1", "--json", *map(str, more)])
    printed = capfd.readouterr()
    assert not made.leaks(*printed)
    result = json.loads(printed.out)
    assert result["exit_code"] == code
    return result


@REAL
def test_a_whole_backup_says_what_it_holds(saved, place, capfd):
    before = made.state_of(saved)
    assert run_cli(["etcd", "backup", str(saved / "backup.db")]) == 0
    text = capfd.readouterr().out
    assert text.startswith("PASS: a cluster of etcd 3.") and "revision  44, with 43 keys" in text
    assert [line.split() for line in text.splitlines()[-3:]] == [["40", "Secret"], ["1", "Event"], ["1", "Widget"]]
    assert not made.leaks(text) and made.state_of(saved) == before and left(place) == []


@REAL
def test_a_backup_that_was_cut_off_fails(saved, place, capfd):
    (file := place / "cut.db").write_bytes(made.DAMAGE["cut in half"][0]((saved / "backup.db").read_bytes()))
    result = checked(capfd, file)
    assert (result["verdict"], result["starts"], result["starts_without_hash_check"]) == ("fail", False, False)
    assert "it ends before page" in result["problems"][0] and left(place) == []


@REAL
def test_the_checksum_is_read_as_etcd_reads_it(saved, place):
    for name, expected in (("whole", "right"), ("a changed value", "wrong"), ("a line after it", "absent")):
        (place / "file").write_bytes(made.DAMAGE[name][0]((saved / "backup.db").read_bytes()))
        assert read_snapshot(place / "file", "").checksum == expected


@pytest.mark.soak
@pytest.mark.parametrize(
    ("etcd", "etcdutl"),
    [
        pytest.param(etcd, etcdutl, marks=pytest.mark.needs(etcd, etcdutl))
        for etcd, etcdutl in (("etcd-3.5.21", "etcdutl-3.5.21"), ("etcd", "etcdutl"), ("etcd-3.7.5", "etcdutl-3.7.5"))
    ],
)
def test_the_verdict_is_that_of_a_restore_by_hand(etcd, etcdutl, place, capfd):
    with made.member(tool(etcd)) as cluster:
        made.fill(cluster.endpoint("m1"))
        whole = (made.save(cluster, place / "saved") / "backup.db").read_bytes()
    by_hand = (tool(etcd), tool(etcdutl), place / "file.db", place / "hand")
    for name, (damage, starts, unchecked) in made.DAMAGE.items():
        (place / "file.db").write_bytes(damage(whole))
        result = checked(capfd, place / "file.db")
        assert (result["starts"], result["starts_without_hash_check"]) == (starts, unchecked), name
        assert result["exit_code"] == (name != "whole") and made.restores_by_hand(*by_hand) == starts, name
        assert unchecked is None or made.restores_by_hand(*by_hand, "--skip-hash-check") == unchecked, name


@pytest.mark.soak
@REAL
@pytest.mark.parametrize("alarm", ["NOSPACE", "CORRUPT"])
def test_an_alarm_and_authentication_come_back_with_the_data(alarm, place, capfd):
    with made.member(tool("etcd")) as cluster:
        made.fill(endpoint := cluster.endpoint("m1"))
        ask(endpoint, "auth/user/add", 20, name="root", password="x")
        ask(endpoint, "auth/user/grant", 20, user="root", role="root")
        own = maintenance.status(endpoint).id
        ask(endpoint, "maintenance/alarm", 20, action="ACTIVATE", memberID=str(own), alarm=alarm)
        ask(endpoint, "auth/enable", 20)
        cluster.shut_down("m1")
        (place / "file.db").write_bytes(made.summed((cluster.folder / "m1/member/snap/db").read_bytes()))
    result = checked(capfd, place / "file.db")
    assert (result["verdict"], result["alarms"], result["contents"]["keys"]) == ("fail", [alarm], 43)
    assert run_cli(["etcd", "--from-backup", "file.db", "--members", "1", "--faults", "none", "--budget", "2s"]) == 0


def test_a_failure_with_an_etcd_of_another_version_is_not_blamed_on_the_backup():
    file, refused = SnapshotFile(Path("f"), 1, 0.0, "right", "3.7.0", ""), Attempt("no")
    assert judged(file, refused, None, "3.6.4", 3, False, 0.0).verdict is Verdict.UNKNOWN
    assert judged(file, refused, None, "3.6.4", 3, True, 0.0).verdict is Verdict.FAIL
    assert judged(file, refused, None, "3.7.5", 3, False, 0.0).verdict is Verdict.FAIL


def test_objects_are_counted_by_kind_and_dated_by_their_leases():
    renewed = numbered([(4, message(made.CREATED_S + 5))])
    held = contents_of(
        9,
        [
            (b"/registry/leases/kube-node-lease/a", made.stored("Lease", renewed)),
            (b"/registry/secrets/default/a", b"k8s:enc:aescbc:v1:key1:\xff\x00"),
            (b"/registry/example.com/widgets/a", b"k8s:enc:kms:v2:vault:\x01"),
            (b"/registry/example.com/gadgets/a", b'{"kind": "%s", "metadata": {}}' % made.SECRET),
            (b"/registry/pods/default/a", b"k8s\0\xff"),
            (b"mine", b'{"kind": "Password", "metadata": {}}'),
        ],
    )
    assert held.objects == dict.fromkeys(("Lease", "Secret", "example.com/widgets", "example.com/gadgets", "pods"), 1)
    assert (held.keys, held.encrypted, held.newest_s) == (6, {"aescbc key1": 1, "kms vault": 1}, made.CREATED_S + 5)


@pytest.mark.parametrize(
    ("words", "answer"),
    [
        ("--endpoints https://127.0.0.1:1", "kchaos etcd status --endpoints"),
        ("snapshot save x", "kchaos etcd backup FILE"),
        ("a.db", "kchaos etcd backup a.db"),
        ("wal a.db", "kchaos etcd backup a.db"),
        ("check a.db", "kchaos etcd backup a.db"),
        ("backup tmp", "kchaos etcd wal tmp"),
        ("backup new.db", "new.db does not exist (give a file that `etcdctl snapshot save`"),
        ("backup a.gz", "is packed with gzip"),
        ("--from-backup tmp", "kchaos etcd --data-dir tmp"),
        ("--from-backup a.db", "a.db is damaged"),
        ("--data-dir a.db", "write --from-backup"),
        ("--data-dir tmp --from-backup a.db", "leave one out"),
        ("--from-backup a.db --backend containers", "leave out --backend containers"),
        ("--tls --backend containers", "leave out --backend containers"),
        ("--from-backup a.db --backend simulated", "is for a real etcd"),
        ("status", "Missing option '--endpoints'"),
        ("status --endpoints 127.0.0.1", "is not an endpoint"),
        ("status --endpoints 127.0.0.1:1 --cert a.db", "--cert and --key go together"),
        ("status --endpoints 127.0.0.1:1 --cacert a.db", "must be PEM files"),
    ],
)
@REAL
def test_a_wrong_guess_leads_to_the_right_command(words, answer, place, capfd):
    (place / "a.db").write_bytes(bytes(16) + bytes.fromhex("edda0ced"))
    (place / "a.gz").write_bytes(gzip.compress(b"x"))
    assert run_cli(["etcd", *words.split()]) == 2
    assert answer in capfd.readouterr().err
