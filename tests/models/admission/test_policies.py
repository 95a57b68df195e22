"""ValidatingAdmissionPolicies. The messages are those of a real kube-apiserver 1.34."""

import pytest

from kchaos.models.api.errors import ApiError
from tests.models.rest.api import Api

RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["configmaps"]}
TITLE = "ValidatingAdmissionPolicy 'p' with binding 'b'"
CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap"}
BROKEN = "object.zz == 1"
FAILED = f"expression '{BROKEN}' resulted in error: no such key: zz"


@pytest.fixture
def api():
    served = Api()
    served.create("configmaps", "limits", {"labels": {"role": "limits"}}, data={"most": "1"})
    yield served
    assert served.failures == []


def policy(*validations, match=None, **spec):
    listed = [{"expression": one} if isinstance(one, str) else one for one in validations]
    constraints = {"resourceRules": [RULE], **(match or {})}
    return {"metadata": {"name": "p"}, "spec": {"matchConstraints": constraints, "validations": listed, **spec}}


def enforce(api, obj, **binding):
    api("create", "validatingadmissionpolicies", obj)
    api.create(
        "validatingadmissionpolicybindings", "b", spec={"policyName": "p", "validationActions": ["Deny"], **binding}
    )


def denial(api):
    try:
        api.create("configmaps", "c", {"labels": {"a": "b"}}, data={"x": "1", "y": "2"})
    except ApiError as error:
        return error.message.removeprefix(f'configmaps "c" is forbidden: {TITLE} denied request: ')
    return None


@pytest.mark.parametrize(
    ("obj", "message"),
    [
        (policy("true", "false"), "failed expression: false"),
        (policy({"expression": "false", "message": "m", "messageExpression": "''"}), "m"),
        (policy({"expression": "false", "messageExpression": "request.operation + request.name"}), "CREATEc"),
        (policy("oldObject == null && namespaceObject.metadata.name == 'default'"), None),
        (policy(BROKEN), FAILED),
        (policy(BROKEN, failurePolicy="Ignore"), None),
        (
            policy("variables.n < 2", variables=[{"name": "n", "expression": "size(object.data)"}]),
            "failed expression: variables.n < 2",
        ),
        (policy("true", variables=[{"name": "unused", "expression": BROKEN}]), None),
        (policy("false", matchConditions=[{"name": "a", "expression": BROKEN}]), FAILED),
        (
            policy(
                "false", matchConditions=[{"name": "a", "expression": BROKEN}, {"name": "b", "expression": "false"}]
            ),
            None,
        ),
        (policy("false", match={"objectSelector": {"matchLabels": {"a": "c"}}}), None),
        (policy("false", match={"namespaceSelector": {"matchLabels": {"a": "b"}}}), None),
        (policy("false", match={"excludeResourceRules": [{**RULE, "resourceNames": ["c"]}]}), None),
        (policy("authorizer.requestResource.check('delete').allowed()"), None),
        (policy("!authorizer.serviceAccount('a', 'b').group('').resource('pods').check('get').allowed()"), None),
    ],
)
def test_a_policy_decides(api, obj, message):
    enforce(api, obj)
    assert denial(api) == message


@pytest.mark.parametrize(
    ("ref", "message"),
    [
        ({"name": "limits", "parameterNotFoundAction": "Deny"}, "too many"),
        ({"selector": {"matchLabels": {"role": "limits"}}, "parameterNotFoundAction": "Deny"}, "too many"),
        ({"name": "none", "parameterNotFoundAction": "Allow"}, None),
        (
            {"name": "none", "parameterNotFoundAction": "Deny"},
            "failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction",
        ),
    ],
)
def test_a_binding_finds_the_parameters(api, ref, message):
    limited = {"expression": "size(object.data) <= int(params.data.most)", "message": "too many"}
    enforce(api, policy(limited, paramKind=CONFIG_MAP), paramRef=ref)
    assert denial(api) == message


def test_warn_and_audit_let_the_write_pass(api):
    enforce(api, policy("false"), validationActions=["Warn", "Audit"])
    assert denial(api) is None
    assert api.warnings == [f"Validation failed for {TITLE}: failed expression: false"]


def test_a_deletion_is_denied_with_the_stated_reason(api):
    enforce(api, policy({"expression": "object != null || !has(oldObject.data)", "reason": "Forbidden"}))
    assert api.refusal("delete", "configmaps/limits").code == 403


@pytest.mark.parametrize(
    ("source", "problem"),
    [
        ("object.spec.paused", "must evaluate to bool but got dyn"),
        ("params.a == 1", "undeclared reference to 'params'"),
        ("request.zz == 1", "undefined field 'zz'"),
    ],
)
def test_a_policy_must_compile(api, source, problem):
    [cause] = api.refusal("create", "validatingadmissionpolicies", policy(source)).details["causes"]
    assert cause["field"] == "spec.validations[0].expression"
    assert problem in cause["message"]


def test_the_conditions_of_a_webhook_must_compile(api):
    hook = {
        "name": "a.b.c",
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        "clientConfig": {"service": {"namespace": "a", "name": "b"}},
        "matchConditions": [{"name": "a", "expression": "1"}],
    }
    refused = api.refusal("create", "validatingwebhookconfigurations", {"metadata": {"name": "h"}, "webhooks": [hook]})
    assert refused.message.endswith(
        'matchConditions[0].expression: Invalid value: "1": must evaluate to bool but got int'
    )
