"""Switches admission policies on for inputs that bind one.

The inputs say so themselves. Those that were stored before policies had an effect do not, and replay as they ran.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from kchaos.models.api.tree import Obj
from kchaos.models.cluster import Cluster

BINDING_KINDS = ("ValidatingAdmissionPolicyBinding", "MutatingAdmissionPolicyBinding")
_KEY = "admission_policies"


def policy_inputs(objects: Iterable[Obj]) -> dict[str, bool]:
    """Return what the inputs with these objects have to say about policies."""
    return {_KEY: True} if any(one["kind"] in BINDING_KINDS for one in objects) else {}


def bindings_last(context: Sequence[Obj], inputs: Mapping[str, Any]) -> Sequence[Obj]:
    """Return what exists already in an order in which no policy refuses it."""
    return sorted(context, key=lambda one: one["kind"] in BINDING_KINDS) if inputs.get(_KEY) else context


def start_policies(cluster: Cluster, inputs: Mapping[str, Any]) -> None:
    """Make the API servers evaluate policies, if the inputs say so and they do not yet."""
    if inputs.get(_KEY) and not cluster.control.security.policies:
        from kchaos.models.admission.simulated import SimulatedPolicies  # CEL is slow to import

        cluster.control.security.policies.append(SimulatedPolicies())
