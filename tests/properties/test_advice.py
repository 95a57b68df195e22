"""What is advised follows from the objects: nobody is told to add what is there."""

from __future__ import annotations

from typing import Any

import pytest

from kchaos.check.property import Context
from kchaos.history.view import View
from kchaos.models.autoscalers import made_by_keda
from kchaos.properties.advice import (
    Spread,
    of_drain,
    of_lost_requests,
    of_no_recovery,
    of_outage,
    of_placement,
    of_quorum,
    of_rollout,
    of_two,
    placement,
)
from kchaos.properties.single_pod import of_single

ROLLOUT = [{"name": "rollout", "args": {}}]
NODE = [{"name": "node-power-loss", "args": {}, "planned": False}]
PROBE = {"readinessProbe": {"httpGet": {"port": 80}}}
HOOK = {"lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}


def deployment(
    strategy: dict[str, Any] | None = None, container: dict[str, Any] | None = None, claim: str = ""
) -> dict[str, Any]:
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": claim}}] if claim else []
    spec = {"containers": [{"name": "c", **(container or {})}], "volumes": volumes}
    return {
        "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"replicas": 3, "strategy": strategy or {}, "template": {"spec": spec}},
    }


def context(obj: dict[str, Any]) -> Context:
    return Context(View({"deployments": {"shop/web": obj}}), {}, {})


@pytest.mark.parametrize(
    ("strategy", "container", "words"),
    [
        ({"type": "Recreate"}, PROBE, "use RollingUpdate"),
        ({"rollingUpdate": {"maxUnavailable": "100%"}}, PROBE, "maxUnavailable: 100% lets a rollout take all 3"),
        ({"rollingUpdate": {"maxUnavailable": 3}}, {}, "maxUnavailable: 3 lets a rollout take all 3"),
        ({"rollingUpdate": {"maxUnavailable": 1}}, {}, "add a readinessProbe"),
    ],
)
def test_a_rollout_that_takes_all(strategy: dict[str, Any], container: dict[str, Any], words: str) -> None:
    assert words in of_outage(context(deployment(strategy, container)), "Deployment/shop/web", ROLLOUT)


@pytest.mark.parametrize(
    ("modes", "words"),
    [(["ReadWriteOnce"], "share the ReadWriteOnce claim data"), (["ReadWriteMany"], "spread the pods over nodes")],
)
def test_a_shared_claim_can_not_be_spread(modes: list[str], words: str) -> None:
    claim = {"spec": {"accessModes": modes}}
    found = Context(
        View({"deployments": {"shop/web": deployment(claim="data")}, "persistentvolumeclaims": {"shop/data": claim}}),
        {},
        {},
    )
    assert words in of_outage(found, "Deployment/shop/web", NODE)


@pytest.mark.parametrize(
    ("container", "wanted", "unwanted"),
    [
        ({}, "preStop hook `sleep: {seconds: 5}` and a readinessProbe", "longer"),
        (PROBE, "preStop", "readinessProbe"),
        (HOOK, "readinessProbe", "preStop"),
        ({**PROBE, **HOOK}, "", "preStop"),
    ],
)
def test_only_what_is_missing_is_asked_for(container: dict[str, Any], wanted: str, unwanted: str) -> None:
    advice = of_lost_requests(
        context(deployment({"rollingUpdate": {"maxUnavailable": 0}}, container)), ["Deployment/shop/web"]
    )
    assert wanted in advice and unwanted not in advice


@pytest.mark.parametrize(
    ("message", "words"),
    [
        ("0/3 nodes are available: 3 node(s) didn't have free ports for the requested pod ports.", "hostPort"),
        ("0/3 nodes are available: 3 node(s) didn't match pod anti-affinity rules.", "anti-affinity preferred"),
        ("0/3 nodes are available: 3 Insufficient cpu.", "lower its requests"),
        ("0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.", "StorageClass that exists"),
        ("0/6 nodes are available: 6 Insufficient nvidia.com/gpu.", "no node has nvidia.com/gpu to give"),
        ("something else", ""),
    ],
)
def test_placement(message: str, words: str) -> None:
    advice = of_placement(message)
    assert words in advice if words else advice == ""


@pytest.mark.parametrize(
    ("spec", "status", "ready", "words"),
    [
        (
            {"minAvailable": 3},
            {"desiredHealthy": 3, "expectedPods": 3},
            {"web": 3},
            "minAvailable: 3) allows no disruption of 3 pods",
        ),
        ({"maxUnavailable": 1}, {"desiredHealthy": 2, "expectedPods": 3}, {"web": 2}, "mend what keeps 1"),
        ({"maxUnavailable": 1}, {"desiredHealthy": 2, "expectedPods": 3}, {"web": 3}, "drain one node at a time"),
        (
            {"maxUnavailable": 1},
            {"desiredHealthy": 5, "expectedPods": 6},
            {"web": 2, "api": 3, "db": 9},
            "mend what keeps 1",
        ),
        ({"minAvailable": 1}, {"desiredHealthy": 1, "expectedPods": 1}, {"web": 1}, "two or more replicas"),
        (
            {"minAvailable": 50},
            {"desiredHealthy": 50, "expectedPods": 2},
            {"web": 2},
            "asks for 50 pods and there are 2",
        ),
    ],
)
def test_a_budget_that_blocks(spec: dict[str, Any], status: dict[str, Any], ready: dict[str, int], words: str) -> None:
    """All workloads under the budget count, and no others."""

    def pod(name: str, app: str) -> dict[str, Any]:
        owner = {"kind": "StatefulSet", "name": name, "controller": True, "uid": name}
        meta = {"name": f"{name}-1", "namespace": "shop", "labels": {"app": app}, "ownerReferences": [owner]}
        return {"kind": "Pod", "metadata": meta}

    meta = {"name": "b", "namespace": "shop"}
    budget = {"metadata": meta, "spec": {"selector": {"matchLabels": {"app": "web"}}, **spec}, "status": status}
    other = {
        "metadata": {**meta, "name": "a"},
        "spec": {"selector": {"matchLabels": {"app": "db"}}, "minAvailable": 1},
        "status": {},
    }
    pods = {f"shop/{name}-1": pod(name, "db" if name == "db" else "web") for name in ("web", "api", "db")}
    facts = {"ready_before": {f"StatefulSet/shop/{name}": count for name, count in ready.items()}}
    found = Context(View({"poddisruptionbudgets": {"shop/a": other, "shop/b": budget}, "pods": pods}), {}, facts)
    assert words in of_drain(found, pods["shop/web-1"])


@pytest.mark.parametrize(
    ("cause", "words"),
    [
        ('pods "web" is forbidden: exceeded quota: q', "raise the ResourceQuota"),
        ("Multi-Attach error for volume", "strategy: {type: Recreate}"),
        ("3 node(s) didn't have free ports", "let one pod go first"),
    ],
)
def test_a_stuck_rollout(cause: str, words: str) -> None:
    assert words in of_rollout(cause, deployment())


def test_a_bare_pod_is_not_made_again() -> None:
    assert "let a Deployment or StatefulSet make it" in of_no_recovery("Pod/shop/web")
    assert of_no_recovery("Deployment/shop/web") == ""


@pytest.mark.parametrize(
    ("value", "words"), [("100%", "maxUnavailable: 100% lets a rollout take all 6"), (1, "readinessProbe")]
)
def test_a_daemon_set_that_lets_all_go(value: Any, words: str) -> None:
    """It has no maxUnavailable of 0 without a surge."""
    spec = {
        "updateStrategy": {"rollingUpdate": {"maxUnavailable": value}},
        "template": {"spec": {"containers": [{"name": "c"}]}},
    }
    daemon = {
        "kind": "DaemonSet",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": spec,
        "status": {"desiredNumberScheduled": 6},
    }
    found = Context(View({"daemonsets": {"shop/web": daemon}}), {}, {})
    advice = of_outage(found, "DaemonSet/shop/web", ROLLOUT)
    assert words in advice and "maxUnavailable: 0" not in advice


def test_two_faults_at_once() -> None:
    """A budget is of use between two drains only, and only where there are two pods."""
    drains = [{"name": "drain", "args": {}}] * 2
    found, web = context(deployment()), "Deployment/shop/web"
    assert "let a PodDisruptionBudget" in of_two(found, web, drains, 3) and "let a PodDisruptionBudget" in of_quorum(
        found, web, drains
    )
    assert "Budget" not in of_two(found, web, drains, 1) + of_two(found, web, [*ROLLOUT, *NODE], 3) + of_quorum(
        found, web, [*ROLLOUT, *NODE]
    )


@pytest.mark.parametrize(
    ("container", "most", "words"),
    [(PROBE, 2, "write maxUnavailable: 1"), ({}, 1, "add a readinessProbe"), (PROBE, 1, "")],
)
def test_nobody_is_told_to_write_the_budget_that_is_there(container: dict[str, Any], most: int, words: str) -> None:
    """It counts pods that are ready, which without a probe they are before they serve."""
    budget = {
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {},
        "status": {"expectedPods": 3, "desiredHealthy": 3 - most},
    }
    found = Context(
        View(
            {"deployments": {"shop/web": deployment(container=container)}, "poddisruptionbudgets": {"shop/web": budget}}
        ),
        {},
        {},
    )
    advice = of_quorum(found, "Deployment/shop/web", [{"name": "drain", "args": {}}] * 2)
    assert words in advice if words else not advice


@pytest.mark.parametrize(
    ("fault", "before", "words"),
    [
        ("zone-power-loss", Spread(3, 1), "topology.kubernetes.io/zone"),
        ("zone-power-loss", Spread(3, 3), ""),
        ("node-power-loss", Spread(1, 1), "kubernetes.io/hostname"),
        ("node-power-loss", Spread(3, 3), ""),
    ],
)
def test_nobody_is_told_to_spread_what_is_spread(fault: str, before: Spread, words: str) -> None:
    faults = [{"name": fault, "args": {}}]
    for advice in (
        of_quorum(context(deployment()), "Deployment/shop/web", faults, before),
        of_outage(context(deployment()), "Deployment/shop/web", faults, before),
    ):
        assert words in advice and bool(words) == bool(advice)


def test_an_autoscaler_takes_back_what_is_written_as_replicas() -> None:
    ref = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    scaler = {
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"scaleTargetRef": ref, "maxReplicas": 5},
    }
    found = Context(
        View(
            {"deployments": {"shop/web": deployment(container=PROBE)}, "horizontalpodautoscalers": {"shop/web": scaler}}
        ),
        {},
        {},
    )
    advice = of_single(found, "Deployment/shop/web", NODE, False).advice
    assert "minReplicas: 2 in HorizontalPodAutoscaler web" in advice and "run two" not in advice


def test_keda_takes_back_what_is_written_as_replicas() -> None:
    """Its minimum may not be above its maximum."""
    queue = {
        "kind": "ScaledObject",
        "apiVersion": "keda.sh/v1alpha1",
        "metadata": {"name": "queue", "namespace": "shop"},
    }
    (scaler,) = made_by_keda([{**queue, "spec": {"scaleTargetRef": {"name": "web"}, "maxReplicaCount": 1}}])
    found = Context(
        View(
            {"deployments": {"shop/web": deployment(container=PROBE)}, "horizontalpodautoscalers": {"shop/web": scaler}}
        ),
        {},
        {},
    )
    advice = of_single(found, "Deployment/shop/web", NODE, False).advice
    assert "write minReplicaCount: 2 in ScaledObject queue and a higher maximum" in advice and "run two" not in advice


def test_two_pods_of_one_database_are_no_advice() -> None:
    found = context(deployment(container={**PROBE, "image": "postgres:16"}))
    assert "would be two databases" in of_single(found, "Deployment/shop/web", NODE, False).advice


@pytest.mark.parametrize(
    ("message", "left"),
    [
        (
            "0/6 nodes are available: pod has unbound immediate PersistentVolumeClaims. not found",
            "0/6 nodes are available: pod has unbound immediate PersistentVolumeClaims.",
        ),
        (
            "0/6 nodes are available: 6 Insufficient cpu. no new claims to deallocate, preemption: 0/6 nodes are available: 2 No preemption"
            " victims found for incoming pod, 4 Preemption is not helpful for scheduling. more",
            "0/6 nodes are available: 6 Insufficient cpu. more",
        ),
        ("0/3 nodes are available: 3 Insufficient cpu.", "0/3 nodes are available: 3 Insufficient cpu."),
    ],
)
def test_only_why_no_node_fits_is_told(message: str, left: str) -> None:
    assert placement(message) == left


def test_two_budgets_for_one_pod() -> None:
    """The API server evicts nothing then, however much each allows."""
    spec = {"selector": {"matchLabels": {"app": "web"}}, "maxUnavailable": 1}
    budgets = {
        f"shop/{name}": {"metadata": {"name": name, "namespace": "shop"}, "spec": spec, "status": {}}
        for name in ("a", "b")
    }
    pod = {"kind": "Pod", "metadata": {"name": "web-1", "namespace": "shop", "labels": {"app": "web"}}}
    assert "budgets a and b select the same pod" in of_drain(
        Context(View({"poddisruptionbudgets": budgets}), {}, {}), pod
    )


def test_a_bare_pod_is_let_be_made() -> None:
    assert (
        "let a Deployment or StatefulSet make it" in of_single(Context(View(), {}, {}), "Pod/shop/x", NODE, True).advice
    )
