"""client-go's informers and controller-runtime's envtest work on `kchaos up`. Compiling them takes minutes."""

import subprocess

import pytest

from tests.clients.shared import HERE
from tests.conftest import tool

pytestmark = [pytest.mark.soak, pytest.mark.needs("go")]


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    built = tmp_path_factory.mktemp("go") / "clients.test"
    quickly = "-gcflags=all=-N -l -dwarf=false"
    subprocess.run([tool("go"), "test", "-c", "-vet=off", quickly, "-o", built], cwd=HERE / "go", check=True)
    return built


@pytest.mark.parametrize("streaming_lists", ["true", "false"])
@pytest.mark.parametrize("name", ["TestInformers", "TestEnvtest"])
def test_go(name, streaming_lists, program, up):
    env = {**up.env, "USE_EXISTING_CLUSTER": "true", "KUBE_FEATURE_WatchListClient": streaming_lists}
    command = [program, "-test.v", "-test.timeout=3m", f"-test.run={name}"]
    done = subprocess.run(command, cwd=HERE / "go", env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and f"--- PASS: {name}" in done.stdout, done.stdout + done.stderr
