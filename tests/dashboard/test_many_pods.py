"""Pages stay small, however large the cluster is."""

import json

import pytest

from tests.dashboard.site import served
from tests.up.client import eventually


@pytest.mark.soak
def test_five_thousand_pods(tmp_path):
    def deployment(name):
        pod = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "c", "image": "nginx"}]}}
        spec = {"replicas": 100, "selector": {"matchLabels": {"app": name}}, "template": pod}
        return json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})

    (tmp_path / "many.yaml").write_text("\n---\n".join(deployment(f"app-{number}") for number in range(50)))
    with served(tmp_path / "many.yaml", "--nodes", 60) as site:
        site.admin.timeout = 600  # one request starts all the pods
        eventually(lambda: site.settle() or "5,000 of 5,000 pods ready" in site.admin.read("/overview"))
        assert "Rows 4951 to 5000 of 5,000" in site.admin.read("/pods?page=100")
        site.admin.press("/faults/inject", fault="node-power-loss", target="node-60")
        site.settle()
        assert "node-60 NotReady" in site.admin.read("/overview"), "trouble is on the first page"
        for path in ("/overview", "/pods", "/events", "/objects/nodes/node-60", "/objects/deployments/default/app-1"):
            assert len(site.admin.get(path).text) < 50_000, path
