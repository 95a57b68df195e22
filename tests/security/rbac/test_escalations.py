import pytest

from kchaos.security.rbac.escalations import escalations, with_viewers
from kchaos.security.rbac.policy import Policy
from tests.security.rbac.support import binding, deployment, grant, namespace, obj, role, write

ME = "shop/me"
SAFE = [namespace("shop", "restricted"), obj("ServiceAccount", "me", "shop")]
BOSS = [binding("boss", "", "shop/boss", "ClusterRole/cluster-admin")]


def ways(objects, name="me"):
    found = escalations(with_viewers(Policy(objects))).escalations
    own = (way for one in found if name in one.subject.name for way in one.ways)
    return [(way.gain.text, *(link.step.kind for link in way.chain)) for way in own]


@pytest.mark.parametrize(
    "objects",
    [
        pytest.param([], id="the default roles"),
        pytest.param(grant(ME, "", "get,list,watch secrets", "get,list pods"), id="reading"),
        pytest.param(
            grant(ME, "", "create,update,patch clusterroles.rbac", "create clusterrolebindings.rbac"), id="no bind"
        ),
        pytest.param(grant(ME, "shop", "create pods", "create serviceaccounts/token"), id="alone in its namespace"),
        pytest.param(
            [*grant(ME, "shop", "create pods"), binding("b", "", "bank/boss", "ClusterRole/cluster-admin")],
            id="elsewhere",
        ),
        pytest.param([*grant(ME, "shop", "create serviceaccounts/token me"), *BOSS], id="its own token"),
        pytest.param([*grant(ME, "shop", "create pods web"), *BOSS], id="a POST has no name"),
        pytest.param([*grant(ME, "shop", "patch jobs.batch"), *BOSS], id="a Job's pods are fixed"),
        pytest.param([*grant(ME, "shop", "create pods/exec"), *BOSS], id="no pod"),
        pytest.param([*grant(ME, "shop", "create pods/attach"), *BOSS, deployment("d", "shop", "boss")], id="no stdin"),
        pytest.param(
            [
                *grant(ME, "shop", "create pods/exec"),
                *BOSS,
                deployment("d", "shop", "boss", automountServiceAccountToken=False),
            ],
            id="no token in the pod",
        ),
        pytest.param(
            [*grant(ME, "shop", "create pods/exec other-0"), *BOSS, deployment("d", "shop", "boss")], id="another pod"
        ),
        pytest.param(grant(ME, "shop", "impersonate users", "impersonate groups", "get nodes/proxy"), id="a Role"),
        pytest.param(
            grant(ME, "shop", "bind clusterroles.rbac", "create clusterrolebindings.rbac"), id="half in a Role"
        ),
        pytest.param(grant(ME, "shop", "bind roles.rbac me", "create rolebindings.rbac"), id="a role that it has"),
        pytest.param(
            [*grant(ME, "shop", "create secrets", "get secrets tls"), obj("Secret", "tls", "shop"), *BOSS],
            id="the name is taken",
        ),
        pytest.param(
            [*grant(ME, "bank", "create secrets"), *grant(ME, "shop", "get secrets"), *BOSS],
            id="halves in two namespaces",
        ),
    ],
)
def test_nothing_is_gained(objects):
    assert escalations(Policy([*SAFE, *objects])).escalations == []


@pytest.mark.parametrize(
    ("objects", "way"),
    [
        ([*grant(ME, "shop", "create jobs.batch"), *BOSS], ("cluster-admin", "workload")),
        (grant(ME, "", "create,get secrets"), ("cluster-admin", "token-secret", "escalate")),
        (grant(ME, "", "impersonate users"), ("cluster-admin", "impersonate", "token-request", "escalate")),
        (grant(ME, "", "* *.rbac"), ("cluster-admin", "escalate")),
        (
            grant(ME, "bank", "bind clusterroles.rbac", "create rolebindings.rbac"),
            ("root on the nodes", "bind", "privileged-pod"),
        ),
        (
            [*grant(ME, "shop", "bind clusterroles.rbac view", "create rolebindings.rbac")],
            ("more rights in namespace shop", "bind"),
        ),
        (
            [*grant(ME, "", "get nodes/proxy"), *BOSS, deployment("d", "shop", "boss")],
            ("cluster-admin", "nodes-proxy", "pod-token"),
        ),
        (
            [
                *grant(ME, "bank", "create pods/exec"),
                deployment("d", "bank", "x", {"securityContext": {"privileged": True}}),
            ],
            ("root on the nodes", "exec"),
        ),
    ],
)
def test_the_worst_gain_by_the_shortest_chain(objects, way):
    gain, *kinds = ways([*SAFE, *objects])[0]
    assert (gain.partition(":")[0], *kinds) == way


def test_a_group_is_reported_instead_of_each_member():
    objects = [*SAFE, *grant("group:system:serviceaccounts", "", "get nodes/proxy"), *grant(ME, "shop", "get pods")]
    assert [one.subject.name for one in escalations(Policy(objects)).escalations] == ["system:serviceaccounts"]


def test_what_is_aggregated_into_view_is_judged():
    labels = {"rbac.authorization.k8s.io/aggregate-to-view": "true"}
    assert ways([role("part", "", "get pods/exec", labels=labels)], "view")[0][1] == "exec"


def test_a_hook_for_upgrades_counts(rbac, tmp_path):
    hook = binding("migrate", "", ME, "ClusterRole/cluster-admin")
    hook["metadata"]["annotations"] = {"helm.sh/hook": "pre-upgrade"}
    assert "is cluster-admin already" in rbac("escalations", write(tmp_path / "app.yaml", [hook]))


def test_it_says_what_to_remove_and_removing_it_is_enough(rbac, tmp_path):
    rules = ["get pods", "create pods", "patch deployments.apps"]
    app = write(tmp_path / "app.yaml", [*grant(ME, "shop", *rules), *SAFE, *grant("shop/db", "", "list secrets")])
    assert rbac("escalations", app.name).splitlines() == [
        "Of 2 subjects, 1 can gain rights.",
        "",
        "ServiceAccount shop/me",
        "  can gain every Secret of the cluster",
        "    it runs a pod as the ServiceAccount shop/db",
        "      remove create on pods in Role shop/me (app.yaml:13)",
        "      remove patch on deployments in Role shop/me (app.yaml:19)",
    ]
    assert rbac.code == 1
    write(app, [*grant(ME, "shop", rules[0]), *SAFE, *grant("shop/db", "", "list secrets")])
    assert (rbac("escalations", app), rbac.code) == ("No escalation was found for 2 subjects.\n", 0)


def test_a_default_role_is_mended_at_its_binding_and_equal_subjects_share_a_paragraph(rbac, tmp_path):
    editors = binding("editors", "bank", "ann", "ClusterRole/edit")
    editors["subjects"].append({"kind": "User", "name": "ben"})
    app = write(tmp_path / "app.yaml", [editors])
    text = rbac("escalations", app)
    assert "User ann\nUser ben\n  can gain root on the nodes" in text
    assert text.count("remove the RoleBinding bank/editors to the ClusterRole edit") == 1
    assert [one["name"] for one in rbac.json("escalations", app, "--as", "ben")["escalations"]] == ["ben"]
    assert "did you mean ben?" in rbac.refusal("escalations", app, "--as", "benn")


@pytest.mark.parametrize(
    ("who", "ref", "code"), [(ME, "cluster-admin", 1), ("group:admins", "cluster-admin", 0), (ME, "unknown", 3)]
)
def test_exit_codes(rbac, tmp_path, who, ref, code):
    text = rbac("escalations", write(tmp_path / "app.yaml", [binding("b", "", who, f"ClusterRole/{ref}")]))
    assert (rbac.code, "is cluster-admin already" in text) == (code, ref == "cluster-admin")


@pytest.mark.parametrize(
    ("who", "code", "word"),
    [("system:anonymous", 1, "remove"), (ME, 1, "remove"), ("group:kubeadm:cluster-admins", 0, "by")],
)
def test_cluster_admin_is_taken_from_strangers_and_programs_but_not_from_people(rbac, tmp_path, who, code, word):
    text = rbac("escalations", write(tmp_path / "app.yaml", [binding("b", "", who, "ClusterRole/cluster-admin")]))
    assert (rbac.code, f"\n    {word} the ClusterRoleBinding b " in text) == (code, True)
