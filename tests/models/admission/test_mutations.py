"""MutatingAdmissionPolicies. The answers are those of a real kube-apiserver 1.34 with their feature gate."""

import pytest

from kchaos.models.api.errors import ApiError
from kchaos.models.api.tree import get
from tests.models.admission.policy_objects import bound, install, mutating
from tests.models.rest.api import Api

DENIED = "policy 'p' with binding 'p' denied request: "
BROKEN = "Object{spec: Object.spec{hostname: object.nope}}"
SIDECAR = 'Object{spec: Object.spec{containers: [Object.spec.containers{name: "side", image: "side:1"}]}}'


@pytest.fixture
def api():
    served = Api()
    served.create("serviceaccounts", "default")
    yield served
    assert served.failures == []


def pod(api):
    return api.create("pods", "web", {"labels": {"a": "b"}}, spec={"containers": [{"name": "app", "image": "app:1"}]})


def refusal(api):
    with pytest.raises(ApiError) as refused:
        pod(api)
    return refused.value


def labelled(value):
    return f'Object{{metadata: Object.metadata{{labels: {{"z": {value}}}}}}}'


def appending(letter):
    return labelled(f'object.metadata.?labels.z.orValue("") + "{letter}"')


@pytest.mark.parametrize(
    ("expression", "path", "value"),
    [
        (labelled("request.operation"), "metadata.labels", {"a": "b", "z": "CREATE"}),
        (labelled("namespaceObject.metadata.name"), "metadata.labels.z", "default"),
        ('Object{spec: Object.spec{?hostname: object.?nope, ?subdomain: optional.of("s")}}', "spec.subdomain", "s"),
        (
            'Object{metadata: Object.metadata{annotations: {"a": "Object.x{y}"}}}',
            "metadata.annotations.a",
            "Object.x{y}",
        ),
        (
            '[JSONPatch{op: "add", path: "/metadata/labels/" + jsonpatch.escapeKey("a.io/b"), value: "v"}]',
            "metadata.labels",
            {"a": "b", "a.io/b": "v"},
        ),
        ('[JSONPatch{op: "copy", from: "/metadata/name", path: "/spec/hostname"}]', "spec.hostname", "web"),
        (
            '[JSONPatch{op: "add", path: "/spec/hostname", value: "h"}, JSONPatch{op: "test", path: "/a", value: 1}]',
            "spec.hostname",
            None,
        ),
    ],
)
def test_a_mutation_changes_a_pod(api, expression, path, value):
    install(api, bound(mutating(expression)))
    assert get(pod(api), *path.split(".")) == value


def test_a_new_container_gets_defaults_and_a_second_round_of_plugins(api):
    api.create("limitranges", "l", spec={"limits": [{"type": "Container", "default": {"cpu": "1"}}]})
    install(api, bound(mutating(SIDECAR)))
    app, side = pod(api)["spec"]["containers"]
    assert (app["name"], side["imagePullPolicy"], side["resources"]["limits"]) == ("app", "IfNotPresent", {"cpu": "1"})
    assert side["volumeMounts"] == app["volumeMounts"]


@pytest.mark.parametrize(
    ("expression", "why"),
    [
        (BROKEN, f"expression '{BROKEN}' resulted in error: no such key: nope"),
        (
            'Object{spec: Object.spec{containers: [Object.spec.containers{name: "app", args: ["y"]}]}}',
            "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: "
            ".spec.containers[0].args",
        ),
        (
            'Object{spec: Object.spek{hostname: "a"}}',
            'type mismatch: unexpected type name "Object.spek", expected "Object.spec", which matches field name path '
            "from root Object type",
        ),
        (
            "Object{spec: Object.spec{nope: 1}}",
            "error applying patch: failed to convert patch object to typed object: .spec.nope: field not declared in "
            "schema",
        ),
        (
            '[JSONPatch{op: "remove", path: "/spec/nope"}]',
            "JSON Patch: error in remove for path: '/spec/nope': Unable to remove nonexistent key: nope: missing value",
        ),
    ],
)
def test_the_failure_policy_decides_about_a_mutation_that_fails(api, expression, why):
    install(api, bound(mutating(expression)))
    error = refusal(api)
    assert (error.code, error.reason, error.message) == (403, "Invalid", DENIED + why)
    api("delete", "mutatingadmissionpolicies/p")
    install(api, [mutating(expression, labelled('"after"'), failurePolicy="Ignore")])
    assert pod(api)["metadata"]["labels"]["z"] == "after"


def test_a_patch_that_breaks_the_object_is_never_ignored(api):
    install(api, bound(mutating('[JSONPatch{op: "add", path: "/spec/nope", value: 1}]', failurePolicy="Ignore")))
    assert refusal(api).message == 'Internal error occurred: strict decoding error: unknown field "spec.nope"'


@pytest.mark.parametrize(("first", "letters"), [("Never", "ab"), ("IfNeeded", "aba")])
def test_only_who_asks_for_it_runs_again(api, first, letters):
    install(api, bound(mutating(appending("a"), name="a", reinvocationPolicy=first)))
    install(api, bound(mutating(appending("b"), name="b")))
    assert pod(api)["metadata"]["labels"]["z"] == letters


def test_variables_see_the_earlier_mutations(api):
    variables = [{"name": "more", "expression": 'object.metadata.?labels.z.orValue("") + params.data.letter'}]
    kind = {"apiVersion": "v1", "kind": "ConfigMap"}
    policy = mutating(*[labelled("variables.more")] * 2, variables=variables, paramKind=kind)
    install(api, bound(policy, paramRef={"name": "c", "parameterNotFoundAction": "Deny"}))
    assert refusal(api).message.startswith(f"{DENIED}failed to configure binding: no params found")
    api.create("configmaps", "c", data={"letter": "x"})
    assert pod(api)["metadata"]["labels"]["z"] == "xx"


def test_a_false_condition_leaves_the_object_alone(api):
    install(api, bound(mutating(BROKEN, matchConditions=[{"name": "c", "expression": "has(object.spec.hostname)"}])))
    assert pod(api)["metadata"]["labels"] == {"a": "b"}


@pytest.mark.parametrize(
    ("policy", "said"),
    [
        (mutating("Object.spec{}"), "must evaluate to Object but got Object.spec"),
        (mutating("JSONPatch{}"), "must evaluate to list(JSONPatch) but got JSONPatch"),
        (mutating("[JSONPatch{op: 1}]"), "expected type of field 'op' is 'string' but provided type is 'int'"),
        (mutating("Object{a: Object.a{b: nope}}"), "'nope' (in container '')\n | Object{a: Object.a{b: nope}}\n"),
        (mutating('Object{a: {"a": "b", "c": object.kind}}'), "expected type 'string' but found 'dyn'"),
        (mutating("Object{}", operations=["DELETE"]), 'resourceRules.operations: Unsupported value: "DELETE"'),
        (mutating(reinvocationPolicy=""), "at least one item, spec.reinvocationPolicy: Required value]"),
    ],
)
def test_a_malformed_policy_is_refused(api, policy, said):
    with pytest.raises(ApiError) as refused:
        install(api, [policy])
    assert refused.value.code == 422 and said in refused.value.message
