import pytest

from tests.up.webhooks.server import serving
from tests.up.webhooks.stage import staged

_ON_ETCD = pytest.param(("--store", "etcd", "--members", "1"), marks=[pytest.mark.soak, pytest.mark.needs("etcd")])


@pytest.fixture(scope="package", params=[("--speed", "60"), _ON_ETCD], ids=["memory", "etcd"])
def cluster(request, tmp_path_factory):
    """A cluster, its stage and its audit log. The Service default/guard is the stage's webhook server."""
    folder = tmp_path_factory.mktemp("webhooks")
    rules = "[{level: Request, resources: [{resources: [configmaps]}], users: [admin]}]"
    (policy := folder / "policy.yaml").write_text(
        f"{{apiVersion: audit.k8s.io/v1, kind: Policy, rules: {rules}}}", "utf-8"
    )
    audit = ("--audit-log-path", folder / "audit.log", "--audit-policy-file", policy)
    with serving(folder) as server:
        route = f"default/guard=127.0.0.1:{server.port}"
        with staged(folder, server, *request.param, *audit, "--nodes", "1", "--webhook", route) as (up, stage):
            yield up, stage, folder / "audit.log"


@pytest.fixture
def stage(cluster):
    return cluster[1]
