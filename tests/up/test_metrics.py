"""The metrics of `kchaos up`, as Prometheus, promtool and kubectl see them."""

import asyncio
import json
import signal
import ssl
import subprocess
import time
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

import pytest
import yaml

from kchaos.models.exporters import nodes
from kchaos.models.exporters.families import KUBELET_PATHS
from kchaos.models.exporters.kube_state import exporter as state
from kchaos.up.faults.endpoint import PATH as FAULTS
from kchaos.up.metrics.endpoint import PATH, attached
from tests.conftest import tool
from tests.up.client import PODS, Api, eventually
from tests.up.prometheus import filled, scraping, unknown
from tests.up.running import running
from tests.up.staged import staged

PUBLISHED = yaml.safe_load(Path(__file__).with_suffix(".yaml").read_text(encoding="utf-8"))
HOSTILE = 'a"} 1\nkube_pod_info{pod="planted",x="\\n\\ é{{$labels}}'
STATE = f"{PATH}/kube-state-metrics/kube-state-metrics:8443/metrics"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
SIZE = {"cpu": "100m", "memory": "64Mi"}
MAIN = {
    "name": "main",
    "image": "web:1",
    "resources": {"requests": SIZE, "limits": SIZE},
    "readinessProbe": {"tcpSocket": {"port": 80}},
}
WEB = {
    "metadata": {"name": "web"},
    "spec": {
        "replicas": 3,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [MAIN]}},
    },
}


class Scraper:
    """Asks with what prometheus.yml says."""

    def __init__(self, up):
        (job,) = yaml.safe_load(Path(up.ready["prometheus"]).read_text(encoding="utf-8"))["scrape_configs"]
        self.token = job["authorization"]["credentials"]
        self._context = ssl.create_default_context(cafile=job["tls_config"]["ca_file"])
        self._address = up.url.removeprefix("https://")

    def ask(self, path, token=None, method="GET"):
        token = self.token if token is None else token
        with closing(HTTPSConnection(self._address, context=self._context, timeout=60)) as connection:
            connection.request(method, path, headers={"Authorization": f"Bearer {token}"} if token else {})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def paths(self):
        return [one["labels"]["__metrics_path__"] for one in json.loads(self.ask(PATH)[1])]


def inject(api, fault, target):
    api(FAULTS, "POST", {"fault": fault, "args": {"target": target}})


def lint(text):
    done = subprocess.run(
        [tool("promtool"), "check", "metrics"], input=text, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout + done.stderr


@pytest.fixture(scope="module")
def up(tmp_path_factory):
    tokens = tmp_path_factory.mktemp("metrics") / "tokens.csv"
    tokens.write_text("alice,alice,1\nroot,root,2,system:masters\n", encoding="utf-8")
    with running("--no-dashboard", "--speed", "10", "--token-file", tokens) as found:
        api = Api(found.kubeconfig)
        api(DEPLOYMENTS, "POST", WEB)
        api(PODS, "POST", {"metadata": {"name": "odd"}, "spec": {"containers": [{"name": "c", "image": HOSTILE}]}})
        eventually(lambda: api(f"{DEPLOYMENTS}/web")["status"].get("readyReplicas") == 3)
        yield found


@pytest.fixture(scope="module")
def prometheus(up, tmp_path_factory):
    folder = tmp_path_factory.mktemp("prometheus")
    (folder / "rules.yml").write_text(json.dumps({"groups": PUBLISHED["groups"]}), encoding="utf-8")
    with scraping(up, folder, [folder / "rules.yml"], interval="2s") as found:
        eventually(lambda: found.value("count(up)") == len(Scraper(up).paths()))
        yield found


@pytest.mark.needs("prometheus")
def test_prometheus_finds_and_scrapes_every_target(prometheus):
    jobs = {labels["job"]: count for labels, count in prometheus.query("sum by (job) (up)")}
    alone = dict.fromkeys(("etcd", "kube-controller-manager", "kube-scheduler", "kube-state-metrics"), 1)
    assert jobs == {**alone, "apiserver": 2, "kubelet": 9, "kube-proxy": 3}
    assert [one["lastError"] for one in prometheus.targets() if one["lastError"]] == prometheus.complaints() == []
    assert 0 <= prometheus.value("time() - max(kube_pod_created)") < 600  # real time, though the cluster is faster
    rate = "max(rate(container_cpu_usage_seconds_total{container='main'}[1m]))"
    assert 0 < eventually(lambda: prometheus.value(rate)) < 0.005  # 0.001 cores, not ten times as many


@pytest.mark.needs("prometheus")
@pytest.mark.parametrize("dashboard", PUBLISHED["dashboards"])
def test_published_dashboards_have_data(prometheus, dashboard):
    variables = {"cluster": "", "node": ".*", "namespace": "default", "workload": "web", "type": "deployment"}
    absent = ("container_network_", "container_memory_rss", "container_memory_cache", "container_memory_swap")
    for query in PUBLISHED["dashboards"][dashboard]:
        if needed := unknown(query, PUBLISHED["groups"], {*state.KNOWN, *nodes.KNOWN}):
            assert all(name.startswith(absent) for name in needed)
        else:
            sent = filled(query, {**variables, "__rate_interval": "1m"})
            eventually(lambda sent=sent: prometheus.query(sent))


@pytest.mark.needs("prometheus")
def test_a_hostile_name_stays_text(prometheus):
    for name in ("kube_pod_container_info", "container_memory_working_set_bytes"):
        found = eventually(lambda name=name: prometheus.query(f'{name}{{pod="odd"}}'))
        assert [labels["image"] for labels, _ in found] == [HOSTILE]
    assert prometheus.query('{pod="planted"}') == []


@pytest.mark.needs("promtool")
def test_promtool_is_silent_on_every_target_and_real_place(up):
    scraper = Scraper(up)
    of_node = [f"/api/v1/nodes/node-1/proxy{path}" for path in KUBELET_PATHS]
    for path in (*scraper.paths(), "/metrics", "/metrics/slis", *of_node):
        code, text = scraper.ask(path, "root")
        assert (path, code, *lint(text)) == (path, 200, 0, "")
        assert "# TYPE" in text or path.endswith("/probes")  # a node may have no probe


def test_the_api_serves_its_own_metrics_and_those_of_kubelets(up):
    scraper = Scraper(up)
    for name in ("apiserver_request_total", "apiserver_longrunning_requests", "kubernetes_build_info"):
        assert f"\n{name}{{" in scraper.ask("/metrics")[1]
    assert 'kubelet_node_name{node="node-2"} 1\n' in scraper.ask("/api/v1/nodes/node-2/proxy/metrics", "root")[1]
    assert scraper.ask("/api/v1/nodes/node-9/proxy/metrics", "root")[0] == 404
    assert scraper.ask("/api/v1/nodes/node-2/proxy/configz", "root")[0] == 503
    assert scraper.ask(f"{PATH}/kubelet/nobody/metrics")[0] == 404
    assert scraper.ask(STATE, method="POST")[0] == 405


def test_reading_metrics_is_a_right_of_its_own(up):
    scraper, api = Scraper(up), Api(up.kubeconfig)
    for path in (PODS, "/api/v1/secrets", "/api/v1/nodes/node-1/proxy/metrics", FAULTS):
        assert scraper.ask(path)[0] == 403
    for path in (PATH, STATE):
        assert [scraper.ask(path, token)[0] for token in ("", "wrong", "alice")] == [403, 401, 403]
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "system:monitoring"}
    binding = {"metadata": {"name": "alice"}, "roleRef": role, "subjects": [{"kind": "User", "name": "alice"}]}
    api("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", "POST", binding)
    assert scraper.ask(STATE, "alice")[0] == 200


def test_failures_can_be_watched_and_nothing_is_left():
    with running("--no-dashboard") as up:
        scraper, api = Scraper(up), Api(up.kubeconfig)
        assert not Path(up.ready["prometheus"]).parent.stat().st_mode & 0o077
        before = scraper.paths()
        inject(api, "node-power-loss", "node-3")
        code, text = scraper.ask(f"{PATH}/kube-proxy/node-3/metrics")
        assert (code, json.loads(text)["message"]) == (503, "kube-proxy at node-3 does not answer")
        assert api.send("GET", "/api/v1/nodes/node-3/proxy/metrics")[0] == 503
        api("/api/v1/nodes/node-3", "DELETE")
        assert len(scraper.paths()) == len(before) - 4

        def state_without_api_server():  # on a slow machine the server may be back too soon
            inject(api, "apiserver-crash", "master-0")
            text = scraper.ask(STATE)[1]
            return scraper.ask(f"{PATH}/apiserver/master-0:6443/metrics")[0] == 503 and text

        assert 'kube_node_info{node="node-1"' in eventually(state_without_api_server)
        up.stop(signal.SIGINT)
        assert list(up.folder.iterdir()) == []


def test_the_same_targets_show_the_moment_that_one_has_gone_back_to(tmp_path):
    with staged(tmp_path, attachments=[attached]) as up:

        def state():
            with up.stream(STATE) as response:
                return up.wait(asyncio.to_thread(response.read)).decode()

        up.deploy("before")
        moment = up.stage.save_moment("")
        up.deploy("after")
        assert 'deployment="after"' in state()
        up.go_back(moment.number)
        assert 'deployment="before"' in state() and 'deployment="after"' not in state()


@pytest.mark.soak
@pytest.mark.needs("etcd", "promtool")
def test_the_members_of_a_real_etcd_speak_for_themselves():
    with running("--no-dashboard", "--store", "etcd") as up:
        scraper = Scraper(up)
        members = [path for path in scraper.paths() if "/etcd/" in path]
        assert members == [f"{PATH}/etcd/m{number}/metrics" for number in (1, 2, 3)]
        assert all("\netcd_server_has_leader 1\n" in scraper.ask(path)[1] for path in members)
        assert {lint(scraper.ask(path)[1]) for path in scraper.paths() if path not in members} == {(0, "")}
        inject(Api(up.kubeconfig), "etcd-kill", "m2")
        assert [scraper.ask(path)[0] for path in members] == [200, 503, 200]


@pytest.mark.soak
@pytest.mark.needs("prometheus")
def test_ten_minutes_of_scrapes_while_pods_and_nodes_come_and_go(tmp_path, record_property):
    sizes = ("--nodes", "2", "--node-size", "1/4Gi", "--autoscale", "2..6", "--speed", "30")
    with running("--no-dashboard", *sizes) as up, scraping(up, tmp_path) as prometheus:
        api = Api(up.kubeconfig)
        api(DEPLOYMENTS, "POST", WEB)
        eventually(prometheus.targets)

        def scale(replicas):
            api(f"{DEPLOYMENTS}/web/scale", "PUT", {"metadata": {"name": "web"}, "spec": {"replicas": replicas}})

        for replicas in range(5, 47, 2):
            scale(replicas)
            for fault in ("container-kill", "pod-kill"):
                time.sleep(15)
                inject(api, fault, "deploy/web")
        assert prometheus.value("count_over_time(up{job='kube-state-metrics'}[1h])") >= 40
        assert prometheus.query("min_over_time(up[1h]) == 0") == prometheus.complaints() == []
        assert prometheus.value("sum(up{job='kube-proxy'})") == 5
        record_property("scrapes", prometheus.value("sum(count_over_time(up[1h]))"))
        scale(3)
        eventually(lambda: len(api("/api/v1/nodes")["items"]) == 2)
        eventually(lambda: prometheus.value("count(up{job='kube-proxy'})") == 2)
