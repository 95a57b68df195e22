"""Scale, binding, eviction, connections, and what is not stored."""

import pytest

from kchaos.models.security.jwt import Signer
from tests.models.rest.api import CONTAINERS, WIDGETS

LABELS = {"app": "web"}


def test_scale_changes_only_the_replicas(api):
    selector = {"matchLabels": LABELS, "matchExpressions": [{"key": "tier", "operator": "NotIn", "values": ["b", "a"]}]}
    template = {"metadata": {"labels": LABELS}, "spec": {"containers": CONTAINERS}}
    api.create("deployments", "web", spec={"selector": selector, "template": template})
    scale = api("get", "deployments/web/scale")
    assert scale["status"]["selector"] == "app=web,tier notin (a,b)"
    assert api("update", "deployments/web/scale", {**scale, "spec": {}})["spec"] == {}
    scaled = api("get", "deployments/web")
    assert (scaled["spec"]["replicas"], scaled["metadata"]["generation"]) == (0, 2)
    assert api.refusal("update", "deployments/web/scale", scale).code == 409
    negative = api.refusal("patch", "deployments/web/scale", {"spec": {"replicas": -1}}, patch_type="merge")
    assert negative.message.startswith('Scale.autoscaling "web" is invalid: spec.replicas')


def test_a_custom_resource_is_scaled_at_its_path(api):
    api.define_widgets(subresources={"scale": {"specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size"}})
    api.widget("a")
    assert 'the spec replicas field ".spec.size" does not exist' in api.refusal("get", f"{WIDGETS}/a/scale").message
    assert api.patch(f"{WIDGETS}/a/scale", {"spec": {"replicas": 3}})["spec"] == {"replicas": 3}
    assert api("get", f"{WIDGETS}/a")["spec"] == {"size": 3}
    assert api.refusal("get", f"{WIDGETS}/a/status").code == 404


@pytest.mark.parametrize("path", ["pods/a/binding", "bindings"])
def test_a_pod_is_bound_once(api, path):
    api.pod("a")
    binding = {"metadata": {"name": "a", "annotations": {"by": "test"}}, "target": {"name": "node-1"}}
    assert api("create", path, binding)["code"] == 201
    pod = api("get", "pods/a")
    assert (pod["spec"]["nodeName"], pod["metadata"]["annotations"]) == ("node-1", {"by": "test"})
    assert api.refusal("create", path, binding).message.endswith('pod a is already assigned to node "node-1"')


def test_an_eviction_is_charged_to_the_budget(api):
    for name in "ab":
        api.pod(name, {"labels": LABELS}, nodeName="node-1")
        api.patch(
            f"pods/{name}/status", {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
        )
    api.create("poddisruptionbudgets", "web", spec={"minAvailable": 1, "selector": {"matchLabels": LABELS}})
    api.patch("poddisruptionbudgets/web/status", {"status": {"observedGeneration": 1, "disruptionsAllowed": 1}})
    api("create", "pods/b/eviction", {"metadata": {"name": "b"}, "deleteOptions": {"dryRun": ["All"]}})
    api("create", "pods/a/eviction", {"metadata": {"name": "a"}, "deleteOptions": {"gracePeriodSeconds": 7}})
    assert api.refusal("create", "pods/b/eviction", {"metadata": {"name": "b"}}).code == 429
    pod, budget = api("get", "pods/a"), api("get", "poddisruptionbudgets/web")["status"]
    assert pod["metadata"]["deletionGracePeriodSeconds"] == 7
    assert pod["status"]["conditions"][-1]["type"] == "DisruptionTarget"
    assert (list(budget["disruptedPods"]), budget["conditions"][0]["reason"]) == (["a"], "InsufficientPods")


def test_a_connection_gets_the_pod_and_a_proxy_a_refusal(api):
    pod = api.pod("a")
    assert api("create", "pods/a/exec") == api("get", "pods/a/log") == pod
    assert api.refusal("get", "pods/b/attach").code == 404
    assert "cannot proxy" in api.refusal("get", "pods/a/proxy").message
    assert api.refusal("delete", "pods/a/status").code == 405


def test_a_token_is_reviewed(api):
    api.control.security.authenticator.signer = Signer(b"key")
    api.create("serviceaccounts", "robot")
    token = api("create", "serviceaccounts/robot/token", {"spec": {}})["status"]["token"]
    review = api("create", "tokenreviews", {"spec": {"token": token}})
    assert (api.code, review["status"]["user"]["username"]) == (201, "system:serviceaccount:default:robot")


def test_component_statuses_are_deprecated(api):
    assert "etcd-0" in api.names("componentstatuses")
    assert api.warnings == ["v1 ComponentStatus is deprecated in v1.19+"]
