"""Lists: selectors, pages and revisions."""

import pytest

from kchaos.models.rest import listing
from tests.models.rest.api import version


@pytest.fixture
def five(api):
    return [api.create("configmaps", name, {"labels": {"odd": str(at % 2)}}) for at, name in enumerate("edcba")]


def pages(api, query, between=lambda: None):
    token = ""
    while token is not None:
        page = api("list", "configmaps", query=f"{query}&continue={token}")
        yield "".join(one["metadata"]["name"] for one in page["items"]), page["metadata"].get("remainingItemCount")
        token = page["metadata"].get("continue")
        between()


@pytest.mark.parametrize("kept", [8, 0])
def test_pages_show_one_revision(api, five, monkeypatch, kept):
    monkeypatch.setattr(listing, "KEPT_SNAPSHOTS", kept)

    def change():
        api("deletecollection", "configmaps")
        api.create("configmaps", "z")

    assert list(pages(api, "limit=2", change)) == [("ab", 3), ("cd", 1), ("e", None)]


def test_pages_of_a_selection_do_not_count_the_rest(api, five):
    assert list(pages(api, "limit=2&labelSelector=odd=0")) == [("ac", None), ("e", None)]


def test_all_pages_together_sort_once(api, five, monkeypatch):
    sorts, original = [], listing._sorted
    monkeypatch.setattr(listing, "_sorted", lambda *args: sorts.append(1) or original(*args))
    assert len(list(pages(api, "limit=1"))) == 5
    assert len(sorts) == 1


def test_an_expired_token_comes_with_one_that_goes_on(api, five, monkeypatch):
    monkeypatch.setattr(listing, "KEPT_SNAPSHOTS", 0)
    token = api("list", "configmaps", query="limit=2")["metadata"]["continue"]
    api("delete", "configmaps/d")
    api.store.compact(api.store.revision)
    error = api.refusal("list", "configmaps", query=f"continue={token}")
    assert error.code == 410
    assert api.names("configmaps", f"continue={error.status()['metadata']['continue']}") == ["c", "e"]


def test_an_exact_revision_is_read_from_the_log(api, five):
    api.patch("configmaps/e", {"data": {"k": "v"}})
    api("delete", "configmaps/d")
    then = api("list", "configmaps", query=f"resourceVersion={version(five[1])}&resourceVersionMatch=Exact")
    assert then["items"] == [five[1], five[0]]
    assert api.names("configmaps", f"resourceVersion={version(five[1])}") == ["a", "b", "c", "e"]


def test_a_future_revision_is_waited_for(api):
    waiting = api.send(api.request("list", "configmaps", query=f"resourceVersion={api.store.revision + 1}"))
    api.wait(1)
    made = api.create("configmaps", "a")
    assert api.answer(waiting)["items"] == [made]
    assert api.refusal("get", "configmaps/a", query="resourceVersion=99999").code == 504


def test_only_a_read_at_version_zero_sees_a_frozen_cache(api):
    api.control.apis["master-0"].freeze(True)
    api.create("configmaps", "a")
    assert (api.names("configmaps", "resourceVersion=0"), api.names("configmaps")) == ([], ["a"])


def test_namespaces_are_ordered_as_the_keys_of_etcd(api):
    for space in ("a", "a-b"):
        api.create("namespaces", space)
        api.create("secrets", "s", namespace=space)
    assert [one["metadata"]["namespace"] for one in api("list", "secrets", namespace="")["items"]] == ["a-b", "a"]


def test_fields_are_selected_by_kind(api):
    api.pod("a", nodeName="node-1")
    api.pod("b")
    assert api.names("pods", "fieldSelector=spec.nodeName=") == ["b"]
    assert api.names("pods", "fieldSelector=metadata.name=a,status.phase!=Running") == ["a"]


@pytest.mark.parametrize(
    ("query", "code", "words"),
    [
        ("fieldSelector=data=1", 400, '"data" is not a known field selector'),
        ("labelSelector=a b", 400, "unable to parse requirement: found 'b'"),
        ("limit=x", 400, 'strconv.ParseInt: parsing "x": invalid syntax'),
        ("continue=bogus", 400, "illegal base64 data at input byte 4"),
        ("continue=e30", 400, "server does not recognize this encoded version"),
        ("resourceVersion=abc", 400, "invalid resource version"),
        ("resourceVersionMatch=Exact", 422, "forbidden unless resourceVersion is provided"),
        ("sendInitialEvents=true", 422, "sendInitialEvents is forbidden for list"),
    ],
)
def test_a_bad_list_is_refused(api, query, code, words):
    error = api.refusal("list", "configmaps", query=query)
    assert (error.code, words in error.message) == (code, True), error.message
