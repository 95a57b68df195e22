"""A real Prometheus evaluates published alerts on real members of etcd, and on the controllers inside an API server."""

import json
import re
from contextlib import contextmanager

import pytest
import yaml

from kchaos.cli import run_cli
from tests.models.exporters.test_control_plane_alerts import RULES
from tests.models.served.harness import WIDGETS
from tests.up.client import Api, eventually
from tests.up.prometheus import scraping
from tests.up.running import running

pytestmark = [pytest.mark.soak, pytest.mark.needs("prometheus")]


@contextmanager
def watched(folder, *arguments):
    """Yield a cluster and its Prometheus. Alerts wait, and subqueries step, for seconds instead of minutes."""
    groups = yaml.safe_load(re.sub(r"for: \d+m", "for: 3s", RULES.read_text()).replace(":1m]", ":2s]"))
    (rules := folder / "rules.yaml").write_text(yaml.safe_dump(groups))
    with running(*arguments) as up, scraping(up, folder, [rules], "2s") as prometheus:
        eventually(
            lambda: (
                prometheus.value('count_over_time(up{job="etcd"}[1m]) > bool 6')
                == prometheus.value('count(up{job="etcd"})')
                > 0
            )
        )
        yield up, prometheus


def firing(prometheus):
    return {labels["alertname"] for labels, _ in prometheus.query('ALERTS{alertstate="firing"}')}


def inject(up, line):
    assert run_cli(["inject", "--kubeconfig", str(up.kubeconfig), *line.split()]) == 0


@pytest.mark.needs("etcd")
def test_the_alerts_of_etcd_follow_real_members(tmp_path):
    with watched(tmp_path, "--store", "etcd", "--backend", "process", "--nodes", "1") as (up, prometheus):

        def leader():
            return eventually(lambda: prometheus.query("etcd_server_is_leader == 1"))[0][0]["instance"]

        def until(*names):
            eventually(lambda: set(names) <= firing(prometheus))

        assert prometheus.value('up{job="etcd"}') == 3
        assert prometheus.query("etcd_disk_wal_fsync_duration_seconds_count > 0")
        assert not firing(prometheus)

        inject(up, f"etcd-isolate {leader()}")
        until("etcdNoLeader")
        assert "etcdInsufficientMembers" not in firing(prometheus)
        inject(up, "--undo all")
        eventually(lambda: "etcdNoLeader" not in firing(prometheus))

        for _ in range(5):
            old = leader()
            inject(up, f"etcd-pause {old}")
            eventually(lambda old=old: prometheus.query(f'etcd_server_is_leader{{instance!="{old}"}} == 1'))
            inject(up, "--undo all")
            eventually(
                lambda: prometheus.value("etcd_server_is_leader") == 1 == prometheus.value('min(up{job="etcd"})')
            )
        until("etcdHighNumberOfLeaderChanges")

        inject(up, "etcd-kill m1")
        inject(up, "etcd-kill m2")
        until("etcdInsufficientMembers", "etcdMembersDown", "etcdNoLeader")
        inject(up, "--undo all")
        eventually(lambda: not {"etcdInsufficientMembers", "etcdNoLeader"} & firing(prometheus))


def test_client_errors_of_an_api_server_need_its_own_controllers_to_fail(tmp_path):
    with watched(tmp_path, "--nodes", "1") as (up, prometheus):
        api, definitions = Api(up.kubeconfig), "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        api(definitions, "POST", WIDGETS)
        eventually(lambda: prometheus.query('rest_client_requests_total{job="apiserver",method="PUT"}'))
        assert not firing(prometheus)
        inject(up, "request-refused kube-apiserver every=1")
        api(definitions, "POST", json.loads(json.dumps(WIDGETS).replace("idget", "hirl")))
        eventually(lambda: "KubeClientErrors" in firing(prometheus))
