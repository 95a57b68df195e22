import pytest

from tests.security.rbac.support import Cli
from tests.up.running import running


@pytest.fixture
def rbac(capsys, monkeypatch, tmp_path):
    """The command, run in an empty folder that is also the home."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    return Cli(capsys)


@pytest.fixture(scope="module")
def up(tmp_path_factory):
    folder = tmp_path_factory.mktemp("up")
    (folder / "kchaos.yaml").write_text("version: 1\ndefaults: {start_s: 0}\n", encoding="utf-8")
    gates = "--feature-gates=MutatingAdmissionPolicy=true"
    with running("--nodes=1", "--zones=1", "--speed=5", "--config", folder / "kchaos.yaml", gates) as cluster:
        yield cluster
