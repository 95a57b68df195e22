"""Conversion webhooks that a running cluster really calls."""

import json

from tests.up.client import eventually
from tests.up.webhooks.server import add, patch
from tests.up.webhooks.stage import APPLY, DEFAULT, convert, custom, named


def test_objects_are_stored_in_one_version_and_listed_with_one_call(stage):
    v1, v2 = stage.define("widgets", convert, selectableFields=[{"jsonPath": ".spec.count"}])
    made = [stage.must("POST", v2, custom(v2, f"w{count}", count=count)) for count in range(3)]
    assert [one["spec"] for one in stage.must("GET", v1)["items"]] == [{"size": n, "color": "red"} for n in range(3)]
    for query, wanted in (("", made), ("?fieldSelector=spec.count%3D1", made[1:2])):
        assert stage("GET", v2 + query).body["items"] == wanted
        assert [len(review["request"]["objects"]) for _, _, review in stage.log[-1]["seen"]] == [3]
    assert stage("PATCH", f"{v1}/w1?fieldManager=other", custom(v1, "w1", size=5), APPLY).message.endswith(
        ".spec.count"
    )
    assert len(stage.must("DELETE", v2)["items"]) == 3
    assert stage.must("GET", v1)["items"] == []


def test_a_watch_keeps_its_order_and_ends_when_the_webhook_fails(stage):
    v1, v2 = stage.define("gizmos", convert)
    stage.must("POST", v1, custom(v1, "first", size=0))
    query = "watch=1&sendInitialEvents=true&allowWatchBookmarks=true&resourceVersionMatch=NotOlderThan"
    with stage.opened("GET", f"{v2}?{query}") as stream:
        for size in (1, 2, 3):
            stage.must("POST", v1, custom(v1, f"g{size}", size=size))
        events = map(json.loads, stream)
        assert [next(events)["type"] for _ in range(2)] == ["ADDED", "BOOKMARK"]
        objects = (event["object"] for event in events if event["type"] != "BOOKMARK")
        assert [next(objects)["spec"]["count"] for _ in range(3)] == [1, 2, 3]
        stage.server.answers["gizmos"] = {"result": {"status": "Failure", "message": "cannot"}}
        stage.must("DELETE", f"{v1}/first")
        assert [one["message"] for one in objects] == [
            "conversion webhook for example.com/v1, Kind=Gizmo failed: cannot"
        ]
    stage.server.answers["gizmos"] = convert


def test_admission_sees_the_version_that_it_names_and_a_quota_is_charged_once(stage):
    def used():
        return stage.must("GET", f"{DEFAULT}/resourcequotas/one").get("status", {}).get("used")

    _, v2 = stage.define("gadgets", convert)
    stage.must("POST", f"{DEFAULT}/resourcequotas", named("one", spec={"hard": {"count/gadgets.example.com": "1"}}))
    eventually(used)
    grow = patch(add("/spec/size", 9), add("/spec/unknown", 1))
    with stage.hooks([stage.server.hook("grow", grow, "gadgets", "CREATE", "v1")]):
        assert stage.must("POST", v2, custom(v2, "a", count=1))["spec"] == {"count": 9, "color": "red"}
    assert [one["object"]["spec"]["size"] for one in stage.server.asked("grow")] == [1]
    assert used() == {"count/gadgets.example.com": "1"}


def test_a_conversion_that_changes_the_name_stores_nothing(stage):
    def rename(request):
        return {"convertedObjects": [{**one, **named("other")} for one in convert(request)["convertedObjects"]]}

    v1, v2 = stage.define("things", rename)
    assert stage("POST", v2, custom(v2, "a")).message.endswith("must have the same name: a != other")
    assert stage.must("GET", v1)["items"] == []
