"""What the pages show, and to whom."""

import base64

import pytest

from tests.dashboard.site import forms, links, words

SECRET = "/objects/secrets/shop/login?tab=yaml"
VALUES = ("open-sesame", base64.b64encode(b"open-sesame").decode())
BINDINGS = "/apis/rbac.authorization.k8s.io/v1/namespaces/bank/rolebindings"


@pytest.fixture(scope="module", autouse=True)
def _still(site):
    site.admin.press("/time/pause")
    site.settle()


def crawl(client):
    """Return the pages that can be reached by links, by address."""
    pages, waiting = {}, ["/"]
    while waiting:
        if (path := waiting.pop()) not in pages:
            response = client.get(path)
            assert response.status_code == 200, f"{path}: {words(response.text)}"
            pages[path] = response.text
            waiting += links(response.text)
    return pages


def test_the_overview_has_each_pod_on_its_node_in_its_zone(site):
    text = site.admin.read("/overview")
    assert "3 of 3 nodes ready 2 of 2 workloads ready 4 of 4 pods ready" in text
    for pod in site.pods("shop"):
        above = text.partition(pod["metadata"]["name"])[0]
        node = pod["spec"]["nodeName"]
        assert above.rpartition("node-")[2][0] == node[-1]
        assert above.rpartition("zone-")[2][0] == "abc"[int(node[-1]) - 1]


@pytest.mark.parametrize(
    ("path", "count"),
    [
        ("/pods", "Pods 4"),
        ("/pods?namespace=bank", "Pods 1"),
        ("/pods?text=APP%3Dweb+node-2", "Pods 1"),
        ("/pods?state=unready", "Pods 0"),
        ("/pods?page=-1&node=", "Pods 4"),
        ("/workloads?text=vault", "Workloads 1"),
        ("/nodes?namespace=shop", "Nodes 3"),
        ("/events?text=ScalingReplicaSet", "Events 2"),
    ],
)
def test_filters(site, path, count):
    assert f" {count} " in site.admin.read(path)


def test_long_lists_have_pages(site):
    names = {one["metadata"]["name"] for one in site.api("/apis/rbac.authorization.k8s.io/v1/clusterroles")["items"]}
    first, last = (site.admin.get(f"/objects/clusterroles?page={page}").text for page in (1, 99))
    assert f"Rows 1 to 50 of {len(names)} Next" in words(first)
    shown = [one for one in links(first) + links(last) if one.startswith("/objects/clusterroles/")]
    assert len(shown) == len(set(shown)) == len(names)


def test_a_pod_leads_to_what_belongs_to_it(site):
    pod = site.pods("shop")[0]
    path = f"/objects/pods/shop/{pod['metadata']['name']}"
    page = site.admin.get(path).text
    related = ("deployments/shop/web", "services/shop/web", "secrets/shop/login", f"nodes/{pod['spec']['nodeName']}")
    assert {f"/objects/{one}" for one in related} <= set(links(page))
    assert f"Successfully assigned shop/{pod['metadata']['name']}" in page and "bank/" not in page
    yaml = site.admin.read(f"{path}?tab=yaml")
    assert f'creationTimestamp: "{pod["metadata"]["creationTimestamp"]}"' in yaml and "managedFields" not in yaml
    assert "kchaos: ready" in site.admin.read(f"{path}?tab=logs")
    assert 'previous terminated container "web"' in site.admin.read(f"{path}?tab=logs&previous=on")
    assert pod["metadata"]["name"] in site.admin.read(f"/logs/kubelet-{pod['spec']['nodeName']}")


def test_every_kind_has_a_list_and_pages(site):
    for path in (one for one in links(site.admin.get("/objects").text) if one.startswith("/objects/")):
        first = next(one for one in links(site.admin.get(path).text) if one.startswith("/objects/"))
        for tab in ("", "?tab=yaml"):
            assert site.admin.get(first + tab).status_code == 200, first


def test_objects_with_little_or_odd_content_have_pages(site):
    version = {"name": "v1", "served": True, "storage": True}
    version["schema"] = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    names = {"plural": "jobs", "kind": "Job"}
    definition = {"group": "odd.example", "scope": "Namespaced", "names": names, "versions": [version]}
    made = {
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/jobs.odd.example": {"spec": definition},
        "/apis/odd.example/v1/namespaces/default/jobs/odd": {
            "spec": [1],
            "status": {"conditions": ["a", {"type": []}]},
        },
        "/api/v1/namespaces/default/services/odd": {"spec": {"type": "ExternalName", "externalName": "a.example"}},
        "/api/v1/namespaces/default/secrets/odd": {},
        "/api/v1/nodes/odd": {},
    }
    for path, body in made.items():
        folder, _, name = path.rpartition("/")
        kind = {"apiVersion": "odd.example/v1", "kind": "Job"} if "/jobs/" in path else {}
        site.api(folder, "POST", {**kind, "metadata": {"name": name}, **body})
        site.admin.press("/time/step", "/moments", seconds=1)
    for path in ("jobs.odd.example/default/odd", "services/default/odd", "secrets/default/odd", "nodes/odd"):
        for tab in ("", "?tab=yaml"):
            assert "odd" in site.admin.read(f"/objects/{path}{tab}")
    assert "odd" in site.admin.read("/overview") and "odd" in site.admin.read("/objects/jobs.odd.example")
    for path in reversed(made):
        site.api(path, "DELETE")


def test_a_user_of_one_namespace_sees_nothing_else_and_has_no_dead_link_or_button(site):
    client = site.signed_in("shopper-token")
    pages = crawl(client)
    assert {"/pods", "/objects/deployments/shop/web", "/objects/services/shop/web?tab=yaml"} <= set(pages)
    assert "1 of 1 workloads ready 3 of 3 pods ready" in words(pages["/"])
    for path, page in pages.items():
        assert not [one for one in ("vault", "bank", "kube-system", "tab=logs") if one in page], path
        assert [action for action, _ in forms(page)] == ["/sign-out"], path
    assert "zone-a" not in pages["/"] and "nodes ready" not in pages["/"]
    with client.updates("/pods?namespace=bank") as updates:
        assert "vault" not in next(updates)["content"]


def test_addresses_that_are_typed_are_refused_whether_or_not_the_object_exists(site):
    client, pod = site.signed_in("shopper-token"), site.pods("shop")[0]["metadata"]["name"]
    for path in (
        *("/nodes", "/faults", "/moments", "/logs", "/objects/secrets", "/objects/nodes/node-1", SECRET),
        *("/objects/services/bank/vault", "/objects/services/bank/none", f"/objects/pods/shop/{pod}?tab=logs"),
        *("/faults/on/deployments/shop/web", "/faults/new/pod-kill"),
    ):
        assert client.get(path).status_code == 403, path
    assert client.get("/logs/kubelet-node-1").status_code == 404
    for path in ("/objects/pods/shop/none", "/objects/none/x", "/objects/nodes/node-1?tab=logs", "/none"):
        assert site.admin.get(path).status_code == 404, path


def test_an_open_page_follows_the_roles(site):
    rbac = "rbac.authorization.k8s.io"
    binding = {
        "metadata": {"name": "visitor"},
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "view"},
        "subjects": [{"apiGroup": rbac, "kind": "User", "name": "nobody"}],
    }
    with site.signed_in("nobody-token").updates("/pods") as updates, site.admin.updates("/pods") as of_admin:
        assert "vault" in next(of_admin)["content"]
        assert "Not allowed" in next(updates)["content"]
        site.api(BINDINGS, "POST", binding)
        granted = next(updates)
        assert "vault" in granted["content"] and "web-" not in granted["content"] and "Pods" in granted["nav"]
        site.api(f"{BINDINGS}/visitor", "DELETE")
        assert "Not allowed" in next(updates)["content"]


def test_the_values_of_a_secret_are_shown_only_when_asked_for_and_allowed(site):
    for path in (SECRET, SECRET.partition("?")[0], "/objects/secrets"):
        assert not [one for one in VALUES if one in site.admin.get(path).text]
    assert "password: (hidden)" in site.admin.read(SECRET)
    assert VALUES[1] in site.signed_in("editor-token").press(SECRET).text
    refused = words(site.signed_in("shopper-token").press(SECRET).text)
    assert 'User "shopper" cannot get resource "secrets"' in refused and VALUES[1] not in refused
