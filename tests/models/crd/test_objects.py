"""Custom objects. The messages are those of a real kube-apiserver 1.34."""

import sys

import pytest

from kchaos.models.cel import programs
from tests.models.crd.definitions import (
    FREE,
    INT,
    TEXT,
    array,
    causes,
    define,
    redefine,
    ruled,
    struct,
    version,
    widget,
)
from tests.models.rest.api import WIDGETS

W = f"{WIDGETS}/w"
SHORT = {**TEXT, "maxLength": 2}
RESOURCE = {**FREE, "x-kubernetes-embedded-resource": True}
V2 = "example.com/v2"


def test_unknown_fields_and_nulls_go_and_defaults_come(api):
    spec = struct(
        a=TEXT,
        kept={**TEXT, "nullable": True, "default": "no"},
        deep={**struct(n={**INT, "default": 1}), "default": {}},
        items=array({**TEXT, "default": "d"}),
        free={**FREE, "properties": {"known": struct(a=TEXT)}},
        inner=RESOURCE,
    )
    define(api, version(spec))
    inner = {"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}}
    sent = {"a": None, "kept": None, "items": [None], "x": 1, "free": {"any": 1.0, "known": {"y": 1}}}
    made = api("create", WIDGETS, widget(spec={**sent, "inner": {**inner, "metadata": {"name": "a", "z": 1}}}))
    assert made["spec"] == {
        "kept": None,
        "deep": {"n": 1},
        "items": ["d"],
        "free": {"any": 1, "known": {}},
        "inner": inner,
    }
    assert type(made["spec"]["free"]["any"]) is int
    assert api.warnings == [f'unknown field "spec.{one}"' for one in ("free.known.y", "x", "inner.metadata.z")]


@pytest.mark.parametrize(
    ("schema", "value", "message"),
    [
        (INT, True, ': Invalid value: "boolean": spec in body must be of type integer: "boolean"'),
        ({**INT, "minimum": 2}, 1, ": Invalid value: 1: spec in body should be greater than or equal to 2"),
        ({**INT, "maximum": 2, "exclusiveMaximum": True}, 2, ": Invalid value: 2: spec in body should be less than 2"),
        ({"type": "number", "multipleOf": 0.5}, 0.7, ": Invalid value: 0.7: spec in body should be a multiple of 0.5"),
        (SHORT, "abc", ": Too long: may not be more than 2 bytes"),
        ({**TEXT, "pattern": "^a$"}, "a\n", ": Invalid value: \"a\\n\": spec in body should match '^a$'"),
        ({**TEXT, "enum": ["a"]}, "b", ': Unsupported value: "b": supported values: "a"'),
        ({**TEXT, "format": "date"}, "x", ': Invalid value: "x": spec in body must be of type date: "x"'),
        (struct("a", a=TEXT), {}, ".a: Required value"),
        (array(INT, maxItems=1), [1, 2], ": Too many: 2: must have at most 1 item"),
        (array(INT, "set"), [1, 1, 1], "[1]: Duplicate value: 1"),
        (array(struct("k", k=TEXT), "map", "k"), [{"k": "a"}] * 2, '[1]: Duplicate value: {"k":"a"}'),
        (RESOURCE, {"apiVersion": "v1"}, ".kind: Required value"),
        (ruled(INT, "self > 1"), 1, ': Invalid value: "integer": failed rule: self > 1'),
        (
            ruled(INT, "self > 1", message="m", messageExpression="'%d'.format([1 / (self - 1)])"),
            1,
            ': Invalid value: "integer": m',
        ),
        (
            ruled(
                struct(a=INT),
                "false",
                messageExpression="'a is %d'.format([self.a])",
                fieldPath=".a",
                reason="FieldValueForbidden",
            ),
            {"a": 1},
            ".a: Forbidden: a is 1",
        ),
        (
            ruled(struct(a=INT), "self.a > 1"),
            {},
            ': Invalid value: "object": no such key: a evaluating rule: self.a > 1',
        ),
    ],
)
def test_an_invalid_value_is_refused(api, schema, value, message):
    define(api, version(schema))
    assert causes(api.refusal("create", WIDGETS, widget(spec=value))) == [f"spec{message}"]


def test_an_applied_resource_is_stored_as_a_decoded_one(api):
    define(api, version(RESOURCE))
    inner = {"apiVersion": "v1", "kind": "A"}
    applied = api("patch", W, widget(spec={**inner, "metadata": None}), "fieldManager=m", patch_type="apply")
    assert applied["spec"] == {**inner, "metadata": {}}


def test_the_closest_alternative_is_reported(api):
    either = [{"required": ["a"]}, {"required": ["b"], "properties": {"b": {"minLength": 2}}}]
    define(api, version({**struct(a=TEXT, b=TEXT), "oneOf": either}))
    assert causes(api.refusal("create", WIDGETS, widget(spec={"b": "x"}))) == [
        '<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found none valid',
        'spec.b: Invalid value: "x": spec.b in body should be at least 2 chars long',
    ]
    assert api("create", WIDGETS, widget(spec={"a": "x"}))["spec"] == {"a": "x"}


def test_rules_do_not_run_on_values_of_the_wrong_type(api):
    define(api, version(ruled(INT, "self > 1")))
    assert "some validation rules were not checked" in causes(api.refusal("create", WIDGETS, widget(spec="a")))[1]


def test_transition_rules_compare_items_by_key(api):
    entry = ruled(struct("k", k=SHORT, v=INT), "self.v >= oldSelf.v", message="shrinks")
    first = ruled(INT, "oldSelf.hasValue() || self == 0", optionalOldSelf=True, message="starts at 0")
    define(api, version(struct(n=first, all=array(entry, "map", "k", maxItems=5))))
    assert "starts at 0" in api.refusal("create", WIDGETS, widget(spec={"n": 1})).message
    api("create", WIDGETS, widget(spec={"n": 0, "all": [{"k": "a", "v": 5}]}))
    change = {"spec": {"n": 1, "all": [{"k": "b", "v": 0}, {"k": "a", "v": 4}]}}
    assert causes(api.refusal("patch", W, change, patch_type="merge")) == [
        'spec.all[1]: Invalid value: "object": shrinks'
    ]


def test_a_changed_schema_applies_on_read_and_spares_what_is_unchanged(api):
    define(api, version(struct(a=TEXT, b=TEXT, gone=TEXT, n=INT)))
    api("create", WIDGETS, widget(spec={"a": "long", "gone": "x", "n": 5}))
    redefine(api, version(struct(a=SHORT, b=SHORT, new={**TEXT, "default": "d"}, n=ruled(INT, "self < 3"))))
    assert api("get", W)["spec"] == {"a": "long", "n": 5, "new": "d"}
    api.patch(W, {"spec": {"b": "ok"}})
    assert api.warnings == ['spec.n: Invalid value: "integer": failed rule: self < 3']
    for change in ({"a": "longer"}, {"n": 6}):
        assert api.refusal("patch", W, {"spec": change}, patch_type="merge").code == 422


def test_status_and_spec_are_written_apart(api):
    define(api, version(FREE, subresources={"status": {}}))
    assert "status" not in api("create", WIDGETS, widget(spec={"a": 1}, status={"phase": "a"}))
    both = {"spec": {"a": True}, "status": {"phase": "b"}}
    for path, generation, spec in ((f"{W}/status", 1, {"a": 1}), (W, 2, {"a": True})):
        changed = api.patch(path, both)
        assert (changed["metadata"]["generation"], changed["spec"], changed["status"]) == (
            generation,
            spec,
            {"phase": "b"},
        )
    refused = api.refusal("patch", f"{W}/status", {"status": {"phase": "too long"}}, patch_type="merge")
    assert causes(refused) == ["status.phase: Too long: may not be more than 5 bytes"]


def test_replicas_must_fit_the_scale_subresource(api):
    scale = {"specReplicasPath": ".spec.n", "statusReplicasPath": ".status.n"}
    define(api, version(FREE, subresources={"scale": scale}))
    refused = api.refusal("create", WIDGETS, widget(spec={"n": -1}))
    assert causes(refused) == [".spec.n: Invalid value: -1: should be a non-negative integer"]


def test_versions_share_their_objects(api):
    define(api, version(struct(a=TEXT, b=TEXT)), version(struct(a=TEXT), "v2", deprecated=True))
    api("create", WIDGETS, widget(spec={"a": "a", "b": "b"}))
    seen = api("get", W, api_version=V2)
    assert (seen["apiVersion"], seen["spec"]) == (V2, {"a": "a"})
    assert api.warnings == ["example.com/v2 Widget is deprecated"]


def test_conversion_by_webhook_is_refused_with_the_reason(api):
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"service": {"namespace": "a", "name": "b"}}}
    define(api, version(FREE), version(FREE, "v2"), conversion={"strategy": "Webhook", "webhook": webhook})
    api("create", WIDGETS, widget())
    assert api.refusal("get", W, api_version=V2).message.endswith("failed: this server calls no webhooks")


def test_selectable_fields_select(api):
    define(api, version(struct(n=INT), selectableFields=[{"jsonPath": ".spec.n"}]))
    for name, spec in {"a": {"n": 1}, "b": {}}.items():
        api("create", WIDGETS, widget(name, spec=spec))
    assert [api.names(WIDGETS, f"fieldSelector=spec.n%3D{one}") for one in ("1", "")] == [["a"], ["b"]]


def test_without_the_cel_library_a_write_is_accepted_with_a_warning(api, monkeypatch):
    monkeypatch.setitem(sys.modules, "cel_expr_python", None)
    for name in ("_environment", "compiled"):  # their caches must not keep what happens here
        monkeypatch.setattr(programs, name, getattr(programs, name).__wrapped__)
    monkeypatch.setattr("kchaos.models.crd.rules.compiled", programs.compiled)
    define(api, version(ruled(INT, "self > 1")))
    assert api.warnings == [f'the rule "self > 1" will not be checked: {programs.NOT_INSTALLED}']
    api("create", WIDGETS, widget(spec=0))
    assert api.warnings == [f'the rule "self > 1" was not checked: {programs.NOT_INSTALLED}']
