"""Deletion: its options, finalizers, grace periods and answers."""

import pytest

from kchaos.models.api.times import parse
from tests.models.rest.api import DEFINITION, WIDGETS


def test_the_answer_is_a_status_or_the_object(api):
    uid = api.create("configmaps", "a")["metadata"]["uid"]
    api.create("serviceaccounts", "a")
    assert api("delete", "configmaps/a")["details"] == {"name": "a", "kind": "configmaps", "uid": uid}
    assert api("delete", "serviceaccounts/a")["kind"] == "ServiceAccount"
    assert api.refusal("delete", "configmaps/a").code == 404


def test_an_object_goes_with_its_last_finalizer(api):
    api.create("configmaps", "a", {"finalizers": ["example.com/hold"]})
    held = api("delete", "configmaps/a", query="orphanDependents=false")
    assert (api.code, held["metadata"]["deletionGracePeriodSeconds"]) == (202, 0)
    api.wait(5)
    assert api("delete", "configmaps/a") == held
    assert api.refusal("create", "configmaps", {"metadata": {"name": "a"}}).message.startswith(
        "object is being deleted"
    )
    api.patch("configmaps/a", {"metadata": {"finalizers": None}})
    assert api.names("configmaps") == []


@pytest.mark.parametrize(
    ("body", "query", "finalizers"),
    [
        ({"propagationPolicy": "Foreground"}, "", ["foregroundDeletion"]),
        (None, "propagationPolicy=Orphan", ["orphan"]),
        ({"orphanDependents": True}, "", ["orphan"]),
        ({}, "propagationPolicy=Orphan", None),
    ],
)
def test_the_policy_becomes_a_finalizer(api, body, query, finalizers):
    api.create("configmaps", "a")
    assert api("delete", "configmaps/a", body, query)["metadata"].get("finalizers") == finalizers


@pytest.mark.parametrize(
    ("body", "query", "code"),
    [
        ({"preconditions": {"uid": "other"}}, "", 409),
        ({"preconditions": {"resourceVersion": "1"}}, "", 409),
        ({"orphanDependents": True, "propagationPolicy": "Orphan"}, "", 422),
        ({"gracePeriodSeconds": "soon"}, "", 500),
        ({"kind": "Pod"}, "", 500),
        (None, "gracePeriodSeconds=soon", 400),
        (None, f"gracePeriodSeconds={'9' * 5000}", 400),
    ],
    ids=range(7),
)
def test_bad_options_delete_nothing(api, body, query, code):
    api.create("configmaps", "a")
    assert api.refusal("delete", "configmaps/a", body, query).code == code
    assert api.refusal("deletecollection", "configmaps", body, query).code == code
    assert api.names("configmaps") == ["a"]


def test_a_grace_period_can_only_be_shortened(api):
    api.pod("a", nodeName="node-1")
    first = api("delete", "pods/a")["metadata"]
    assert api("delete", "pods/a", {"gracePeriodSeconds": 60})["metadata"] == first
    second = api("delete", "pods/a", {"gracePeriodSeconds": 10})["metadata"]
    assert parse(first["deletionTimestamp"]) - parse(second["deletionTimestamp"]) == 20
    api("delete", "pods/a", {"gracePeriodSeconds": 0})
    assert api.names("pods") == []


def test_an_endless_grace_period_is_taken(api):
    api.pod("a", nodeName="node-1")
    api("delete", "pods/a", {"gracePeriodSeconds": 2**63 - 1})
    assert api("delete", "pods/a", {"gracePeriodSeconds": 2**62})["metadata"]["deletionTimestamp"]


def test_a_collection_is_deleted_by_its_selector(api):
    for name in "abc":
        api.create("configmaps", name, {"labels": {"name": name}})
    assert len(api("deletecollection", "configmaps", query="labelSelector=name!=b")["items"]) == 2
    assert api.names("configmaps") == ["b"]


def test_a_namespace_stays_until_it_is_finalized(api):
    api.create("namespaces", "shop")
    leaving = api("delete", "namespaces/shop")
    assert leaving["status"]["phase"] == "Terminating"
    assert api("delete", "namespaces/shop") == leaving
    api("update", "namespaces/shop/finalize", {**leaving, "spec": {}})
    assert "shop" not in api.names("namespaces")


def test_a_definition_takes_no_new_objects_while_it_is_emptied(api):
    api.define_widgets()
    widget = api.widget("a")
    assert api("delete", DEFINITION)["metadata"]["finalizers"] == ["customresourcecleanup.apiextensions.k8s.io"]
    assert "definition is terminating" in api.refusal("create", WIDGETS, {**widget, "metadata": {"name": "b"}}).message
    assert api.patch(f"{WIDGETS}/a", {"size": 1})["size"] == 1


def test_a_service_takes_its_address_and_endpoints_along(api):
    address = api.create("services", "web", spec={"ports": [{"port": 80}]})["spec"]["clusterIP"]
    assert api("get", f"ipaddresses/{address}")["spec"]["parentRef"]["name"] == "web"
    api.create("endpoints", "web")
    api("delete", "services/web")
    assert (api.names("endpoints"), api.names("ipaddresses")) == ([], ["10.96.0.1"])


def test_system_priority_classes_stay(api):
    assert api.refusal("delete", "priorityclasses/system-node-critical").code == 403
