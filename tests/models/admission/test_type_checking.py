"""``status.typeChecking``. The warnings are those of a real kube-controller-manager 1.34."""

import pytest

from kchaos.models.admission.type_checking import type_checking
from kchaos.models.openapi.builtin import builtin_kinds

RULE = {"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["deployments"]}


def checked(expression, **rule):
    spec = {
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "variables": [{"name": "all", "expression": "object.spec.template.spec.containers"}],
        "validations": [{"expression": expression}],
        "matchConstraints": {"resourceRules": [{**RULE, **rule}]},
    }
    return type_checking(spec, builtin_kinds())


def test_a_warning_names_the_kind_and_the_place():
    text = "apps/v1, Kind=Deployment: ERROR: <input>:1:7: undefined field 'specs'\n | object.specs.a\n | ......^\n"
    assert checked("object.specs.a") == {
        "expressionWarnings": [{"fieldRef": "spec.validations[0].expression", "warning": text}]
    }


@pytest.mark.parametrize(
    ("expression", "warned"),
    [
        ("object.spec.replicas <= int(params.data.most)", False),
        ("object.spec.replicas <= params.data.most", True),
        ("object.spec.strategy.rollingUpdate.maxSurge == 1 && oldObject != null", False),
        ("variables.all.all(c, c.image != '')", False),
    ],
)
def test_objects_and_parameters_have_their_types(expression, warned):
    assert bool(checked(expression)) == warned


def test_wildcards_are_not_checked():
    assert checked("object.specs.a", apiVersions=["*"]) == {}
