"""Admission policies and their bindings, for tests."""

GROUP = "admissionregistration.k8s.io"
ENDLESS = "[0,1,2,3,4,5,6,7,8,9].all(x, " * 9 + "true" + ")" * 9


def _policy(version, kind, name, on, operations, spec):
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": list(operations), "resources": [on]}
    spec = {"matchConstraints": {"resourceRules": [rule]}, **spec}
    return {"apiVersion": f"{GROUP}/{version}", "kind": kind, "metadata": {"name": name}, "spec": spec}


def validating(*expressions, name="p", on="configmaps", operations=("CREATE",), **spec):
    spec = {"validations": [{"expression": one} for one in expressions], **spec}
    return _policy("v1", "ValidatingAdmissionPolicy", name, on, operations, spec)


def mutating(*expressions, name="p", on="pods", operations=("CREATE",), **spec):
    """Expressions that name JSONPatch are JSON patches, and the others apply configurations."""
    mutations = [
        {"patchType": "JSONPatch", "jsonPatch": {"expression": one}}
        if "JSONPatch" in one
        else {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": one}}
        for one in expressions
    ]
    spec = {"mutations": mutations, "reinvocationPolicy": "Never", **spec}
    return _policy("v1beta1", "MutatingAdmissionPolicy", name, on, operations, spec)


def bound(policy, **spec):
    """Return a policy and a binding of the same name."""
    actions = {"validationActions": ["Deny"]} if "validations" in policy["spec"] else {}
    spec = {"policyName": policy["metadata"]["name"], **actions, **spec}
    return [policy, {**policy, "kind": policy["kind"] + "Binding", "spec": spec}]


def install(api, objects, **options):
    for one in objects:
        api(
            "create",
            one["kind"].lower().replace("policy", "policie", "Binding" not in one["kind"]) + "s",
            one,
            **options,
        )
