"""JSON patch, merge patch and strategic merge patch give the real server's results and errors."""

import copy
from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kchaos.models.api.errors import ApiError
from kchaos.models.api.patch import PatchError, check_patch, json_patch, merge_patch, strategic_merge_patch

DOC = {"a": {"b/c": 1}, "l": [1, 2, 3]}


def named(names):
    return [{"name": name} for name in names]


POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"finalizers": ["a", "b"], "labels": {"a": "1", "b": "2"}},
    "spec": {"containers": named("abc"), "volumes": [{"name": "v", "emptyDir": {}}], "tolerations": [{"key": "a"}]},
}


def refusal(function, *arguments):
    with pytest.raises(ApiError) as caught:
        function(*arguments)
    return caught.value.code, caught.value.message


@pytest.mark.parametrize(
    ("operation", "change"),
    [
        ({"op": "add", "path": "/l/-", "value": 4}, {"l": [1, 2, 3, 4]}),
        ({"op": "add", "path": "/l/-2", "value": 4}, {"l": [1, 2, 4, 3]}),
        ({"op": "remove", "path": "/l/-1"}, {"l": [1, 2]}),
        ({"op": "remove", "path": "/a/b~1c"}, {"a": {}}),
        ({"op": "replace", "path": "/new", "value": 1}, {"new": 1}),
        ({"op": "move", "from": "/l/0", "path": "/l/2"}, {"l": [2, 3, 1]}),
        ({"op": "copy", "from": "/missing", "path": "/new"}, {"new": None}),
        ({"op": "test", "path": "/missing", "value": None}, {}),
    ],
)
def test_json_patch(operation, change):
    assert json_patch(DOC, [operation]) == {**DOC, **change}


@pytest.mark.parametrize(
    "operation",
    [
        None,
        {"op": "add", "path": "", "value": {}},
        {"op": "add", "path": "/x/y", "value": 1},
        {"op": "add", "path": "/l/4", "value": 1},
        {"op": "remove", "path": "/x"},
        {"op": "replace", "path": "/l/3", "value": 1},
        {"op": "test", "path": "/l/0", "value": True},
        {"op": "move", "from": "/a", "path": "/a/b"},
    ],
)
def test_an_operation_that_does_not_apply_is_422(operation):
    assert refusal(json_patch, DOC, [operation]) == (
        422,
        "the server rejected our request due to an error in our request",
    )


def test_a_copy_is_independent_of_its_source():
    operations = [
        {"op": "add", "path": "/a/x", "value": 1},
        {"op": "copy", "from": "/a", "path": "/a/b"},
        {"op": "remove", "path": "/a/b/x"},
    ]
    assert json_patch({"a": {}}, operations) == {"a": {"x": 1, "b": {}}}


def test_operations_and_copies_are_limited():
    assert refusal(json_patch, DOC, [{}] * 10_001)[0] == 413
    with pytest.raises(PatchError) as caught:
        json_patch({"l": ["x" * 1000]}, [{"op": "copy", "from": "/l", "path": "/l/-"}] * 40)
    assert "exceeding the limit 3145728" in caught.value.why


@pytest.mark.parametrize("last", ["move", "copy"])
def test_a_patch_cannot_nest_an_object_without_end(last):
    wrap = [
        {"op": "add", "path": "/b", "value": {}},
        {"op": "move", "from": "/a", "path": "/b/a"},
        {"op": "move", "from": "/b", "path": "/a"},
    ]
    assert refusal(json_patch, DOC, [*wrap * 3000, {"op": last, "from": "/a", "path": "/c"}])[0] == 400


def test_field_validation_looks_at_the_patch():
    assert check_patch("json", [{"op": "add", "foo": 1}]) == ['json patch unknown field "[0].foo"']
    assert refusal(check_patch, "json", [{"op": 1}]) == (
        400,
        "error decoding patch: json: cannot unmarshal number into Go struct field jsonPatchOp.op of type string",
    )
    assert refusal(check_patch, "merge", [])[0] == 400


def test_merge_patch_removes_nulls_also_inside_lists():
    assert merge_patch(DOC, {"a": None, "l": [{"x": None}, None]}) == {"l": [{}, None]}
    assert refusal(merge_patch, DOC, None) == (400, "Invalid JSON Patch")


@pytest.mark.parametrize(
    ("spec", "order"),
    [
        ({"containers": named("d")}, "dabc"),
        ({"containers": named("ca")}, "bca"),
        ({"containers": named("d"), "$setElementOrder/containers": named("abcd")}, "abcd"),
        ({"containers": named("d"), "$setElementOrder/containers": []}, "abcd"),
        ({"$setElementOrder/containers": named("cb")}, "acb"),
        ({"containers": [{"name": "b", "$patch": "delete"}]}, "ac"),
        ({"containers": [*named("d"), {"$patch": "replace"}]}, "d"),
        (
            {"containers": [*named("d"), {"name": "a", "$patch": "delete"}], "$setElementOrder/containers": named("d")},
            "bcd",
        ),
    ],
)
def test_the_order_of_merged_lists(spec, order):
    assert strategic_merge_patch(POD, {"spec": spec})["spec"]["containers"] == named(order)


def test_keep_order_appends():
    patch = {"metadata": {"finalizers": ["c", "a"]}, "spec": {"containers": named("dca")}}
    out = strategic_merge_patch(POD, patch, keep_order=True)
    assert (out["metadata"]["finalizers"], out["spec"]["containers"]) == (list("abc"), named("abcd"))


def test_directives():
    volume = {"name": "v", "secret": {}}
    patch = {
        "metadata": {"$deleteFromPrimitiveList/finalizers": ["a"], "labels": {"$patch": "replace", "c": "3"}},
        "spec": {"volumes": [{**volume, "$retainKeys": ["name", "secret"]}], "tolerations": [{"key": "b"}]},
    }
    out = strategic_merge_patch(POD, patch)
    assert out["metadata"] == {"finalizers": ["b"], "labels": {"c": "3"}}
    assert out["spec"] == {**POD["spec"], "volumes": [volume], "tolerations": [{"key": "b"}]}


@pytest.mark.parametrize(
    ("spec", "code", "message"),
    [
        ({"containers": [{"image": "i"}]}, 500, "map: map[image:i] does not contain declared merge key: name"),
        ({"$patch": "x"}, 500, "unknown patch type: x in map: map[$patch:x]"),
        ({"$retainKeys": ["a"], "b": 1}, 400, "invalid patch format of retainKeys"),
        ({"$setElementOrder": []}, 400, "invalid patch format of setElementOrder list"),
        ({"$setElementOrder/x": []}, 500, 'unable to find api field in struct PodSpec for the json field "x"'),
        ({"$setElementOrder/containers": 1}, 500, "expected a []interface {}, but received a int64"),
        (
            {"containers": named("ab"), "$setElementOrder/containers": named("ba")},
            500,
            "The order in patch list:\n[map[name:a] map[name:b]]\n"
            " doesn't match $setElementOrder list:\n[map[name:b] map[name:a]]\n",
        ),
    ],
)
def test_bad_strategic_patches(spec, code, message):
    assert refusal(strategic_merge_patch, POD, {"spec": spec}) == (code, message)


def test_custom_resources_take_no_strategic_patch():
    assert refusal(strategic_merge_patch, {"apiVersion": "a.io/v1", "kind": "Widget"}, {})[0] == 415


LISTS = ["containers", "finalizers", "tolerations"]
KEYS = ["name", "labels", "$patch", "$retainKeys", *LISTS]
KEYS += [f"{directive}/{name}" for directive in ("$setElementOrder", "$deleteFromPrimitiveList") for name in LISTS]
TREES = st.recursive(
    st.sampled_from([None, True, 1, "a", "delete", "replace"]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.sampled_from(KEYS), inner, max_size=2),
    max_leaves=6,
)
POINTERS = st.sampled_from(
    ["", "x", "/", "/spec", "/spec/containers/0", "/spec/containers/-", "/kind/x", "/x", 1, None]
)
OPS = st.sampled_from(["add", "remove", "replace", "move", "copy", "test", []])


@given(
    TREES, st.lists(st.fixed_dictionaries({"op": OPS, "path": POINTERS, "from": POINTERS, "value": TREES}), max_size=3)
)
def test_any_patch_gives_a_tree_or_a_status_and_changes_no_input(tree, operations):
    before = copy.deepcopy((POD, tree, operations))
    for patch in (tree, operations, {"spec": tree}, {"metadata": tree}):
        for function in (json_patch, merge_patch, strategic_merge_patch):
            with suppress(ApiError):
                function(POD, patch)
    assert before == (POD, tree, operations)
