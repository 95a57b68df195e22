"""CEL that does not end, and what policies leave in the audit log."""

import json

import pytest

from kchaos.models.admission import policy_evaluation
from kchaos.models.admission.policy_evaluation import OUT_OF_TIME
from kchaos.models.admission.policy_scope import expressions_of
from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import Identity
from kchaos.models.cel.values import CALL_LIMIT, OUT_OF_BUDGET, Meter
from tests.models.admission.policy_objects import ENDLESS, bound, install, mutating, validating
from tests.models.rest.api import Api

CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap"}


@pytest.fixture
def api():
    served = Api()
    yield served
    assert served.failures == []


@pytest.fixture
def meters(monkeypatch):
    """Give each request a hundredth of its steps, and return their meters."""
    made = []

    def small(steps=60_000):
        made.append(Meter(steps))
        made[-1].reserve = 50_000
        return made[-1]

    monkeypatch.setattr(policy_evaluation, "Meter", small)
    return made


def refusal(api):
    with pytest.raises(ApiError) as refused:
        api.create("configmaps", "c")
    return refused.value.message


@pytest.mark.parametrize(
    ("source", "cost"),
    [
        ("object.all(x, true)", 302),
        ("object.all(x, x.matches('^[a-z]+$'))", 602),
        ("object.map(x, x).size() > 0", 1304),
        ("sets.contains(object, object)", 10_003),
    ],
)
def test_the_cost_is_that_of_cel_go(source, cost):
    meter = Meter()
    expressions_of(validating(source)["spec"]).validations[0].program.run({"object": ["a"] * 100}, meter)
    assert CALL_LIMIT - meter.left == cost


def test_an_endless_expression_meets_the_real_limit(api):
    install(api, bound(validating(ENDLESS)))
    assert refusal(api).endswith("resulted in error: operation cancelled: actual cost limit exceeded")
    assert api.warnings == []


def test_endless_policies_that_are_ignored_leave_room_for_a_cheap_one(api, meters):
    for name in "abc":
        install(api, bound(validating(ENDLESS, name=name, failurePolicy="Ignore")))
    install(api, bound(validating("object.metadata.name == 'fine'", name="z")))
    assert refusal(api).endswith("failed expression: object.metadata.name == 'fine'")
    api.create("configmaps", "fine")
    assert api.warnings == [OUT_OF_TIME]


def test_all_policies_of_a_request_share_one_meter_and_fail_closed(api, meters):
    endless = f"{ENDLESS} ? Object{{}} : Object{{}}"
    install(api, bound(mutating(*[endless] * 20, on="configmaps", failurePolicy="Ignore")))
    install(api, bound(validating("true")))
    meters.clear()
    assert refusal(api).endswith(OUT_OF_BUDGET)
    assert len(meters) == 1


def test_a_small_mutation_cannot_make_a_huge_object(api, meters):
    huge = "Object{data: [1]" + ".map(x, dyn([x, x, x, x, x, x, x, x]))" * 12 + "}"
    install(api, bound(mutating(huge, on="configmaps")))
    assert refusal(api).endswith(OUT_OF_BUDGET)


@pytest.mark.parametrize(
    ("source", "said"),
    [("[1]" + ".map(x, {x: x})" * 28 + " == []", "so many maps"), (f"'{'a' * 130_000}' == ''", "100,000 characters")],
    ids=["types", "length"],
)
def test_what_would_take_long_to_compile_is_refused(api, source, said):
    with pytest.raises(ApiError, match=said):
        install(api, [validating(source)])


class Trail:
    def __init__(self):
        self.annotations = {}

    def annotate(self, key, value, _level):
        self.annotations.setdefault(key, value)

    def __getattr__(self, _name):
        return lambda *_, **__: None


def test_audit_annotations(api):
    notes = [{"key": "who", "valueExpression": "' ' + request.name"}, {"key": "none", "valueExpression": "null"}]
    install(api, bound(validating("true", "false", auditAnnotations=notes), validationActions=["Audit"]))
    trail = Trail()
    api("create", "configmaps", {"metadata": {"name": "c"}}, trail=trail)
    failure = {"message": "failed expression: false", "policy": "p", "binding": "p", "expressionIndex": 1}
    assert trail.annotations == {
        "p/who": "c",
        "validation.policy.admission.k8s.io/validation_failure": json.dumps(
            [{**failure, "validationActions": ["Audit"]}], separators=(",", ":")
        ),
    }


def test_pod_security_leaves_its_levels_in_the_audit_log(api):
    api.create("namespaces", "n", {"labels": {"pod-security.kubernetes.io/audit": "baseline"}})
    api("create", "serviceaccounts", {"metadata": {"name": "default"}}, namespace="n")
    trail, spec = Trail(), {"hostPID": True, "containers": [{"name": "a", "image": "a"}]}
    api("create", "pods", {"metadata": {"name": "a"}, "spec": spec}, namespace="n", trail=trail)
    assert trail.annotations == {
        "pod-security.kubernetes.io/enforce-policy": "privileged:latest",
        "pod-security.kubernetes.io/audit-violations": 'would violate PodSecurity "baseline:latest": '
        "host namespaces (hostPID=true)",
    }


def test_an_author_must_be_allowed_to_read_the_parameters(api):
    def allow(name, group, resource, verb):
        api.create("clusterroles", name, rules=[{"apiGroups": [group], "resources": [resource], "verbs": [verb]}])
        role = {"kind": "ClusterRole", "name": name}
        api.create("clusterrolebindings", name, roleRef=role, subjects=[{"kind": "User", "name": "ann"}])

    ann = Identity("ann", ("system:authenticated",))
    policy, binding = bound(
        validating("true", paramKind=CONFIG_MAP), paramRef={"selector": {}, "parameterNotFoundAction": "Deny"}
    )
    allow("write", "admissionregistration.k8s.io", "*", "create")
    with pytest.raises(ApiError, match=r'spec.paramKind: Forbidden: user &{ann .* must have "get" permission on all'):
        install(api, [policy], identity=ann)
    allow("get", "", "configmaps", "get")
    install(api, [policy], identity=ann)
    with pytest.raises(ApiError, match='does not have "list" permission on the object referenced by paramRef'):
        install(api, [binding], identity=ann)
    allow("list", "", "configmaps", "list")
    install(api, [binding], identity=ann)
