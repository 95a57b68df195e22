"""Admission webhooks that a running cluster really calls."""

import itertools
import json
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from kchaos.cli import run_cli
from tests.up.client import eventually
from tests.up.webhooks.server import add, encoded, http, patch, serving
from tests.up.webhooks.stage import CONFIGURATIONS, DEFAULT, MAPS, MERGE, PODS, named, staged
from tests.up.webhooks.stories import ANSWERS, DEPLOYMENTS, SIDECAR, both, deployment, reinvocation

DRY = f"{MAPS}?dryRun=All"


def own(name):
    return {"objectSelector": {"matchLabels": {"for": name}}}


def marked(name, **fields):
    return {"metadata": {"name": name, "labels": {"for": name}}, **fields}


def test_each_webhook_is_asked_once_about_what_is_then_stored(stage):
    with both(stage, "services", operations="CREATE"):
        body = {"metadata": {"generateName": "web-"}, "spec": {"type": "NodePort", "ports": [{"port": 80}]}}
        made = stage.must("POST", f"{DEFAULT}/services?fieldManager=me", body)
    (first,), (last,) = stage.server.asked("mutate"), stage.server.asked("validate")
    assert "name" not in first and "clusterIP" not in first["object"]["spec"]
    del made["metadata"]["resourceVersion"]
    assert last["object"] == made
    assert (last["name"], last["userInfo"]["username"]) == (made["metadata"]["name"], "admin")
    assert last["options"] == {"kind": "CreateOptions", "apiVersion": "meta.k8s.io/v1", "fieldManager": "me"}


def test_a_change_runs_the_plugins_again_and_the_webhooks_that_want_it(stage):
    stage.log.clear()
    reinvocation(stage)
    assert [name for name, _, _ in stage.log[0]["seen"]][:5] == ["count", "once", "inject", "count", "inject"]
    pod = stage.log[0]["body"]
    assert pod["metadata"]["labels"] == {"containers": "2"}
    app, sidecar = pod["spec"]["containers"]
    assert (sidecar["volumeMounts"], sidecar["imagePullPolicy"]) == (app["volumeMounts"], "IfNotPresent")


def test_the_pods_of_a_controller_wait_for_a_slow_webhook(stage):
    def inject(_request):
        time.sleep(0.5)  # half a minute on the cluster's clock
        return patch(add("/spec/containers/-", SIDECAR))

    def pods():
        return stage.must("GET", f"{PODS}?labelSelector=app%3Dweb")["items"]

    hook = stage.server.by_service(stage.server.hook("inject", inject, "pods", "CREATE"))
    with stage.hooks([hook], [stage.server.hook("check", {}, "pods", "CREATE")]):
        stage.must("POST", DEPLOYMENTS, deployment("web", 3))
        eventually(lambda: stage.must("GET", f"{DEPLOYMENTS}/web")["status"].get("readyReplicas") == 3)
    assert [len(pod["spec"]["containers"]) for pod in pods()] == [2, 2, 2]
    users = [one["userInfo"]["username"] for one in stage.server.asked("inject")]
    assert users == ["system:serviceaccount:kube-system:replicaset-controller"] * 3


def test_a_webhook_may_call_back_and_is_asked_again_if_that_changes_the_object(stage):
    def meddle(request):
        if request["object"]["data"] == {"mine": "1"}:
            stage.must("PATCH", f"{MAPS}/meddled", {"data": {"theirs": "1"}}, MERGE)
        return {}

    stage.must("POST", MAPS, marked("meddled"))
    with stage.hooks([], [stage.server.hook("meddle", meddle, **own("meddled"))]):
        patched = stage.must("PATCH", f"{MAPS}/meddled", {"data": {"mine": "1"}}, MERGE)
    assert patched["data"] == {"mine": "1", "theirs": "1"}
    assert [list(one["object"]["data"]) for one in stage.server.asked("meddle")][:2] == [["mine"], ["theirs"]]
    assert stage.server.asked("meddle")[2]["object"]["data"] == patched["data"]


def test_validating_webhooks_are_asked_at_the_same_time(stage):
    together = threading.Barrier(3, timeout=8)
    hooks = [stage.server.hook(name, lambda _: {"warnings": [f"number {together.wait()}"]}) for name in "abc"]
    with stage.hooks([], hooks):
        assert sorted(stage("POST", DRY, named("a")).warnings) == [f'299 - "number {one}"' for one in range(3)]


def test_a_collection_is_deleted_object_by_object(stage):
    for name in "abc":
        stage.must("POST", MAPS, {"metadata": {"name": f"old-{name}", "labels": {"for": "old"}}})
    with both(stage, "configmaps", **own("old")):
        assert len(stage.must("DELETE", f"{MAPS}?labelSelector=for%3Dold")["items"]) == 3
    seen = [(one.get("name"), one["oldObject"]["metadata"]["name"]) for one in stage.server.asked("validate")]
    assert seen == [(None, "old-a"), (None, "old-b"), (None, "old-c")]
    assert len(stage.server.asked("mutate")) == 3


def test_a_connection_is_admitted_with_its_options(stage):
    with stage.hooks([], [stage.server.hook("guard", {"allowed": False}, "pods/exec", "CONNECT")]):
        answer = stage("POST", f"{PODS}/any/exec?command=sh&tty=true")
    assert answer.message == 'admission webhook "guard.example.com" denied the request without explanation'
    options = {"kind": "PodExecOptions", "apiVersion": "v1", "tty": True, "command": ["sh"]}
    assert [one["object"] for one in stage.server.asked("guard")] == [options]


def test_an_equivalent_version_is_patched_and_converted_back(stage):
    old = stage.server.hook("old", patch(add("/spec/maxReplicas", 7)), "horizontalpodautoscalers", versions="v1")
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "none"}, "maxReplicas": 3}
    with stage.hooks([old, {**old, "name": "exact.example.com", "matchPolicy": "Exact"}]):
        url = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers?dryRun=All"
        made = stage.must("POST", url, named("a", spec=spec))
    assert (made["apiVersion"], made["spec"]["maxReplicas"]) == ("autoscaling/v2", 7)
    (request,) = stage.server.asked("old")
    assert (request["kind"]["version"], request["requestKind"]["version"]) == ("v1", "v2")


def test_webhooks_see_and_write_real_times(stage):
    spec = {"renewTime": "2200-01-02T03:04:05.000000Z"}
    moved = patch(add("/spec/acquireTime", "2100-01-02T03:04:05.000000Z"))
    with stage.hooks([stage.server.hook("clock", moved, "leases", **own("timed"))]):
        made = stage.must("POST", "/apis/coordination.k8s.io/v1/namespaces/default/leases", marked("timed", spec=spec))
    assert stage.server.asked("clock")[0]["object"]["spec"] == spec
    assert made["spec"] == {**spec, "acquireTime": "2100-01-02T03:04:05.000000Z"}


def test_a_bad_answer_costs_its_own_request_unless_it_is_ignored(stage):
    server = stage.server
    endless = itertools.chain([b"HTTP/1.1 200 OK\r\n\r\n"], itertools.repeat(b" " * 65536))
    bad = {
        "hang": (server.hang, "context deadline exceeded"),
        "trickle": (server.trickle, "context deadline exceeded"),
        "endless": (lambda _: endless, "bytes that kchaos takes"),
        "huge": (b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n", "bytes that kchaos takes"),
        "long-header": (b"HTTP/1.1 200 OK\r\n" + b"a" * 200_000, "malformed HTTP response"),
        "redirect": (http(307, "", more=f"Location: https://127.0.0.1:{server.port}/unasked\r\n"), "no redirect"),
        "deep": (http(200, '{"a":' * 5000 + "1" + "}" * 5000), "exceeded max depth"),
        "closed": (ANSWERS["closed"], ": EOF"),
        "no-http": (ANSWERS["no-http"], 'malformed HTTP response "garbage"'),
        "wrong-uid": (ANSWERS["wrong-uid"], 'got "other"'),
        "wrong-type": (ANSWERS["wrong-type"], "response.allowed of type bool"),
        "code-500": (ANSWERS["code-500"], 'an error on the server ("oops")'),
        "no-list": (ANSWERS["no-list"], "received undecodable patch"),
    }
    for policy in ("Fail", "Ignore"):
        hooks = [
            server.hook(name, answer, failurePolicy=policy, timeoutSeconds=1 if "deadline" in why else 20, **own(name))
            for name, (answer, why) in bad.items()
        ]
        with stage.hooks(hooks), ThreadPoolExecutor(len(bad)) as pool:
            answers = list(pool.map(lambda name: stage.quietly("POST", DRY, marked(name)), bad))
        for (name, (_, why)), answer in zip(bad.items(), answers, strict=True):
            assert answer.code == (500 if policy == "Fail" else 201), name
            assert policy == "Ignore" or why in answer.message
        assert sorted(name for name, _, _ in server.seen) == sorted(bad)


def test_a_patch_that_does_not_fit_is_never_ignored(stage):
    with stage.hooks([stage.server.hook("misfit", ANSWERS["misfit"], failurePolicy="Ignore")]):
        assert 'doc is missing path: "/a/b"' in stage("POST", DRY, named("a")).message


def test_only_the_right_certificate_gets_a_review(stage, tmp_path):
    def failure(hook):
        with stage.hooks([], [hook]):
            return stage("POST", DRY, named("a")).message

    server, outside = stage.server, {"type": "ExternalName", "externalName": "host.docker.internal"}
    stage.must("POST", f"{DEFAULT}/services", named("other", spec=outside))
    good = server.hook("good", {})
    assert failure(server.by_service(good, "other")).endswith(
        "valid for localhost, guard.default.svc, not other.default.svc"
    )
    with serving(tmp_path, age_s=400 * 86400) as expired:
        assert "certificate has expired" in failure(expired.hook("old", {}))
        for bundle, why in ((expired.ca_pem, "signed by unknown authority"), ("text", "parse bytes as PEM block")):
            assert failure({**good, "clientConfig": {**good["clientConfig"], "caBundle": encoded(bundle)}}).endswith(
                why
            )
        assert expired.seen == server.seen == []


def test_a_service_that_is_not_called_is_explained(stage):
    hooks = [stage.server.by_service(stage.server.hook(name, {}), name) for name in ("guard", "lost")]
    (warning,) = stage("POST", CONFIGURATIONS.format("validating") + "?dryRun=All", named("a", webhooks=hooks)).warnings
    assert "webhook lost.example.com:" in warning and "--webhook default/lost=HOST:PORT" in warning


@pytest.mark.parametrize(("fault", "why"), [("timeout", "deadline exceeded"), ("refused", "connection refused")])
def test_faults_hit_real_webhooks(cluster, fault, why):
    up, stage, _ = cluster
    with stage.hooks([], [stage.server.by_service(stage.server.hook("good", {}, timeoutSeconds=2))]):
        assert run_cli(["inject", f"webhook-{fault}", "default/guard", "--kubeconfig", str(up.kubeconfig)]) == 0
        assert stage("POST", DRY, named("a")).message.endswith(why)
        assert stage.server.seen == []
        assert run_cli(["inject", "--undo", "all", "--kubeconfig", str(up.kubeconfig)]) == 0
        assert stage("POST", DRY, named("a")).code == 201


def test_the_audit_event_has_the_annotations_of_webhooks(cluster):
    _, stage, log = cluster
    noting = stage.server.hook("note", {**patch(add("/data", {})), "auditAnnotations": {"why": "so"}})
    with stage.hooks([noting], [stage.server.hook("down", b"", failurePolicy="Ignore")]):
        stage.must("POST", DRY, named("audited"))
    (line,) = eventually(
        lambda: [one for one in log.read_text(encoding="utf-8").splitlines() if "audited" in one and one.endswith("}")]
    )
    notes, who = json.loads(line)["annotations"], {"configuration": "test", "webhook": "note.example.com"}
    assert notes["note.example.com/why"] == "so"
    assert notes["failed-open.validating.webhook.admission.k8s.io/round_0_index_0"] == "down.example.com"
    assert json.loads(notes["mutation.webhook.admission.k8s.io/round_0_index_0"]) == {**who, "mutated": False}
    assert json.loads(notes["patch.webhook.admission.k8s.io/round_0_index_0"])["patch"] == [add("/data", {})]


def test_others_go_on_while_a_webhook_hangs_and_ctrl_c_does_not_wait_for_it(tmp_path):
    with (
        serving(tmp_path) as server,
        staged(tmp_path, server, "--api-only") as (up, stage),
        ThreadPoolExecutor() as pool,
    ):
        hook = server.hook("hang", server.hang, timeoutSeconds=30, failurePolicy="Ignore", **own("stuck"))
        stage.must("POST", CONFIGURATIONS.format("mutating"), named("test", webhooks=[hook]))
        stuck = pool.submit(stage.quietly, "POST", MAPS, marked("stuck"))
        eventually(lambda: server.seen)
        stage.must("POST", MAPS, named("free"))
        assert up.stop(signal.SIGINT) == 130
        assert isinstance(stuck.exception(), OSError)
        assert up.errors().split() in ([], ["interrupted"])


@pytest.mark.soak
def test_with_the_switch_nobody_is_called(tmp_path):
    with serving(tmp_path) as server, staged(tmp_path, server, "--api-only", "--no-webhook-calls") as (_, stage):
        with stage.hooks([server.hook("good", {})]):
            assert stage("POST", MAPS, named("a")).message.endswith("connection refused")
        assert server.seen == []
