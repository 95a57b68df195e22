"""The order of the admission plugins (pkg/kubeapiserver/options/plugins.go), seen from the refusal that comes first."""

import pytest

from kchaos.models.api.errors import ApiError
from tests.models.admission.policy_objects import bound, install, mutating, validating
from tests.models.rest.api import Api

BOX = {"name": "app", "image": "app:1", "resources": {"limits": {"cpu": "2"}}}
MISTAKES = (
    ("serviceAccountName", "nobody", "error looking up service account"),
    ("priorityClassName", "none", "no PriorityClass"),
    ("runtimeClassName", "none", 'RuntimeClass "none" not found'),
    ("subdomain", "mutated", "policy 'm' with binding 'm'"),
    ("restartPolicy", "Sometimes", "spec.restartPolicy: Unsupported value"),
    ("initContainers", [{**BOX, "name": "big", "resources": {"limits": {"cpu": "9"}}}], "maximum cpu usage"),
    ("hostPID", True, "violates PodSecurity"),
    ("overhead", {"cpu": "1"}, "Overhead set without"),
    ("hostname", "validated", "ValidatingAdmissionPolicy 'v'"),
    ("containers", [BOX], "exceeded quota"),
)


def test_each_mistake_of_a_pod_hides_the_later_ones():
    api = Api()

    def create(table, name, **members):
        return api("create", table, {"metadata": {"name": name}, **members}, namespace="n")

    api.create("namespaces", "n", {"labels": {"pod-security.kubernetes.io/enforce": "baseline"}})
    create("serviceaccounts", "default")
    create("limitranges", "l", spec={"limits": [{"type": "Container", "max": {"cpu": "4"}}]})
    quota = create("resourcequotas", "q", spec={"hard": {"cpu": "1"}})
    api(
        "update", "resourcequotas/q/status", {**quota, "status": {**quota["spec"], "used": {"cpu": "0"}}}, namespace="n"
    )
    install(api, bound(mutating("has(object.spec.subdomain) ? Object{a: 1} : Object{}", name="m")))
    install(api, bound(validating("!has(object.spec.hostname)", name="v", on="pods")))
    for at, (_, _, said) in enumerate(MISTAKES):
        with pytest.raises(ApiError, match=said):
            create("pods", "web", spec={key: value for key, value, _ in MISTAKES[at:]})
