"""Creating, updating and patching, with their options. The messages are those of a real 1.34 server."""

import itertools

import pytest

from kchaos.models.api.errors import bad_request
from kchaos.models.api.request import Identity, Request, service_account
from kchaos.models.rest import writing
from tests.models.rest.api import CONTAINERS, WIDGETS, version

NAMED = {"metadata": {"name": "a"}}


def managers(obj):
    return [(one["manager"], one["operation"]) for one in obj["metadata"]["managedFields"]]


def test_the_server_sets_what_identifies_a_new_object(api):
    made = api.create("configmaps", "a", {"uid": "mine", "deletionTimestamp": "2001-01-01T00:00:00Z"}, data={"k": "v"})
    assert api.code == 201
    assert made["metadata"]["uid"] != "mine"
    assert "deletionTimestamp" not in made["metadata"]
    assert managers(made) == [("test", "Update")]
    assert api("get", "configmaps/a") == made
    assert api.refusal("create", "configmaps", NAMED).message == 'configmaps "a" already exists'


def test_a_generated_name_is_cut_and_tried_again(api, monkeypatch):
    suffixes = itertools.chain(["aaaaa", "aaaaa"], itertools.repeat("bbbbb"))
    monkeypatch.setattr(writing, "rand_suffix", lambda _rng: next(suffixes))
    body = {"metadata": {"generateName": "x" * 70}}
    names = [api("create", "configmaps", body)["metadata"]["name"] for _ in range(2)]
    assert names == ["x" * 58 + "aaaaa", "x" * 58 + "bbbbb"]
    assert api.refusal("create", "configmaps", body).details["retryAfterSeconds"] == 1


@pytest.mark.parametrize(
    ("body", "query", "code", "words"),
    [
        ({"kind": "Pod"}, "", 400, "converting (v1.Pod) to (core.ConfigMap): unknown conversion"),
        ({"apiVersion": "apps/v1"}, "", 400, 'no kind "ConfigMap" is registered for version "apps/v1"'),
        ({"data": 1}, "", 400, 'ConfigMap in version "v1" cannot be handled as a ConfigMap: json: cannot unmarshal'),
        ({"metadata": {"name": "a", "namespace": "other"}}, "", 400, "does not match the namespace sent"),
        ({"metadata": {"name": "a", "resourceVersion": "5"}}, "", 500, "resourceVersion should not be set"),
        ({**NAMED, "typo": 1}, "fieldValidation=Strict", 400, 'strict decoding error: unknown field "typo"'),
        ({}, "", 422, "name or generateName is required"),
        (NAMED, "dryRun=Some", 422, 'CreateOptions.meta.k8s.io "" is invalid: dryRun: Unsupported value: ["Some"]'),
        (NAMED, "fieldManager=a%01", 422, "invalid character U+0001 (at position 1)"),
        (bad_request("not JSON"), "", 400, "not JSON"),
    ],
)
def test_a_bad_creation_is_refused(api, body, query, code, words):
    error = api.refusal("create", "configmaps", body, query)
    assert (error.code, words in error.message) == (code, True), error.message
    assert api.names("configmaps") == []


def test_unknown_and_repeated_fields_are_warned_of_unless_ignored(api):
    api("create", "configmaps", {**NAMED, "typo": 1}, "dryRun=All", duplicates=["metadata"])
    assert api.warnings == ['duplicate field "metadata"', 'unknown field "typo"']
    assert "typo" not in api("create", "configmaps", {**NAMED, "typo": 1}, "fieldValidation=Ignore")
    assert api.warnings == []


def test_repeated_owners_are_dropped(api):
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "1"}
    assert api.create("configmaps", "a", {"ownerReferences": [owner, owner]})["metadata"]["ownerReferences"] == [owner]
    assert api.warnings[0].endswith("duplicate UID(s) observed: 1")


def test_a_dry_run_writes_nothing(api):
    api.create("configmaps", "a")
    revision = api.store.revision
    api("create", "configmaps", {"metadata": {"name": "b"}}, "dryRun=All")
    assert api.patch("configmaps/a", {"data": {"k": "v"}}, "dryRun=All")["data"] == {"k": "v"}
    api("delete", "configmaps/a", {"dryRun": ["All"]})
    api("deletecollection", "configmaps", query="dryRun=All")
    assert api.store.revision == revision


def test_an_update_must_mean_the_stored_object(api):
    first = api.create("configmaps", "a", data={"k": "1"})
    second = api("update", "configmaps/a", {**first, "data": {"k": "2"}})
    assert api.refusal("update", "configmaps/a", first).reason == "Conflict"
    other = api.refusal("update", "configmaps/a", {"metadata": {"name": "a", "uid": "other"}})
    assert "Key: /registry/configmaps/default/a" in other.message
    assert api.refusal("update", "configmaps/b", second).code == 400
    assert api.refusal("update", "configmaps/b", {"metadata": {"name": "b"}}).code == 404


def test_an_update_that_changes_nothing_keeps_the_version(api):
    made = api.create("configmaps", "a", data={"k": "1"})
    api.wait(5)
    assert api("update", "configmaps/a", {**NAMED, "data": {"k": "1"}}) == made


def test_true_in_place_of_one_is_a_change(api):
    api.define_widgets()
    made = api.widget("a", spec={"on": 1})
    assert version(api.patch(f"{WIDGETS}/a", {"spec": {"on": True}})) != version(made)


def test_a_lease_is_created_by_an_update_but_not_changed_blindly(api):
    api("update", "leases/a", NAMED)
    assert api.code == 201
    assert "must be specified for an update" in api.refusal("update", "leases/a", NAMED).message


def test_creating_by_an_update_needs_the_right_to_create(api):
    rule = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["update"]}
    api.create("roles", "r", rules=[rule])
    api.create("rolebindings", "r", roleRef={"kind": "Role", "name": "r"}, subjects=[{"kind": "User", "name": "ann"}])
    assert (
        'cannot create resource "leases"' in api.refusal("update", "leases/a", NAMED, identity=Identity("ann")).message
    )


def test_only_apply_creates_by_patching(api):
    body = {"apiVersion": "v1", "kind": "ConfigMap", **NAMED, "data": {"k": "v"}}
    assert api.refusal("patch", "configmaps/a", body, patch_type="merge").code == 404
    assert "fieldManager: Required" in api.refusal("patch", "configmaps/a", body, patch_type="apply").message
    made = api("patch", "configmaps/a", body, "fieldManager=m", patch_type="apply")
    assert (api.code, managers(made)) == (201, [("m", "Apply")])
    assert api("patch", "configmaps/a", body, "fieldManager=m", patch_type="apply") == made
    assert api.code == 200


def test_the_result_of_a_patch_is_decoded(api):
    api.create("configmaps", "a")
    merged = api.refusal("patch", "configmaps/a", {"data": {"k": 1}}, patch_type="merge")
    assert merged.message.startswith(
        r' "" is invalid: patch: Invalid value: "{\"apiVersion\":\"v1\",\"data\":{\"k\":1}'
    )
    strategic = api.refusal("patch", "configmaps/a", {"data": {"k": 1}}, patch_type="strategic")
    assert strategic.message.endswith('"map[data:map[k:1]]": cannot convert int64 to string')
    renamed = [{"op": "replace", "path": "/metadata/name", "value": "b"}]
    assert api.refusal("patch", "configmaps/a", renamed, patch_type="json").code == 400


@pytest.mark.parametrize("name", ["apiVersion", "kind"])
@pytest.mark.parametrize("value", [None, {"a": 1}, "Other"])
def test_a_patch_cannot_change_the_type(api, name, value):
    api.define_widgets()
    made = api.widget("a")
    api.refusal("patch", f"{WIDGETS}/a", {name: value}, patch_type="merge")
    assert api("get", f"{WIDGETS}/a") == made


def test_an_object_cannot_grow_beyond_what_etcd_takes(api):
    api.define_widgets()
    api.widget("a", first="x" * 1_000_000)
    error = api.refusal("patch", f"{WIDGETS}/a", {"second": "x" * 1_000_000}, patch_type="merge")
    assert error.message == "etcdserver: request is too large"


def test_versions_share_their_objects(api):
    api.define_widgets()
    api("create", WIDGETS, {"apiVersion": "example.com/v2", "kind": "Widget", **NAMED}, api_version="example.com/v2")
    assert api.store.get(WIDGETS, "default/a")["apiVersion"] == "example.com/v1"
    assert api("list", WIDGETS, api_version="example.com/v2")["items"][0]["apiVersion"] == "example.com/v2"
    assert api.refusal("get", f"{WIDGETS}/a", api_version="example.com/v3").code == 404


def test_a_status_in_another_version_leaves_the_spec_alone(api):
    target = {"type": "Utilization", "averageUtilization": 50}
    metrics = [{"type": "Resource", "resource": {"name": name, "target": target}} for name in ("cpu", "memory")]
    workload = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    made = api.create(
        "horizontalpodautoscalers", "a", spec={"scaleTargetRef": workload, "maxReplicas": 2, "metrics": metrics}
    )
    status = {"status": {"currentReplicas": 1}}
    api("patch", "horizontalpodautoscalers/a/status", status, patch_type="merge", api_version="autoscaling/v1")
    assert api("get", "horizontalpodautoscalers/a")["spec"] == made["spec"]


def test_a_component_gets_defaults_and_owns_what_it_writes(api):
    api.create("serviceaccounts", "default")
    body = {**NAMED, "spec": {"containers": CONTAINERS}}
    made = api.control.execute(
        Request("create", "pods", "default", body=body, identity=service_account("job-controller"))
    )
    assert (made["spec"]["restartPolicy"], managers(made)) == ("Always", [("kube-controller-manager", "Update")])
