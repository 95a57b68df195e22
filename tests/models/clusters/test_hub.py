"""The hub over real simulated clusters: when replicas move, where to, and what it leaves alone."""

import copy

import pytest

from kchaos.models.api.request import Request
from kchaos.models.api.tree import put
from kchaos.models.clusters.hub.hub import Federation
from kchaos.models.clusters.hub.settings import assumptions, failover_takes_s
from kchaos.models.karmada.overrides import OverrideError
from tests.models.clusters.hub_world import (
    BY_ROOM,
    EVEN,
    ONE,
    WEB,
    World,
    layout_of,
    policy,
    taint_policy,
    thing,
    web,
)

NOT_READY = "cluster.karmada.io/not-ready"
QUICK = {"eviction_timeout_s": 0, "toleration_s": 0}
"""A cluster that is lost at 1 s is left at 40 s."""
ONLY_A = {"clusterAffinity": {"clusterNames": ["a"]}}


@pytest.fixture
def world():
    made = []

    def make(*objects, cpu="8", **hub):
        made.append(World(*objects, layout=layout_of(cpu, **hub)))
        made[-1].run_to(1)
        return made[-1]

    yield make
    for one in made:
        one.close()


def bearing(key, seconds=None):
    toleration = {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": seconds}
    return policy({**EVEN, "clusterTolerations": [toleration]})


def patch(w, cluster, resource, name, body):
    w.clusters[cluster].execute(Request("patch", resource, "default", name, body=body, options={"patch_type": "merge"}))


@pytest.mark.parametrize(
    ("hub", "policies", "not_ready_s", "evicted_s"),
    [
        ({}, [policy()], 40, 640),
        ({"failover": False}, [policy(), taint_policy()], 40, None),
        ({"sync_mode": "Pull", "monitor_grace_s": 50}, [policy()], 50, 650),
        ({"status_every_s": 4, "failure_threshold_s": 10, **QUICK}, [policy()], 16, 16),
        ({"eviction_timeout_s": 20, "toleration_s": 5}, [policy()], 40, 65),
        ({}, [bearing(NOT_READY, 10)], 40, 350),
        ({}, [bearing(NOT_READY)], 40, None),
        ({"sync_mode": "Pull"}, [bearing(NOT_READY, 10)], 40, 640),
        ({}, [policy(), taint_policy()], 40, 40),
        ({}, [bearing("down", 60), taint_policy()], 40, 100),
        ({}, [policy(), taint_policy("NoSchedule")], 40, None),
        ({}, [policy(), taint_policy(targetClusters={"exclude": ["a", "b", "c"]})], 40, None),
    ],
)
def test_when_replicas_leave(world, hub, policies, not_ready_s, evicted_s):
    w = world(web(), *policies, **hub)
    w.lose("a")
    w.run_to(700, every_s=700)  # only the hub's own timers call it
    moves = [(evicted_s, "evicted", "a"), (evicted_s, "placed", {"b": 2, "c": 1})] if evicted_s else []
    assert w.story("not-ready", "evicted", "placed")[1:] == [(not_ready_s, "not-ready", "a"), *moves]
    assert w.replicas() == {"a": 1, "b": 2 if evicted_s else 1, "c": 1}
    assert failover_takes_s(w.layout, policies) == (evicted_s or not_ready_s)
    (sentence,) = assumptions(w.layout, policies)
    assert (f"after {evicted_s} s" in sentence) == ("Failover=true" in sentence) == bool(evicted_s)


@pytest.mark.parametrize(("back_s", "story"), [(35, []), (600, [(40, "not-ready", "a"), (630, "ready", "a")])])
def test_a_short_loss_moves_nothing(world, back_s, story):
    w = world(web(), policy())
    w.lose("a")
    w.run_to(back_s)
    w.lose()
    w.run_to(700)
    assert w.story("not-ready", "ready", "evicted") == story
    assert (w.hub.clusters["a"].taints, w.wake_s) == ((), None)


@pytest.mark.parametrize(
    ("placement", "during", "after"),
    [
        (EVEN, {"b": 2, "c": 1}, {"b": 2, "c": 1}),
        (BY_ROOM, {"b": 2, "c": 1}, {"b": 2, "c": 1}),
        ({}, {"b": 3, "c": 3}, {"a": 3, "b": 3, "c": 3}),
        (ONE, {"b": 3}, {"b": 3}),
        (ONLY_A, {}, {"a": 3}),
        (
            {"clusterAffinities": [{"affinityName": name, "clusterNames": [name]} for name in "ac"]},
            {"c": 3},
            {"c": 3},
        ),
    ],
    ids=["weights", "room", "duplicated", "one cluster", "nowhere else", "backup"],
)
def test_where_replicas_are_during_and_after_a_loss(world, placement, during, after):
    w = world(web(), policy(placement), graceful_timeout_s=60, **QUICK)
    uid = w.live("a")["metadata"]["uid"]
    w.lose("a")
    w.run_to(120)
    binding = w.hub.bindings[WEB]
    assert (binding.replicas, binding.leaving, bool(binding.why)) == (during, ("a",), not during)
    assert w.live("a") is not None  # the hub cannot reach the old copy, which runs on
    w.lose()
    w.run_to(200)
    assert w.replicas() == after
    assert w.story("purged") == ([] if "a" in after else [(151, "purged", "a")])
    assert "a" not in after or w.live("a")["metadata"]["uid"] == uid
    assert (w.hub.bindings[WEB].leaving, w.wake_s) == ((), None)


def test_replicas_move_once_there_is_room_for_all(world):
    other = web(2, name="other")
    w = world(web(6), policy(BY_ROOM), cpu="4", **QUICK)
    w.clusters["b"].execute(Request("create", "deployments", "default", body=other))
    w.run_to(10)
    w.clusters["c"].execute(Request("create", "deployments", "default", body=put(other, 1, "spec", "replicas")))
    w.lose("a")
    w.run_to(100)
    (event,) = (one for one in w.events if one.what == "unschedulable")
    assert "room for 1 of the 2" in event.why
    assert w.replicas() == {"a": 2, "b": 2, "c": 2}
    w.clusters["c"].execute(Request("delete", "deployments", "default", "other"))
    w.run_to(160)
    assert w.replicas() == {"a": 2, "b": 2, "c": 4}
    assert (w.events[-1].before, w.hub.bindings[WEB].why) == ({"a": 2, "b": 2, "c": 2}, "")


def test_a_cluster_that_does_not_answer_has_no_room_and_the_reason_says_so(world):
    w = world(web(), policy(BY_ROOM), **QUICK)
    w.lose("a")
    w.run_to(30)
    w.lose("a", "b", "c")
    w.run_to(45)
    assert w.hub.bindings[WEB].why.endswith("(b 0, c 0); the hub does not reach b, c")


def test_workloads_placed_together_do_not_share_the_same_room():
    hub = Federation(layout_of("4"), [web(5), web(5, name="late")], [policy(BY_ROOM)])
    hub.first_placement([web(1, name="there")])
    assert "room for 4 of the 5" in hub.bindings["Deployment/default/late"].why


def test_an_old_copy_waits_for_healthy_new_ones_until_the_timeout(world):
    w = world(web(), policy(), cpu="1", graceful_timeout_s=200, **QUICK)
    w.lose("a")
    w.run_to(50)
    w.lose()
    w.run_to(300)
    assert w.story("ready", "purged") == [(80, "ready", "a"), (241, "purged", "a")]


@pytest.mark.parametrize(
    ("hub", "spec"), [({"purge_mode": "Directly"}, {}), ({}, {"failover": {"cluster": {"purgeMode": "Directly"}}})]
)
def test_directly_never_has_two_copies(world, hub, spec):
    w = world(web(), policy(ONE, **spec), **hub, **QUICK)
    w.lose("a")
    w.run_to(100)
    assert (w.replicas(), w.wake_s) == ({"a": 3}, None)
    w.lose()
    w.run_to(140)
    assert [(one.cluster, one.request.verb) for one in w.actions[1:]] == [("a", "delete"), ("b", "create")]


@pytest.mark.parametrize(("mode", "left"), [("Gracefully", {"b": 3}), ("Never", {"a": 3, "b": 3})])
def test_an_unhealthy_application_moves(world, mode, left):
    rules = {"decisionConditions": {"tolerationSeconds": 50}, "purgeMode": mode}
    w = world(web(), policy(ONE, failover={"application": rules}))
    w.run_to(20)
    w.clusters["a"].execute(Request("patch", "nodes", "", "node-1", body={"spec": {"unschedulable": True}}))
    w.clusters["a"].execute(Request("deletecollection", "pods", "default"))
    w.run_to(200)
    assert w.story("evicted") == [(90, "evicted", "a")]
    assert (w.replicas(), w.wake_s) == (left, None)


def test_a_lost_hub_does_nothing_until_it_is_back(world):
    w = world(web(), policy(), cluster="a", **QUICK)
    w.lose("a", "b")
    w.run_to(500)
    assert (w.story()[1:], w.wake_s) == ([], None)
    w.lose("b")
    w.run_to(510)
    assert w.story("evicted") == [(500, "evicted", "b")]


def test_a_hub_that_reaches_nothing_deletes_nothing(world):
    w = world(web(), policy(), graceful_timeout_s=0, **QUICK)
    w.lose("a", "b", "c")
    w.run_to(100)
    w.lose()
    w.run_to(200)
    assert [one.request.verb for one in w.actions] == ["create"] * 3


def test_dependencies_and_namespaces_come_first_and_go_with_the_workload(world):
    app = web(volumes=[{"name": "v", "configMap": {"name": "settings"}}])
    objects = [app, thing("ConfigMap", "settings"), thing("ConfigMap", "unused"), policy(ONE, propagateDeps=True)]
    w = world(*(put(one, "shop", "metadata", "namespace") for one in objects), **QUICK)
    w.lose("a")
    w.run_to(100)
    w.lose()
    w.run_to(200)
    written = [(one.cluster, one.request.verb, one.request.resource) for one in w.actions]
    creates = [(name, "create", kind) for name in "ab" for kind in ("namespaces", "configmaps", "deployments")]
    assert written == [*creates, ("a", "delete", "configmaps"), ("a", "delete", "deployments")]


def test_a_kind_that_is_not_served_is_placed_but_neither_written_nor_purged(world):
    widget = thing("Widget", "w", "example.com/v1")
    w = world(widget, policy(ONLY_A, widget))
    assert w.hub.bindings["Widget/default/w"].replicas == {"a": 0}
    w.hub.remove(widget)
    w.run_to(5)
    assert (w.actions, w.story("purged", "refused"), w.wake_s) == ([], [], None)


def test_a_load_balancer_without_an_address_is_not_moved(world):
    service = thing("Service", "web", spec={"type": "LoadBalancer", "ports": [{"port": 80}]})
    w = world(service, policy(ONE, service, failover={"application": {"decisionConditions": {"tolerationSeconds": 1}}}))
    w.run_to(10)
    assert (w.story("evicted"), w.wake_s) == ([], None)


def test_templates_and_policies_change(world):
    w = world(web())
    assert w.replicas() == {}
    edited = put(web(6), 5, "spec", "minReadySeconds")
    for change, replicas in [
        (policy(), {"a": 1, "b": 1, "c": 1}),
        (edited, {"a": 2, "b": 2, "c": 2}),
        (policy({**EVEN, "clusterAffinity": {"exclude": ["a"]}}), {"b": 3, "c": 3}),
    ]:
        w.hub.put(change)
        w.run_to(w.now_s + 2)
        assert w.replicas() == replicas
    assert w.live("b")["spec"]["minReadySeconds"] == 5
    w.hub.remove(policy())
    w.hub.put(web(6))
    w.run_to(10)
    assert (w.replicas(), w.live("b")["spec"].get("minReadySeconds", 0)) == ({"b": 3, "c": 3}, 0)
    w.hub.remove(web())
    w.run_to(60)
    assert (w.replicas(), w.hub.bindings, w.clusters["b"].control.store.table("pods")) == ({}, {}, {})


def test_an_edit_keeps_what_the_cluster_owns(world):
    service = thing("Service", "web", spec={"type": "NodePort", "clusterIP": "", "ports": [{"port": 80}]})
    w = world(put(service, {"team": "x"}, "metadata", "labels"), policy(ONLY_A, service))
    patch(w, "a", "services", "web", {"metadata": {"labels": {"local": "y"}}})
    before = w.live("a", "services")["spec"]
    w.hub.put(put(service, [{"port": 81}], "spec", "ports"))
    w.run_to(5)
    after = w.live("a", "services")
    assert after["spec"] == {**before, "ports": [{**before["ports"][0], "port": 81, "targetPort": 81}]}
    assert after["metadata"]["labels"] == {"local": "y"}


@pytest.mark.parametrize(("label", "autoscaled", "replicas"), [(None, False, 3), ("true", False, 5), (None, True, 5)])
def test_who_owns_the_replicas(world, label, autoscaled, replicas):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    hpa = thing("HorizontalPodAutoscaler", "web", "autoscaling/v2", spec={"scaleTargetRef": target, "maxReplicas": 9})
    app = put(web(), label, "metadata", "labels", "resourcetemplate.karmada.io/retain-replicas") if label else web()
    w = world(app, policy(ONLY_A, app, hpa), *[hpa] * autoscaled)
    assert ("retain-replicas" in assumptions(w.layout, [], [app, *[hpa] * autoscaled])[-1]) == autoscaled
    patch(w, "a", "deployments", "web", {"spec": {"replicas": 5}})
    w.run_to(3)
    assert w.replicas() == {"a": replicas}
    w.hub.put(put(app, 5, "spec", "minReadySeconds"))
    w.run_to(5)
    assert (w.replicas(), w.live("a")["spec"]["minReadySeconds"]) == ({"a": replicas}, 5)


def test_a_deleted_copy_comes_back_but_an_expired_job_does_not(world):
    template = put(web()["spec"]["template"], "Never", "spec", "restartPolicy")
    job = thing("Job", "once", "batch/v1", spec={"template": template, "ttlSecondsAfterFinished": 0})
    w = world(web(), job, policy(ONLY_A, web(), job))
    w.clusters["a"].execute(Request("delete", "deployments", "default", "web"))
    w.run_to(400)
    assert [one.request.resource for one in w.actions] == ["deployments", "jobs", "deployments"]
    assert w.live("a", "jobs", "once") is None


def test_an_object_of_the_cluster_is_not_taken_over_unless_asked(world):
    w = world()
    w.clusters["a"].execute(Request("create", "deployments", "default", body=web(1)))
    w.hub.put(web())
    w.hub.put(policy(ONLY_A))
    w.run_to(200)
    (refusal,) = (one.text() for one in w.events if one.what == "refused")
    assert refusal == f'a refuses {WEB}: deployments.apps "web" already exists'
    assert (w.replicas(), len(w.actions), w.wake_s) == ({"a": 1}, 7, None)
    w.hub.put(policy(ONE | {"clusterAffinity": {"clusterNames": ["b"]}}))
    w.run_to(202)
    assert w.replicas() == {"a": 1, "b": 3}
    w.hub.put(policy(ONLY_A, conflictResolution="Overwrite"))
    w.run_to(204)
    assert w.replicas() == {"a": 3}


def test_an_override_that_fails_keeps_the_copy(world):
    rule = {"overriders": {"plaintext": [{"path": "/spec/no/such", "operator": "replace", "value": 1}]}}
    wrong = thing("OverridePolicy", "wrong", "policy.karmada.io/v1alpha1", spec={"overrideRules": [rule]})
    with pytest.raises(OverrideError):
        Federation(layout_of(), [web()], [policy(), wrong]).first_placement()
    w = world(web(), policy())
    w.hub.put(wrong)
    w.run_to(30)
    assert [one.what for one in w.events] == ["placed", "unschedulable"]
    assert "OverridePolicy wrong" in w.hub.bindings[WEB].why
    assert w.replicas() == {"a": 1, "b": 1, "c": 1}


def test_status_is_summed_and_observed_only_when_all_clusters_have(world):
    w = world(put(web(), 1, "metadata", "generation"), policy())
    w.run_to(30)
    assert {"readyReplicas": 3, "observedGeneration": 1}.items() <= w.hub.status(WEB).items()
    w.lose("a")
    w.hub.put(put(web(6), 2, "metadata", "generation"))
    w.run_to(50)
    assert (w.hub.status(WEB)["readyReplicas"], "observedGeneration" in w.hub.status(WEB)) == (5, False)
    w.lose()
    w.run_to(80)
    assert {"readyReplicas": 6, "observedGeneration": 2}.items() <= w.hub.status(WEB).items()


def test_a_copy_of_a_hub_takes_over_booted_clusters_without_a_write(world):
    w = world()
    hub = Federation(w.layout, [web()], [policy()])
    for name, (obj,) in hub.first_placement().items():
        w.clusters[name].execute(Request("create", "deployments", "default", body=obj))
    w.hub = copy.deepcopy(hub)
    w.run_to(60)
    assert (w.actions, w.events, w.wake_s, w.hub.status(WEB)["readyReplicas"]) == ([], [], None, 3)
