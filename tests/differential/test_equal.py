"""kchaos's API server answers as the real one: in the sample, in all recordings, and for requests drawn just now."""

import json
import random

import pytest

from kchaos.cli import run_cli
from kchaos.etcd.cluster.ports import HOST
from kchaos.etcd.cluster.single import Member
from tests.differential.__main__ import record_new
from tests.engine.modes.on_etcd.real_apiserver import real_apiserver
from tests.etcd.wal.real import put, workspace
from tests.support import ROOT

AS_RECORDED = ("--enable-admission-plugins=NodeRestriction", "--allow-privileged=true")
GOLDEN = ROOT.parent / "shared" / "golden" / "api"


def requests(folder, capsys, *options):
    capsys.readouterr()
    run_cli(["conform", "--server", "self", str(folder), "--json", *options])
    result = json.loads(capsys.readouterr().out)
    return result["requests"], [line["failed"] for line in result["stories"] if line["failed"]]


def assert_mostly_equal(folder, at_least, capsys):
    counts, failed = requests(folder, capsys)
    assert counts["of"] >= at_least
    assert counts["status_equal"] >= 0.97 * counts["of"], failed
    assert counts["body_equal"] >= 0.92 * counts["of"], failed


def test_the_sample(capsys):
    counts, failed = requests(ROOT / "fixtures" / "recordings" / "api", capsys)
    assert failed == []
    assert counts["of"] == counts["status_equal"] == counts["body_equal"] >= 100


def test_what_is_new_in_1_37(capsys):
    counts, failed = requests(ROOT / "tests" / "differential" / "gated.jsonl", capsys, "--kubernetes", "1.37")
    assert failed == []
    assert counts["body_equal"] == counts["of"] >= 27


@pytest.mark.soak
@pytest.mark.skipif(not GOLDEN.is_dir(), reason="not run: needs the full set of recordings")
def test_all_recordings_as_1_37_answers_them(capsys):
    counts, failed = requests(GOLDEN, capsys, "--kubernetes", "1.37")
    assert counts["body_equal"] >= 0.985 * counts["of"], failed


@pytest.mark.soak
@pytest.mark.skipif(not GOLDEN.is_dir(), reason="not run: needs the full set of recordings")
def test_all_recordings(capsys):
    assert_mostly_equal(GOLDEN, 7000, capsys)


@pytest.mark.soak
@pytest.mark.needs("kube-apiserver", "etcd")
def test_new_requests(tmp_path, capsys):
    with workspace("etcd") as space:
        etcd = Member(space, space.address("m1"))
        etcd.start()
        put(etcd, "ready")
        with real_apiserver(etcd.endpoint, tmp_path, *AS_RECORDED) as server:
            sample = str(ROOT / "fixtures" / "recordings" / "api")
            assert run_cli(["conform", "--server", f"https://{HOST}:{server.port}", sample]) == 0  # it counts as new
            capsys.readouterr()
            record_new(f"https://{HOST}:{server.port}", tmp_path / "new", random.randrange(10**6))
    assert_mostly_equal(tmp_path / "new", 200, capsys)
