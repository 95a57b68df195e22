"""Many crash points, and a controller's own pauses. `pytest -m soak -rP` shows how long each campaign took."""

import sys
from pathlib import Path

import pytest

from tests.operators.test_samples import blamed, kchaos
from tests.support import ROOT

pytestmark = pytest.mark.soak
FILES = ROOT / "fixtures/operators/manifests/caches"
RETRYING = Path(__file__).with_name("retrying.py")


def crashes(folder, *paced):
    (folder / "then.yaml").write_text("- scale: 3\n- delete: Cache/sessions\n", encoding="utf-8")
    inputs = ["--crds", FILES / "crd.yaml", "--sample", FILES / "sample.yaml", "--then", folder / "then.yaml"]
    command = [sys.executable, "-P", Path(__file__).with_name("paced.py"), *paced]
    result = kchaos(folder, "operator", *inputs, "--faults", "crash", "--", *command)
    assert (result["verdict"], blamed(result)) == ("pass", [])
    return result


def test_a_hundred_crash_points_of_a_controller_that_starts_in_a_second(tmp_path):
    assert [one["ended"] for one in crashes(tmp_path, 50, 1, 0)["runs"]] == ["held"] * 100


def test_a_pause_is_learnt_and_the_write_after_it_is_a_crash_point(tmp_path):
    result = crashes(tmp_path, 2, 0, 4)
    assert [one["ended"] for one in result["runs"]] == ["held"] * 4
    assert "it pauses for up to 4 s" in result["waits"][0]


def test_a_write_after_a_long_pause_is_no_finding(tmp_path):
    crashes(tmp_path, 2, 0, 6.5)


def test_a_handler_that_kopf_tries_again_after_a_minute_is_no_finding(tmp_path):
    (tmp_path / "then.yaml").write_text("- delete: Cache/sessions\n", encoding="utf-8")
    inputs = ["--crds", FILES / "crd.yaml", "--sample", FILES / "sample.yaml", "--then", "then.yaml"]
    options = ["--ready", "jsonpath={.metadata.labels.state}=done", "--faults", "crash", "--budget", 1]
    result = kchaos(tmp_path, "operator", *inputs, *options, "--", sys.executable, "-P", RETRYING, codes=(3,))
    assert (blamed(result), result["runs"][0]["ended"]) == ([], "held")


def test_a_controller_that_polls_is_waited_for_until_it_has_looked(tmp_path):
    assert [one["ended"] for one in crashes(tmp_path, 1, 0, 0, 13)["runs"]] == ["held"] * 2
