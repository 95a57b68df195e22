"""Recipes follow the version and the settings of their operators, as far as the files show them."""

import pytest

from kchaos.models.api.tree import get, put
from kchaos.models.api.workloads import pod_spec
from kchaos.models.manifests.operated import operated
from tests.engine.upgrade.support import job, web
from tests.models.recipes.support import loaded, made, sample
from tests.models.recipes.test_fixed import KAFKA, pool

DB, POOLER = "StatefulSet/default/db", "Deployment/default/db-pooler"
WINDOWS = ["Sun:02:00-03:00"]


def config(name, data, namespace="default"):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace}, "data": data}


def zalando(settings, **spec):
    return made([*sample("zalando", enableConnectionPooler=True, **spec), config("postgres-operator", settings)])


@pytest.mark.parametrize(
    ("settings", "resources", "ident", "limits"),
    [
        ({}, None, DB, {"cpu": "1", "memory": "500Mi"}),
        ({}, None, POOLER, {"cpu": "1", "memory": "100Mi"}),
        ({}, {"requests": {"memory": "2Gi"}, "limits": {"cpu": "4"}}, DB, {"cpu": "4", "memory": "2Gi"}),
        ({"default_memory_limit": "1Gi"}, None, DB, {"memory": "1Gi"}),
        ({"default_cpu_limit": "0"}, None, DB, None),
    ],
)
def test_zalandos_limits(settings, resources, ident, limits):
    assert pod_spec(zalando(settings, resources=resources)[ident])["containers"][0]["resources"].get("limits") == limits


@pytest.mark.parametrize(
    ("settings", "windows", "waits"),
    [
        ({}, None, False),
        ({}, WINDOWS, True),
        ({"maintenance_windows": WINDOWS[0]}, None, True),
        ({"enable_maintenance_windows": "false"}, WINDOWS, False),
    ],
)
def test_zalandos_switchover_waits_for_a_window(settings, windows, waits):
    about = operated(zalando(settings, maintenanceWindows=windows)[DB])
    assert ("switches-over" not in about.runs.operator) == bool(about.advice_on("KC203", [])) == waits


def test_zalandos_counts_and_placement():
    found = zalando({"max_instances": "3", "enable_pod_antiaffinity": "true"}, numberOfInstances=5)
    (term,) = pod_spec(found[POOLER])["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert found[DB]["spec"]["replicas"] == 3 and term["labelSelector"] == found[POOLER]["spec"]["selector"]


@pytest.mark.parametrize(("version", "spreads"), [("0.48.0", True), ("0.49.0", False), ("1.2.0", False)])
def test_strimzis_rack(version, spreads):
    kafka = put(KAFKA, {"topologyKey": "topology.kubernetes.io/zone"}, "spec", "kafka", "rack")
    found = made([kafka, pool(), web(image=f"quay.io/strimzi/operator:{version}")])["StatefulSet/default/bus-main"]
    assert bool(get(pod_spec(found), "affinity", "podAntiAffinity")) == spreads


@pytest.mark.parametrize(("version", "advised"), [("v1.8.3", False), ("v1.10.0", True)])
def test_envoy_gateway_is_advised_what_its_version_has(version, advised):
    found = made([*sample("envoy_gateway"), web(image=f"envoyproxy/gateway:{version}")])
    (advice,) = next(filter(None, map(operated, found.values()))).advice_on("KC216", [])
    assert ("healthCheckFailureDelay" in advice.say) == bool(advice.fix) == advised


@pytest.mark.parametrize(("flag", "levels"), [("", ["info"]), ("disabled", ["warning"]), ("Enabled", [])])
def test_knatives_features(flag, levels):
    service = put(sample("knative")[1], [{"operator": "Exists"}], "spec", "template", "spec", "tolerations")
    features = config("config-features", {"kubernetes.podspec-tolerations": flag}, "knative-serving")
    found = loaded([service, *[features] * bool(flag)])
    assert [one.level for one in found.notes if one.rule == "KC350"] == levels
    assert any(one.id == "Deployment/default/api" for one in found.manifests)


@pytest.mark.parametrize(
    ("metadata", "native", "where"),
    [
        ({"labels": {"istio.io/rev": "stable"}}, "", ["initContainers"]),
        ({"labels": {"istio.io/rev": "stable", "sidecar.istio.io/inject": "false"}}, "", []),
        ({"annotations": {"linkerd.io/inject": "enabled"}}, "true", ["initContainers"]),
        ({"annotations": {"linkerd.io/inject": "enabled"}}, "false", ["containers"]),
    ],
)
def test_sidecars(metadata, native, where):
    values = config("linkerd-config", {"values": f"proxy:\n  nativeSidecar: {native}\n"}, "linkerd")
    spec = pod_spec(made([put(job(), metadata, "spec", "template", "metadata"), values])["Job/default/migrate"])
    keys = ("containers", "initContainers")
    assert [key for key in keys for one in spec.get(key, ()) if one["name"].endswith("-proxy")] == where
