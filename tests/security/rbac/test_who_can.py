import pytest

from tests.security.rbac.support import binding, deployment, grant, obj, role, write

WIDGETS = {
    "group": "example.com",
    "scope": "Cluster",
    "names": {"plural": "widgets", "kind": "Widget", "shortNames": ["wd"]},
    "versions": [{"name": "v1", "served": True, "storage": True}],
}
OBJECTS = [
    *grant("shop/web", "shop", "get,list secrets", "create pods/exec", "get nodes", "patch namespaces"),
    deployment("front", "shop", "web"),
    *grant("shop/db", "shop", "get secrets db"),
    *grant("alice", "", "get secrets", "* widgets.example.com", "get /metrics/*", "update *.*/scale"),
    *grant("group:system:serviceaccounts:shop", "bank", "delete configmaps"),
    role("part", "", "list widgets.example.com", labels={"rbac.authorization.k8s.io/aggregate-to-view": "true"}),
    binding("editors", "", "bob", "ClusterRole/edit"),
    obj("CustomResourceDefinition", "widgets.example.com", api="apiextensions.k8s.io/v1", spec=WIDGETS),
]


@pytest.fixture
def app(rbac, tmp_path):
    return write(tmp_path / "app.yaml", OBJECTS).name


@pytest.mark.parametrize(
    ("question", "names"),
    [
        ("get secrets", "alice bob web db"),
        ("get Secret db", "alice bob db web"),
        ("get secret/other", "alice bob web"),
        ("get secrets -n bank", "alice bob"),
        ("get secrets -n bank -A", "alice bob web db"),
        ("create po --subresource exec", "bob web"),
        ("get no", ""),
        ("patch ns shop", "web"),
        ("patch ns bank", ""),
        ("update deployments.v1.apps/scale", "alice bob"),
        ("list wd", "alice bob"),
        ("delete Widget.example.com", "alice"),
        ("get /metrics/slis", "alice"),
        ("get /healthz", "system:authenticated system:unauthenticated"),
    ],
)
def test_subjects_with_the_widest_reach_first(rbac, app, question, names):
    found = rbac.json("who-can", *question.split(), app)["subjects"]
    assert [one["name"] for one in found if not one["system"]] == names.split()


def test_each_grant_has_its_places_and_workloads(rbac, app, tmp_path):
    rows = (tmp_path / app).read_text(encoding="utf-8").splitlines()
    (bob,) = (one for one in rbac.json("who-can", "list", "widgets", app)["subjects"] if one["name"] == "bob")
    rule = bob["grants"][0]["rule"]
    assert (bob["grants"][0]["role"]["name"], rule["of"]) == ("edit", "ClusterRole part")
    assert rows[int(rule["at"].removeprefix("app.yaml:")) :][:4] == [
        "  - example.com",
        "  resources:",
        "  - widgets",
        "  verbs:",
    ]
    text = rbac("who-can", "delete", "cm", app)
    assert "every service account of namespace shop\n  in namespace bank: RoleBinding bank/shop (app.yaml:" in text
    assert "  includes ServiceAccount shop/web, used by Deployment front" in text
    assert "in namespace shop, only for db:" in rbac("who-can", "get", "secrets", app)


def test_kubernetes_itself_takes_one_line_unless_asked_for(rbac, app):
    assert "kube-system" not in rbac("who-can", "get", "secrets", app)
    text = rbac("who-can", "get", "secrets", app, "--system")
    assert "ClusterRoleBinding system:kube-controller-manager" in text
    assert "Node authoriser" in text


@pytest.mark.parametrize("name", ["cluster-admin", "system:mine"])
def test_nobody_hides_in_a_binding_that_looks_like_a_default_one(rbac, tmp_path, name):
    added = binding(name, "", "kube-system/tiller", "ClusterRole/cluster-admin")
    added["metadata"]["labels"] = {"kubernetes.io/bootstrapping": "rbac-defaults"}
    assert "ServiceAccount kube-system/tiller" in rbac("who-can", "get", "pods", write(tmp_path / "app.yaml", [added]))


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("get secrts app.yaml", "did you mean secrets?"),
        ("get deployments.batch app.yaml", "did you mean deployments.apps?"),
        ("get widgts.example.com app.yaml", "did you mean widgets.example.com?"),
        ("create pods/exce app.yaml", "did you mean pods/exec?"),
        ("lsit pods app.yaml", "did you mean list?"),
        ("exec pods app.yaml", "write create pods/exec"),
        ("list /healthz app.yaml", "no verb for a URL"),
        ("get pods ap.yaml app.yaml", "did you mean app.yaml?"),
        ("get pods", "nothing to read"),
        ("secrets app.yaml", "a verb or a resource is missing"),
        ("get pods app.yaml --context app.yaml", "give it as one more PATH"),
        ("get pods app.yaml --set a=b", "needs a chart"),
    ],
)
def test_mistakes(rbac, app, words, said):
    assert said in rbac.refusal("who-can", *words.split())


def test_what_is_unknown_or_misplaced_is_said(rbac, tmp_path):
    invalid = {**binding("empty", "", "carol", "ClusterRole/view"), "roleRef": {}}
    objects = [invalid, binding("b", "", "shop/web", "ClusterRole/gone"), obj("ServiceAccount", "web")]
    found = rbac.json("who-can", "get", "pods", write(tmp_path / "app.yaml", objects))
    assert ["refuses it" in found["unknown"][0], "ClusterRole gone" in found["unknown"][1]] == [True, True]
    assert "add -n shop" in rbac.errors


def test_whoever_lists_secrets_reads_them(rbac, tmp_path):
    app = write(tmp_path / "app.yaml", [*OBJECTS, *grant("carol", "bank", "watch secrets", "list pods")])
    assert "content too: User carol." in rbac("who-can", "get", "secrets", app)
    assert rbac.json("who-can", "get", "secrets", app, "-n", "shop")["list_instead"] == []
    assert "carol" not in rbac("who-can", "get", "pods", app)


@pytest.mark.parametrize("name", [(), ("db",)])
def test_a_rule_with_names_allows_no_post(rbac, tmp_path, name):
    app = write(tmp_path / "app.yaml", grant("carol", "bank", "create secrets db"))
    assert "only by server-side apply" in rbac("who-can", "create", "secrets", *name, app)


def test_long_lines_are_wrapped(rbac, app):
    assert max(map(len, rbac("who-can", "create", "secrets", app).splitlines())) <= 118
