"""Who owns what after creates, updates and patches."""

import pytest

from kchaos.models.api.tree import drop, put
from kchaos.models.api.wire import normalise
from kchaos.models.fields.manager import FieldManager, after_admission, keep_times
from tests.models.fields.kinds import STRINGS, T0, T1, builtin, owners, widget, widgets

WIDGETS = FieldManager(widgets())
ENTRIES = ("metadata", "managedFields")


def pod(name="p", **container):
    spec = {"containers": [{"name": "c", "image": "i", **container}]}
    return normalise({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "uid": "1"}, "spec": spec})


def test_a_create_owns_all_but_what_go_always_writes():
    created = FieldManager(builtin("Pod"), "", [("status",)]).update(None, put(pod(), "x", "status", "reason"), "m", T0)
    container = {".": {}, "f:name": {}, "f:image": {}, "f:resources": {}}
    assert created["metadata"]["managedFields"] == [
        {
            "manager": "m",
            "operation": "Update",
            "apiVersion": "v1",
            "time": T0,
            "fieldsType": "FieldsV1",
            "fieldsV1": {"f:spec": {"f:containers": {'k:{"name":"c"}': container}}},
        }
    ]


def test_objects_of_one_form_share_their_fields():
    manager = FieldManager(builtin("Pod"))
    one, other = (manager.update(None, pod(name), "m", T0)["metadata"]["managedFields"][0] for name in "ab")
    assert one["fieldsV1"] is other["fieldsV1"]


def test_an_update_takes_what_it_changes_and_releases_what_it_removes():
    old = WIDGETS.update(None, widget(labels={"a": "1", "b": "1", "c": "1"}), "first", T0)
    new = WIDGETS.update(old, widget(labels={"a": "1", "b": "2"}), "second", T1)
    assert owners(new) == {"first": {".spec", ".spec.labels", ".spec.labels.a"}, "second": {".spec.labels.b"}}
    assert [one["time"] for one in new["metadata"]["managedFields"]] == [T0, T1]


def test_an_update_without_changes_keeps_the_entries():
    old = WIDGETS.update(None, widget(replicas=1), "m", T0)
    assert WIDGETS.update(old, widget(replicas=1), "m", T1) == old


def test_true_is_not_one():
    old = WIDGETS.update(None, widget(free={"a": 1}), "first", T0)
    assert owners(WIDGETS.update(old, widget(free={"a": True}), "second", T1))["second"] == {".spec.free.a"}


def test_a_map_without_a_schema_may_become_a_scalar():
    old = WIDGETS.update(None, widget(free={"a": 1}), "first", T0)
    assert owners(WIDGETS.update(old, widget(free=1), "second", T1)) == {"first": {".spec"}, "second": {".spec.free"}}


def test_duplicates_are_owned_as_one():
    created = FieldManager(builtin("Pod")).update(None, pod(env=[{"name": "A"}, {"name": "A", "value": "1"}]), "m", T0)
    assert {path for path in owners(created)["m"] if "A" in path} == {'.spec.containers[name="c"].env[name="A"]'}


def test_a_subresource_neither_owns_nor_takes_what_it_cannot_change():
    old = FieldManager(builtin("Pod")).update(None, pod(), "m", T0)
    status = FieldManager(builtin("Pod"), "status", [("spec",)])
    new = status.update(old, put(pod(image="j"), "x", "status", "reason"), "k", T1)
    assert owners(new) == {**owners(old), "k": {".status.reason"}}
    assert new["metadata"]["managedFields"][1]["subresource"] == "status"


def test_the_two_groups_of_events_drop_each_others_entries():
    old = FieldManager(builtin("Event", "v1")).update(None, {"apiVersion": "v1", "reason": "r"}, "m", T0)
    old = {**old, "apiVersion": "events.k8s.io/v1"}
    newer = FieldManager(builtin("Event", "events.k8s.io/v1"), convert=lambda obj, version: obj)
    assert owners(newer.update(old, {**old, "note": "n"}, "k", T1)) == {"k": {".note"}}


@pytest.mark.parametrize("sent", [[], [{}]])
def test_cleared_entries_stay_away_until_an_apply(sent):
    old = WIDGETS.update(None, widget(replicas=1), "m", T0)
    cleared = WIDGETS.update(old, put(widget(replicas=2), sent, *ENTRIES), "m", T0)
    assert cleared == widget(replicas=2)
    assert WIDGETS.update(cleared, widget(replicas=3), "m", T0) == widget(replicas=3)
    applied = WIDGETS.apply(cleared, widget(args=["a"]), "m", False, T1)
    assert owners(applied) == {"before-first-apply": {".spec", ".spec.replicas"}, "m": {".spec.args"}}


def test_empty_lists_count_although_decoding_loses_them():
    role = normalise({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"uid": "1"}})
    manager = FieldManager(builtin("Role"))
    created = manager.update(None, role, "m", T0, {"rules": []})
    assert (owners(created), created["rules"]) == ({"m": {".rules"}}, None)
    clearing = {"metadata": {"managedFields": []}}
    assert manager.update(created, role, "m", T0, clearing) == role
    custom = WIDGETS.update(None, widget(replicas=1), "m", T0)
    assert WIDGETS.update(custom, widget(replicas=1), "m", T0, clearing) == custom


def test_clients_may_set_valid_entries_but_not_through_a_subresource():
    old = WIDGETS.update(None, widget(replicas=1), "m", T0)
    entry = {**old["metadata"]["managedFields"][0], "manager": "renamed"}
    assert set(owners(WIDGETS.update(old, put(old, [entry], *ENTRIES), "m", T1))) == {"renamed"}
    assert FieldManager(widgets(), "status").update(old, put(old, [entry], *ENTRIES), "m", T1) == old
    for broken in ({"operation": "Patch"}, {"apiVersion": ""}, {"fieldsType": "V2"}, {"fieldsV1": {"spec": {}}}):
        assert WIDGETS.update(old, put(old, [{**entry, **broken}], *ENTRIES), "m", T1) == old


def test_the_oldest_updaters_are_merged():
    obj = None
    for index in range(12):
        new = widget(labels=dict.fromkeys(map(str, range(index + 1)), "x"))
        obj = WIDGETS.update(obj, new, f"m{index}", f"2026-01-01T00:00:{index:02d}Z")
    assert list(owners(obj)) == ["ancient-changes", *(f"m{index}" for index in range(3, 12))]
    assert owners(obj)["ancient-changes"] == {".spec", ".spec.labels", *(f".spec.labels.{index}" for index in range(3))}


def test_a_map_that_becomes_atomic_is_owned_as_a_whole():
    old = WIDGETS.apply(None, widget(labels={"a": "1"}), "m", False, T0)
    later = FieldManager(widgets(labels={**STRINGS, "x-kubernetes-map-type": "atomic"}))
    assert owners(later.update(old, old, "other", T1)) == {"m": {".spec.labels"}}


def test_an_object_that_does_not_fit_its_schema_loses_its_entries():
    old = WIDGETS.update(None, widget(replicas=1), "m", T0)
    assert (
        WIDGETS.update(old, put(old, [{"name": "no key"}, 1], "spec", "ports"), "m", T1)["metadata"]
        == widget()["metadata"]
    )


def test_new_times_alone_are_no_change():
    old = WIDGETS.update(None, widget(replicas=1), "m", T0)
    later = WIDGETS.update(None, widget(replicas=1), "m", T1)
    assert keep_times(later, old) == old
    changed = put(later, 2, "spec", "replicas")
    assert keep_times(changed, old) is changed


def test_admission_may_drop_entries_but_not_break_them():
    before, warnings = WIDGETS.update(None, widget(replicas=1), "m", T0), []
    assert after_admission(before, drop(before, *ENTRIES), warnings) == widget(replicas=1)
    assert not warnings
    assert after_admission(before, put(before, [{"manager": "m"}], *ENTRIES), warnings) == before
    assert warnings[0].endswith("please fix your requests: operation must be `Apply` or `Update`")
