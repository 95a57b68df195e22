"""One cluster for all tests of runs. They publish to it, and some replace it with a finding's."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from kchaos.dashboard.runs import sending
from tests.dashboard.site import served

APP = Path(__file__).with_name("app.yaml")
DRAIN = ("--faults", "drain", "--nodes", "1", "--budget", "2", "--corpus", "none", "-j1", "--dashboard")
PATIENT = "from kchaos.dashboard.runs import sending; sending.FIRST_S = sending.LAST_S = 60"
"""On a loaded machine, the cluster may seem to hang."""


@pytest.fixture(scope="package")
def site():
    with served() as found:
        yield found


@pytest.fixture(autouse=True)
def _near(request, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("KUBECONFIG", "")
    if "site" in request.fixturenames:
        monkeypatch.setenv("KUBECONFIG", str(request.getfixturevalue("site").up.kubeconfig))
    monkeypatch.setattr(sending, "FIRST_S", 60)
    monkeypatch.setattr(sending, "LAST_S", 60)


def start(code, *arguments):
    """Start Python code whose standard error can be read."""
    command = [sys.executable, "-c", f"{PATIENT}\n{code}", *map(str, arguments)]
    return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)


def kchaos(*arguments):
    return start("from kchaos.__main__ import main; main()", *arguments)


def path_in(printed):
    """Return the path of the page whose address a run has printed."""
    return re.search(r"Watch it at http://127\.0\.0\.1:\d+/\?key=\S+&to=(/runs/\w+)", printed)[1]


def files_on(site, path):
    """Return the files that the buttons of a run's page open."""
    return re.findall(r'name="file" value="([^"]+)"', site.admin.get(path).text)
