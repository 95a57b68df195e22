"""What a definition may say. The messages are those of a real kube-apiserver 1.34."""

from contextlib import suppress

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from kchaos.models.crd.definition import DefinitionStrategy
from kchaos.models.crd.kinds import kind_of
from kchaos.models.crd.strategy import CustomStrategy
from kchaos.models.crd.structure import all_schemas
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.openapi.typed import DecodeError, decode_typed
from tests.models.crd.definitions import (
    DEFINITIONS,
    FREE,
    INT,
    TEXT,
    array,
    causes,
    define,
    definition,
    ruled,
    struct,
    version,
    widget,
)
from tests.models.rest.api import DEFINITION

SPEC = "spec.validation.openAPIV3Schema.properties[spec]"
RULE = ".x-kubernetes-validations[0]"


def prepared(crd):
    strategy = DefinitionStrategy(next(one for one in builtin_kinds() if one.table == DEFINITIONS))
    decoded, _ = decode_typed("apiextensions.k8s.io/v1", "CustomResourceDefinition", crd)
    crd = strategy.prepare_create(strategy.default(decoded), 0)
    return crd, [one.message() for one in strategy.validate_create(crd)]


@pytest.mark.parametrize(
    ("schema", "start", "end"),
    [
        ({}, ".type: Required value", "must not be empty for specified object fields"),
        ({"type": "array"}, ".items: Required value", "must be specified"),
        ({**TEXT, "$ref": "a"}, ".$ref: Forbidden", "$ref is not supported"),
        ({**TEXT, "anyOf": [TEXT]}, ".anyOf[0].type: Forbidden", "must be empty to be structural"),
        ({**TEXT, "pattern": "(?=a)"}, ".pattern: Invalid value", "invalid or unsupported Perl syntax: `(?=`"),
        ({**struct(a=TEXT), "default": {"b": 1}}, '.default: Invalid value: {"b":1}', "must not have unknown fields"),
        ({**INT, "minimum": 2, "default": 1}, ".default: Invalid value: 1", "greater than or equal to 2"),
        ({**ruled(INT, "self > 1"), "default": 1}, ".default: Invalid value", "failed rule: self > 1"),
        (array(struct(k=TEXT), "map", "k"), ".items.properties[k].default: Required", "or be a required property"),
        (array(struct(k=TEXT), "set"), ".items.x-kubernetes-map-type: Invalid value: null", "list-type=set"),
        (ruled(INT, "self"), f'{RULE}.rule: Invalid value: {{"Rule":"self","Message":""', "must evaluate to a bool"),
        (ruled(INT, "true", messageExpression="1"), f"{RULE}.messageExpression", "must evaluate to a string"),
        (ruled(INT, "true", fieldPath=".a"), f"{RULE}.fieldPath", "must be a valid path"),
        (ruled(INT, "true", optionalOldSelf=True), f"{RULE}.optionalOldSelf", "if oldSelf is not used in rule"),
        (array(ruled(INT, "self == oldSelf")), f".items{RULE}.rule", f"portion of the schema within {SPEC}"),
        (
            ruled(array(INT), "self.all(x, x > 0 && x < 5)"),
            f"{RULE}.rule: Forbidden: estimated rule cost exceeds budget by factor of 1.101004x",
            "are declared)",
        ),
    ],
)
def test_a_bad_schema_is_refused(schema, start, end):
    [message] = prepared(definition(version(schema)))[1]
    assert message.startswith(SPEC + start)
    assert message.endswith(end)


@pytest.mark.parametrize(
    ("crd", "fields"),
    [
        (
            definition(version(FREE), version({}, "v2")),
            ["spec.versions[1].schema.openAPIV3Schema.properties[spec].type"],
        ),
        (definition(version(FREE, "v2")), ["spec.versions", "status.storedVersions"]),
        (definition(version(FREE), names={"shortNames": ["A"]}), ["spec.names.shortNames[0]"]),
        (definition(version(FREE), group="a.k8s.io"), ["metadata.annotations[api-approved.kubernetes.io]"]),
        (definition(version(FREE, deprecationWarning="old")), ["spec.versions[0].deprecationWarning"]),
        (definition(version(FREE, selectableFields=[{"jsonPath": ".spec"}])), ["spec.selectableFields[0].jsonPath"]),
        (
            definition(version(FREE, additionalPrinterColumns=[{"name": "a", "type": "text", "jsonPath": "a"}])),
            ["spec.additionalPrinterColumns[0].type", "spec.additionalPrinterColumns[0].JSONPath"],
        ),
        (
            definition(version(FREE), conversion={"strategy": "Webhook"}),
            ["spec.conversion.webhookClientConfig", "spec.conversion.conversionReviewVersions"],
        ),
    ],
)
def test_a_bad_definition_is_refused(crd, fields):
    assert [message.partition(": ")[0] for message in prepared(crd)[1]] == fields


def test_an_update_keeps_the_scope_and_the_stored_versions(api):
    define(api, version(FREE))
    change = {"spec": {"scope": "Cluster", "versions": [version(FREE, "v2", storage=True)]}}
    scope, stored = causes(api.refusal("patch", DEFINITION, change, patch_type="merge"))
    assert scope == 'spec.scope: Invalid value: "Cluster": field is immutable'
    assert stored.startswith('status.storedVersions[0]: Invalid value: "v1": missing from spec.versions')
    both = [version(FREE, storage=False), version({**TEXT, "format": "odd"}, "v2", storage=True)]
    assert api.patch(DEFINITION, {"spec": {"versions": both}})["status"]["storedVersions"] == ["v1", "v2"]
    assert api.warnings == ['unrecognized format "odd"']


NAMES = st.sampled_from(["a", "b", "kind", "apiVersion", "metadata"])
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-2, 2) | st.sampled_from([0.5, 1e300, "", "a", "1h"]),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(NAMES, inner, max_size=3),
    max_leaves=6,
)
RULES = ["self == oldSelf", "self.size() > 1", "self.a == self.b", "self.all(x, x == x)", "self + self == self", "true"]
KEYWORDS = st.sampled_from(
    [
        *(
            {key: True}
            for key in ("nullable", "x-kubernetes-preserve-unknown-fields", "x-kubernetes-embedded-resource")
        ),
        *({"x-kubernetes-validations": [{"rule": one}]} for one in RULES),
        *({"format": one} for one in ("duration", "byte", "date")),
        {},
        {"x-kubernetes-int-or-string": True},
        {"x-kubernetes-list-type": "set"},
        {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["a"]},
        {"additionalProperties": False},
        {"multipleOf": 1e-300, "maximum": 1e300},
        {"required": ["a"], "not": {"required": ["b"]}},
    ]
) | st.fixed_dictionaries({"default": VALUES})
SCHEMAS = st.recursive(
    st.builds(lambda kind, more: {"type": kind, **more}, st.sampled_from(["string", "number", "object"]), KEYWORDS),
    lambda inner: st.builds(
        lambda shape, more: {**shape, **more},
        st.builds(array, inner)
        | st.builds(lambda known: struct(**known), st.dictionaries(NAMES, inner, max_size=2))
        | st.builds(lambda one: {"type": "object", "additionalProperties": one}, inner),
        KEYWORDS,
    ),
    max_leaves=4,
)


def has_an_unchecked_default(schema):
    """Kubernetes checks none below additionalProperties (defaulting/validation.go), so reading may prune its fields."""
    values = filter(None, (one.get("additionalProperties") for one in all_schemas(schema)))
    return any("default" in one for value in values for one in all_schemas(value))


@given(SCHEMAS, VALUES, VALUES)
@example({"type": "object", "additionalProperties": {"type": "object", "default": {"a": None}}}, {"a": None}, None)
def test_what_is_stored_reads_back_unchanged(schema, value, before):
    crd, errors = prepared(definition(version(schema)))
    if errors:
        return
    crd = {**crd, "metadata": {**crd["metadata"], "generation": 2}}
    strategy = CustomStrategy(kind_of(crd, crd["spec"]["versions"][0]))
    with suppress(DecodeError):
        new, old = (strategy.default(strategy.decode(widget(spec=one))[0]) for one in (value, before))
        strategy.validate_update(new, old, "")
        stored = strategy.to_stored(new)
        assert strategy.from_stored(stored) == stored or has_an_unchecked_default(schema)
