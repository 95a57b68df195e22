"""What the buttons do, in a browser without script. Each test goes back to the same paused moment."""

import json

import pytest

from kchaos.dashboard.page import Action
from kchaos.dashboard.pages import ALL
from kchaos.dashboard.summaries import summary_of
from tests.dashboard.site import FILES, forms, links, served, words
from tests.up.client import eventually

WEB = {"table": "deployments", "key": "shop/web"}
WEB_PAGE, WEB_API = "/objects/deployments/shop/web", "/apis/apps/v1/namespaces/shop/deployments/web"
BUDGETS = "/apis/policy/v1/namespaces/shop/poddisruptionbudgets"


@pytest.fixture(scope="module")
def audit(tmp_path_factory):
    folder = tmp_path_factory.mktemp("audit")
    policy = {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{"level": "Metadata", "users": ["editor"]}]}
    (folder / "policy").write_text(json.dumps(policy))
    return folder


@pytest.fixture(scope="module")
def settled(audit):
    logged = ("--audit-log-path", audit / "log", "--audit-policy-file", audit / "policy")
    with served(FILES / "cluster.yaml", *logged) as site:
        site.admin.press("/time/pause")
        site.settle()
        assert "Saved as moment 2: settled." in site.admin.press("/moments/save", "/moments", name="settled").text
        yield site


@pytest.fixture
def site(settled):
    yield settled
    assert "as it was at moment 2" in settled.admin.press("/moments/back", number=2).text


def said(response):
    assert response.status_code == 200
    return words(response.text.partition('id="notices"')[2].partition(">")[2].partition("</div>")[0])


def test_scale_and_roll_out_act_in_the_name_of_the_user(site, audit):
    editor, before = site.signed_in("editor-token"), {one["metadata"]["name"] for one in site.pods("shop")}
    assert [action for action, _ in forms(editor.get(WEB_PAGE).text)][1:] == ["/scale", "/set-image", "/restart"]
    response = editor.press("/scale", WEB_PAGE, **WEB, replicas=2)
    assert (said(response), response.url.path) == ("web is scaled to 2.", WEB_PAGE)
    editor.press("/restart", **WEB)
    site.settle()
    assert len({one["metadata"]["name"] for one in site.pods("shop")} - before) == 2
    editor.press("/set-image", **WEB, container="web", image="nginx:2")
    site.settle()
    assert [one["spec"]["containers"][0]["image"] for one in site.pods("shop")] == ["nginx:2"] * 2
    events = [json.loads(line) for line in (audit / "log").read_text().splitlines()]
    done = [(one["verb"], one["userAgent"]) for one in events if one["stage"] == "ResponseComplete"]
    assert done == [("patch", "kchaos-dashboard")] * 3


def test_refusals_are_sentences_and_change_nothing(site):
    shopper = site.signed_in("shopper-token")
    assert 'User "shopper" cannot patch resource' in said(shopper.press("/scale", **WEB, replicas=0))
    for path in ("/faults/inject", "/faults/undo", "/time/pause", "/time/step", "/time/speed", "/moments/back"):
        assert said(shopper.press(path, to="resume")) == "Not done. This is not open to shopper here."
    assert "whole number" in said(site.admin.press("/scale", **WEB, replicas="-1"))
    assert "Required value" in said(site.admin.press("/set-image", **WEB, container="web"))
    assert "no container old now" in said(site.admin.press("/set-image", **WEB, container="old", image="a"))
    assert "<code>kchaos faults</code> lists" in site.admin.press("/faults/inject", fault="none").text
    assert "write a second to an hour" in said(site.admin.press("/time/step", seconds="1e9")).lower()
    assert "larger than 256 KiB" in said(site.admin.press("/scale", **WEB, replicas="1" * 300_000))
    assert site.api(WEB_API)["metadata"]["generation"] == 1


def test_a_role_in_a_namespace_gives_no_right_to_nodes(site):
    binding = {
        "metadata": {"name": "owner"},
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": "nobody"}],
    }
    site.api("/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings", "POST", binding)
    owner = site.signed_in("nobody-token")
    assert said(owner.press("/scale", **WEB, replicas=2)) == "web is scaled to 2."
    for path in ("/cordon", "/drain"):
        for key in ("node-1", "shop/node-1"):
            assert said(owner.press(path, table="nodes", key=key, to="cordon")).startswith("Not done.")
    assert "unschedulable" not in site.api("/api/v1/nodes/node-1")["spec"]
    assert owner.get("/objects/nodes/shop/node-1").status_code == 403


@pytest.mark.parametrize("text", ["", "nan", "²/"])
def test_no_form_is_a_bug(site, text):
    names = ("key", "replicas", "name", "image", "namespace", "fault", "target", "for", "number", "seconds", "speed")
    for one in ALL:
        if isinstance(one, Action) and "{" not in one.path and one.path not in ("/time/pause", "/moments/save"):
            for table in ("nodes", "deployments"):
                response = site.admin.press(one.path, "/moments", table=table, **dict.fromkeys(names, text))
                assert said(response).startswith("Not done."), one.path


def test_pods_that_start_fail_or_find_no_node_are_told_apart(site):
    containers = {
        "slow": {"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 600}},
        "crashing": {"command": ["sh", "-c", "echo last words; exit 1"]},
        "huge": {"resources": {"requests": {"cpu": "100"}}},
    }
    for name, container in containers.items():
        spec = {"initContainers": [{"name": "first", "image": "a", "command": ["echo", "prepared"]}]}
        spec["containers"] = [{"name": "main", "image": "a", **container}]
        site.api("/api/v1/namespaces/default/pods", "POST", {"metadata": {"name": name}, "spec": spec})
    site.settle()
    for state, name in (("starting", "slow"), ("unready", "crashing"), ("pending", "huge")):
        page = site.admin.get(f"/pods?state={state}").text
        assert [one for one in links(page) if "/pods/" in one] == [f"/objects/pods/default/{name}"]
    assert "On no node huge Pending" in site.admin.read("/overview")
    assert "last words" in site.admin.read("/objects/pods/default/crashing?tab=logs&previous=on")
    assert "prepared" in site.admin.read("/objects/pods/default/slow?tab=logs&container=first")
    assert "on no node yet" in site.admin.read("/objects/pods/default/huge?tab=logs")


def test_a_drain_waits_for_a_budget_and_an_uncordon_ends_it(site):
    def on(node):
        return [one for one in site.pods("shop") if one["spec"].get("nodeName") == node]

    budget = {"metadata": {"name": "web"}, "spec": {"minAvailable": 3, "selector": {"matchLabels": {"app": "web"}}}}
    site.api(BUDGETS, "POST", budget)
    site.settle()
    spared = on("node-2")[0]["metadata"]["name"]
    for node in ("node-1", "node-2"):
        page = site.admin.press("/drain", f"/objects/nodes/{node}", table="nodes", key=node)
        assert "Ready, cordoned" in page.text and "asks again every 5 s for 1 more" in page.text
    assert (
        "asks again" not in site.admin.press("/cordon", page.url.path, to="uncordon", table="nodes", key="node-2").text
    )
    assert "3 of 3 nodes ready" in site.admin.read("/overview")
    site.api(f"{BUDGETS}/web", "DELETE")
    eventually(lambda: site.settle() or not on("node-1"))
    assert spared in [one["metadata"]["name"] for one in on("node-2")]
    assert "asks again" not in site.admin.read("/objects/nodes/node-1")


def test_a_drain_that_loses_its_right_says_so_until_the_uncordon(site):
    bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
    binding = {
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "User", "name": "nobody"}],
    }
    site.api(bindings, "POST", {"metadata": {"name": "all"}, **binding})
    site.api(BUDGETS, "POST", {"metadata": {"name": "all"}, "spec": {"minAvailable": 3, "selector": {}}})
    node, page = {"table": "nodes", "key": "node-1"}, "/objects/nodes/node-1"
    assert "kubectl drain node-1 has cordoned it" in said(site.signed_in("nobody-token").press("/drain", **node))
    site.api(f"{bindings}/all", "DELETE")
    eventually(lambda: site.settle() or "The drain has stopped: " in site.admin.read(page))
    eventually(
        lambda: (
            site.admin.press("/cordon", **node, to="uncordon")
            and "The drain" not in site.admin.press("/cordon", page, **node, to="cordon").text
        )
    )


def test_a_stateful_set_whose_pod_terminates_does_not_roll_out():
    status = {"replicas": 3, "readyReplicas": 2, "updatedReplicas": 2, "currentRevision": "a"}
    for revision, expected in (("a", "2 of 3 ready"), ("b", "2 of 3 ready, 2 updated")):
        obj = {"kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {"replicas": 3}}
        obj["status"] = {**status, "updateRevision": revision}
        assert summary_of("statefulsets", "shop/db", obj).state.words == expected


def test_a_fault_with_arguments_and_a_duration(site):
    form = {"fault": "network-delay", "target": "node-3", "arg-delay_s": "soon", "for": "90s"}
    refused = site.admin.press("/faults/inject", **form)
    assert "delay_s must be a number" in said(refused)
    assert refused.url.path == "/faults/new/network-delay" and 'value="soon"' in refused.text
    assert site.admin.press("/faults/inject", **form | {"arg-delay_s": "2"}).url.path == "/story"
    assert "network-delay node-3 delay_s=2 0s in 90s" in site.admin.read("/faults")
    site.settle()
    assert "1 active fault" in site.admin.read("/pods")
    site.settle()
    assert "No fault is active" in site.admin.read("/faults")


def test_a_lost_node_and_its_return(site):
    site.admin.press("/faults/inject", fault="node-power-loss", target="node-2")
    site.settle()
    pod = next(one for one in site.pods("shop") if one["spec"]["nodeName"] == "node-2")["metadata"]["name"]
    text = site.admin.read("/overview")
    assert "2 of 3 nodes ready" in text and "node-2 NotReady node-power-loss" in text
    assert f"{pod} shop Running, not ready" in site.admin.read("/pods?state=unready")
    assert "its node does not answer" in site.admin.read(f"/objects/pods/shop/{pod}?tab=logs")
    assert "node-power-loss" not in site.signed_in("editor-token").read("/overview")
    (undo,) = [fields for action, fields in forms(site.admin.get("/faults").text) if action == "/faults/undo"]
    assert said(site.admin.press("/faults/undo", **undo)) == "Undone: node-power-loss node-2."
    assert "no longer active" in said(site.admin.press("/faults/undo", **undo))


def test_pages_are_read_while_no_api_server_runs(site):
    site.admin.press("/faults/inject", fault="apiserver-crash", target="master-0")
    text = site.signed_in("shopper-token").read("/pods")
    assert "No API server runs" in text and "Pods 3" in text
    assert "unable to handle the request" in said(site.admin.press("/scale", **WEB, replicas=1))
    site.settle()
    assert "No API server runs" not in site.admin.read("/pods")


def test_an_open_page_follows_a_return_to_a_moment(site):
    site.admin.press("/scale", **WEB, replicas=5)
    with site.admin.updates("/workloads") as updates:
        assert "3 of 5 ready" in next(updates)["content"]
        site.admin.press("/moments/back", number=2)
        assert any("3 of 3 ready" in one.get("content", "") for one in updates)


def test_every_fault_has_a_form(site):
    paths = [one for one in links(site.admin.get("/faults").text) if one.startswith("/faults/new/")]
    assert len(paths) > 80
    for path in paths:
        assert "Target (" in site.admin.read(path)


def offers(site, on):
    on = f"pods/shop/{site.pods('shop')[0]['metadata']['name']}" if on == "pods" else on
    return [fields for _, fields in forms(site.admin.get(f"/faults/on/{on}").text) if "fault" in fields]


def test_a_pod_offers_the_faults_that_fit_it(site):
    offered = offers(site, "pods")
    assert [one["fault"] for one in offered] == ["pod-kill", "container-kill", "oom-kill", "delete", "evict"]
    assert "has no probes" in site.admin.read(f"/faults/on/pods/{offered[0]['target'].removeprefix('Pod/')}")
    assert said(site.admin.press("/faults/inject", **offered[0])).startswith("Injected pod-kill Pod/shop/web-")


@pytest.mark.soak
@pytest.mark.parametrize("on", ["pods", "nodes/node-1", "deployments/shop/web"])
def test_each_fault_that_an_object_offers_is_taken(site, on):
    offered = offers(site, on)
    assert len(offered) > 3
    for fields in offered:
        assert said(site.admin.press("/faults/inject", **fields)).startswith(f"Injected {fields['fault']}")
        site.settle()
        for path in ("/overview", "/workloads", "/pods", "/events", WEB_PAGE):
            assert site.admin.get(path).status_code in (200, 404), (fields, path)
        site.admin.press("/moments/back", number=2)
