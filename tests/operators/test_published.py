"""Faults that the makers of two published operators have documented are found, and are gone with their fixes.

docs/trust/operators.md has the sources. `make tools ALSO=operators` installs the operators.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conftest import TOOLS

pytestmark = [pytest.mark.soak, pytest.mark.needs("netns")]

OPERATORS = TOOLS.parent / "operators"
SAMPLES = Path(__file__).with_name("published")


def _dask(version):
    return [TOOLS / f"dask-kubernetes-{version}", "run", "-A", "-m", "dask_kubernetes.operator.controller"]


def _kuberay(version):
    return [TOOLS / f"kuberay-{version}", "--leader-election-namespace", "default"]


def _kchaos(home, *arguments):
    done = subprocess.run(
        [sys.executable, "-m", "kchaos", *map(str, arguments)],
        cwd=home,
        env={**os.environ, "HOME": str(home)},
        capture_output=True,
        encoding="utf-8",
        timeout=1500,
        check=False,
    )
    assert done.returncode in (0, 1), done.stdout + done.stderr
    return done


def _errors(home, crds, sample, subject, options, command):
    """Return the errors of a campaign that creates and deletes a sample."""
    (home / "then.yaml").write_text(f"- delete: {subject}\n", encoding="utf-8")
    inputs = ["--crds", OPERATORS / crds, "--sample", SAMPLES / sample, "--then", "then.yaml"]
    # Its own network keeps the code of others away from all but our server. Replays keep to that.
    done = _kchaos(home, "operator", *inputs, *options, "--network", "own", "--json", "--", *command)
    return [one for one in json.loads(done.stdout)["findings"] if one["severity"] == "error"]


def _replayed(home, finding, command):
    """Return the exit code of a replay whose fault has struck."""
    done = _kchaos(home, "replay", finding["replay"], "--json", "--", *command)
    assert json.loads(done.stdout)["struck"]
    return done.returncode


@pytest.mark.needs("kuberay-1.4.0", "kuberay-1.5.0")
def test_kuberay_makes_a_second_head_unless_its_name_is_fixed(tmp_path):
    options = ["--faults", "old-list", "--patience", "15s", "--repeats", "5"]
    faulty = _kuberay("1.5.0")
    (found,) = _errors(tmp_path, "kuberay-1.5.0/crd/bases", "ray-cluster.yaml", "RayCluster/train", options, faulty)
    assert found["property"] == "made-once"
    assert found["object"].startswith("Pod/default/train-head-")
    assert found["repeats"][0] >= 4
    assert found["controls"][0] == 0
    assert _replayed(tmp_path, found, faulty) == 1
    assert _replayed(tmp_path, found, ["env", "ENABLE_DETERMINISTIC_HEAD_POD_NAME=true", *faulty]) == 0
    assert _replayed(tmp_path, found, _kuberay("1.4.0")) == 0


@pytest.mark.needs("dask-kubernetes-2025.4.0", "dask-kubernetes-2025.4.1")
def test_a_dask_job_gets_no_runner_after_a_crash_until_the_next_version(tmp_path):
    options = ["--faults", "crash-unanswered", "--budget", "6", "--repeats", "3"]
    faulty = _dask("2025.4.0")
    errors = _errors(tmp_path, "dask-kubernetes-2025.4.0/chart/crds", "dask-job.yaml", "DaskJob/sums", options, faulty)
    (found,) = [one for one in errors if one["object"] == "Pod/default/sums-runner"]
    assert found["property"] == "same-end-state"
    assert found["repeats"][0] >= 2
    assert found["controls"][0] == 0
    assert _replayed(tmp_path, found, faulty) == 1
    assert _replayed(tmp_path, found, _dask("2025.4.1")) == 0
