"""The API differs between versions as the real one does."""

import pytest

from kchaos.models.api.by_version import RELEASES
from kchaos.models.api.defaults import default_object, with_gated_defaults
from kchaos.models.api.gated_fields import without_disabled
from kchaos.models.api.hash import dump
from kchaos.models.api.validation import validate_create, validate_update
from kchaos.models.api.versions import Features, features
from kchaos.models.manifests.load import Text, load
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.security import podsecurity

VERSIONS = [f"1.{minor}" for minor in RELEASES]
CONTAINER = {"name": "c", "image": "a"}


def made(api_version, kind, spec, name="a"):
    meta = {"name": name, "namespace": "default", "uid": "u"}
    return default_object({"apiVersion": api_version, "kind": kind, "metadata": meta, "spec": spec})


def pod(container=(), **spec):
    return made("v1", "Pod", {"containers": [{**CONTAINER, **dict(container)}], **spec})


def accepting(obj):
    return [version for version in VERSIONS if not validate_create(obj, features=Features(version))]


def test_a_template_is_hashed_with_the_fields_of_its_version():
    dumps = {minor: dump({"spec": {}}, "core/v1.PodTemplateSpec{}", minor) for minor in (28, *RELEASES)}
    assert dumps[28] == dumps[34]
    assert [minor for minor, text in dumps.items() if "WorkloadRef:" in text] == [35]
    assert [minor for minor, text in dumps.items() if "SchedulingGroup:" in text] == [36, 37]


def test_an_image_volume_goes_with_its_mounts():
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in "abc"]
    volumes = [{"name": "a", "image": {"reference": "r"}}, {"name": "b"}, {"name": "c", "image": {"reference": "r"}}]
    obj = pod({"volumeMounts": mounts}, volumes=volumes)
    spec = without_disabled(obj, Features("1.34"))["spec"]
    assert [volume["name"] for volume in spec["volumes"]] == ["b"]
    assert spec["containers"][0]["volumeMounts"] == [mounts[1]]
    assert without_disabled(obj, Features("1.35")) is obj


def test_a_sidecar_needs_no_gate():
    obj = pod({"restartPolicy": "Never"}, initContainers=[{**CONTAINER, "name": "s", "restartPolicy": "Always"}])
    spec = without_disabled(obj, Features("1.34"))["spec"]
    assert "restartPolicy" not in spec["containers"][0]
    assert spec["initContainers"][0]["restartPolicy"] == "Always"


@pytest.mark.parametrize(("version", "on", "expected"), [("1.36", False, None), ("1.36", True, 1), ("1.37", True, 1)])
def test_max_unavailable_has_a_default_with_its_gate(version, on, expected):
    obj = with_gated_defaults(made("apps/v1", "StatefulSet", {}), features(version, {"MaxUnavailableStatefulSet": on}))
    assert obj["spec"]["updateStrategy"]["rollingUpdate"].get("maxUnavailable") == expected


def test_validation_follows_the_gates():
    assert accepting(made("v1", "Service", {"ports": [{"port": 80}]}, name="3scale")) == ["1.36", "1.37"]
    assert accepting(pod(hostAliases=[{"ip": "010.0.0.1", "hostnames": ["a"]}])) == ["1.34", "1.35"]
    rule = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [1]}}
    restarting = pod({"restartPolicy": "Never", "restartPolicyRules": [rule]})
    assert accepting(restarting) == ["1.34", "1.36", "1.37"]  # the first drops the fields
    metric = {"type": "External", "external": {"metric": {"name": "m"}, "target": {"type": "Value", "value": "1"}}}
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}
    spec = {"scaleTargetRef": target, "minReplicas": 0, "maxReplicas": 2, "metrics": [metric]}
    assert accepting(made("autoscaling/v2", "HorizontalPodAutoscaler", spec)) == ["1.37"]


@pytest.mark.parametrize(("suspend", "expected"), [(True, ["1.36", "1.37"]), (False, [])])
def test_a_suspended_job_can_be_resized(suspend, expected):
    def job(cpu):
        spec = {"restartPolicy": "Never", "containers": [{**CONTAINER, "resources": {"requests": {"cpu": cpu}}}]}
        return made("batch/v1", "Job", {"suspend": suspend, "template": {"spec": spec}})

    assert [version for version in VERSIONS if not validate_update(job("2"), job("1"), Features(version))] == expected


def test_kinds_come_with_their_version_and_go_with_their_gate():
    def has(chosen):
        return any(kind.table == "clustertrustbundles" for kind in builtin_kinds(chosen))

    assert [version for version in VERSIONS if has(Features(version))] == ["1.37"]
    assert not has(features("1.37", {"ClusterTrustBundle": False}))


def test_pod_security_lets_root_into_a_user_namespace_since_1_35():
    obj, level = pod(hostUsers=False, securityContext={"runAsUser": 0}), podsecurity.Level("restricted")
    assert [minor for minor in RELEASES if "runAsUser=0" in dict(podsecurity.evaluate(obj, level, minor))] == [34]


@pytest.mark.parametrize(
    ("field", "version", "level", "words"),
    [
        ("hostnameOverride: b", "1.34", "warning", "the feature gate HostnameOverride is off"),
        ("hostnameOverride: b", "1.35", None, ""),
        ("schedulingGroup: {podGroupName: b}", "1.35", "error", "1.35 has no field spec.schedulingGroup"),
        ("schedulingGroup: {podGroupName: b}", "1.37", "warning", "the feature gate GenericWorkload is off"),
    ],
)
def test_the_loader_names_what_a_version_lacks(field, version, level, words):
    text = (
        f"apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec:\n  containers: [{{name: c, image: a}}]\n  {field}\n"
    )
    notes = load([Text("pod.yaml", text.encode())], kubernetes=version).notes
    assert [(note.level, note.line, words in note.message) for note in notes] == [(level, 6, True)] * bool(level)
