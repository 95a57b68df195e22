"""Watches of clients outside the cluster."""

import pytest

from kchaos.models.api.request import Identity, Request
from tests.models.rest.api import DEFINITION, WIDGETS, version

INITIAL = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"


@pytest.mark.parametrize(
    ("query", "first"),
    [("", "ab"), ("resourceVersion=0", "ab"), ("sendInitialEvents=false&resourceVersionMatch=NotOlderThan", "")],
)
def test_a_watch_begins_with_what_exists(api, query, first):
    for name in "ba":
        api.create("configmaps", name)
    watch = api.watch("configmaps", query)
    api("delete", "configmaps/a")
    api.wait(130)
    assert watch.seen == [*(("ADDED", name) for name in first), ("DELETED", "a")]


def test_objects_enter_and_leave_a_selector(api):
    start = version(api.create("configmaps", "a"))
    for value in ("in", "out"):
        api.patch("configmaps/a", {"metadata": {"labels": {"is": value}}})
    assert api.watch("configmaps", f"resourceVersion={start}&labelSelector=is=in").seen == [
        ("ADDED", "a"),
        ("DELETED", "a"),
    ]
    assert api.watch("configmaps/b", f"resourceVersion={start}").seen == []


def test_a_bookmark_ends_the_initial_events(api):
    made = api.create("configmaps", "a")
    watch = api.watch("configmaps", INITIAL)
    meta = {"resourceVersion": version(made), "annotations": {"k8s.io/initial-events-end": "true"}}
    assert watch.changes == [("ADDED", made), ("BOOKMARK", {"kind": "ConfigMap", "apiVersion": "v1", "metadata": meta})]


def test_a_bookmark_comes_before_the_timeout(api):
    watch = api.watch("configmaps", f"resourceVersion={api.store.revision}&allowWatchBookmarks=true&timeoutSeconds=10")
    other = api.create("secrets", "a")
    api.wait(7)
    assert watch.changes == []
    api.wait(2)
    assert [(change, version(obj)) for change, obj in watch.changes] == [("BOOKMARK", version(other))]


def test_a_start_that_is_too_old_or_too_new(api):
    api.store.compact(api.store.revision)
    old, new = api.watch("configmaps", "resourceVersion=1"), api.watch("configmaps", "resourceVersion=99999")
    listing = api.watch("configmaps", f"{INITIAL}&resourceVersion=99999")
    api.create("configmaps", "a")
    api.wait(4)
    assert (old.opened, old.status["code"]) == (True, 410)
    assert (new.opened, new.ended, new.changes) == (True, False, [])
    assert (listing.opened, listing.status["code"]) == (True, 504)


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ({"query": "labelSelector=bad!"}, 400),
        ({"query": "sendInitialEvents=true"}, 422),
        ({"query": "resourceVersion=abc"}, 500),
        ({"identity": Identity("nobody")}, 403),
    ],
)
def test_a_refused_watch_harms_no_other(api, options, code):
    good, bad = api.watch("configmaps"), api.watch("configmaps", **options)
    api.create("configmaps", "a")
    api.wait()
    assert (bad.opened, bad.status["code"], good.seen) == (False, code, [("ADDED", "a")])


def test_a_selector_that_fails_ends_only_its_watch(api, monkeypatch):
    good, bad = api.watch("secrets"), api.watch("secrets", "fieldSelector=type=Opaque")
    strategy = api.catalog.strategy(api.catalog.of_table("secrets"))
    monkeypatch.setattr(type(strategy), "selectable_fields", lambda *_: 1 / 0)
    api.create("secrets", "a")
    api.wait()
    assert (good.seen, bad.status["code"]) == ([("ADDED", "a")], 500)
    assert isinstance(api.failures.pop(), ZeroDivisionError)


def test_watches_of_a_version_share_converted_objects_and_end_with_the_definition(api):
    api.define_widgets()
    first, second = (api.watch(WIDGETS, api_version="example.com/v2") for _ in range(2))
    api.widget("a")
    api.wait()
    assert first.changes[0][1]["apiVersion"] == "example.com/v2"
    assert first.changes[0][1] is second.changes[0][1]
    assert api.watch(WIDGETS, "resourceVersion=2").status["code"] == 410
    api("delete", DEFINITION)
    api("deletecollection", WIDGETS)
    assert not first.ended
    api.patch(DEFINITION, {"metadata": {"finalizers": None}})
    api.wait()
    assert (first.seen[-1], first.ended, first.status) == (("DELETED", "a"), True, None)


def test_a_cache_that_falls_behind_the_log_starts_again(api):
    watch, api.store.retain = api.watch("configmaps"), 2
    for name in "abcdefgh":
        api.control.execute(Request("create", "configmaps", "default", body={"metadata": {"name": name}}))
    api.wait()
    assert watch.ended
    assert len(api.watch("configmaps").changes) == 8
