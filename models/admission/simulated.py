"""Admission policies in a simulation, which knows less than a cluster: what it cannot know denies nothing."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial

from kchaos.models.admission.mutations import Mutations
from kchaos.models.admission.policies import enforce
from kchaos.models.admission.policy_expressions import expression_errors
from kchaos.models.admission.policy_matching import MUTATING, VALIDATING, Invocation, Write
from kchaos.models.admission.policy_scope import expressions_of
from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import USER, Request
from kchaos.models.api.resources import by_kind
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.validation import status_error
from kchaos.models.apiserver.store import StoreView
from kchaos.models.openapi.builtin import builtin_kinds, gated_kinds
from kchaos.models.security.request_stages import Security

_SETTLED = ("name", "namespace", "uid", "creationTimestamp")
"""A simulation gives these before admission."""
Tables = Mapping[str, Mapping[str, Obj]]


def _unknown_params(policy: Obj) -> bool:
    """Custom resources are not stored, and the values of Secrets are replaced."""
    wanted = policy["spec"].get("paramKind")
    return bool(wanted) and (by_kind(wanted["apiVersion"], wanted["kind"]) is None or wanted["kind"] == "Secret")


def _asks_who(policy: Obj) -> bool:
    found = expressions_of(policy["spec"]).all()
    return any("userInfo" in one.source or "authorizer" in one.source for _, one in found)


def _is_known(request: Request, invocation: Invocation) -> bool:
    if invocation.problem or _unknown_params(invocation.policy):
        return False
    return request.identity.user != USER.user or not _asks_who(invocation.policy)


def unapplied(store: Tables) -> Iterator[tuple[Obj, str, str]]:
    """Yield each binding that has less effect here than in a cluster, with the reason and what would help."""
    for tables in (MUTATING, VALIDATING):
        for _, binding in sorted(store.get(tables.bindings, {}).items()):
            name = binding["spec"]["policyName"]
            if why := _why_not(store, store.get(tables.policies, {}).get(name), binding["spec"].get("paramRef")):
                yield binding, f"policy {name} {why[0]}", why[1]


def _why_not(store: Tables, policy: Obj | None, ref: Obj | None) -> tuple[str, str] | None:
    if policy is None:
        return "is not applied: it is not among the accepted objects", "add it with --context"
    for path, one in expressions_of(policy["spec"]).all():
        if one.program.unchecked:
            return f"is not checked (spec.{path}): {one.program.unchecked}", ""
    wanted = policy["spec"].get("paramKind")
    if _unknown_params(policy):
        return f"is not applied: its parameters ({wanted['kind']}) are not simulated", "try it with `kchaos up`"
    if wanted and ref and (kind := by_kind(wanted["apiVersion"], wanted["kind"])) is not None:
        names = [one["metadata"]["name"] for one in store.get(kind.plural, {}).values()]
        if ref.get("name") not in names if ref.get("name") else not names:
            return f"is not applied: its {wanted['kind']} is not in these files", "add it with --context"
    if _asks_who(policy):
        return "is applied only to the cluster's own requests: it asks who sends them, and your user is not known", ""
    return None


def _named(store: StoreView, policies: str, request: Request) -> bool:
    """Return whether a policy may be about a request's resource. Most writes are heartbeats, and end here."""
    for policy in store.table(policies).values():
        for rule in get(policy, "spec", "matchConstraints", "resourceRules") or ({"resources": ["*"]},):
            for name in rule.get("resources") or ():
                if name.startswith(("*", request.resource)):
                    return True
    return False


class SimulatedPolicies:
    """The ``Policies`` of a simulation."""

    def __init__(self) -> None:
        self._kinds = {(one.table, one.api_version): one for one in (*builtin_kinds(), *gated_kinds())}

    def _write(
        self, store: StoreView, security: Security, request: Request, new: Obj | None, old: Obj | None
    ) -> Write | None:
        obj = new or old or {}
        kind = self._kinds.get((request.resource, obj.get("apiVersion", "")))
        if kind is None:
            return None
        operation = "CREATE" if old is None else "DELETE" if new is None else "UPDATE"
        request = request.changed(get(obj, "metadata", "name", default=""), request.identity)
        return Write(store, request, kind, new, old, operation, security, partial(_is_known, request))

    def mutate(
        self,
        store: StoreView,
        security: Security,
        request: Request,
        new: Obj,
        old: Obj | None,
        again: Callable[[Obj], Obj],
    ) -> Obj:
        """Return the object after the mutating policies. Raises ApiError."""
        if not _named(store, MUTATING.policies, request):
            return new
        if (write := self._write(store, security, request, new, old)) is None:
            return new
        mutations = Mutations(write)
        changed = mutations.apply(new)
        if not mutations.again:
            return new
        changed = mutations.apply(again(changed))
        settled = {key: new["metadata"][key] for key in _SETTLED if key in new["metadata"]}
        return {**changed, "metadata": {**changed["metadata"], **settled}}

    def validate(
        self, store: StoreView, security: Security, request: Request, new: Obj | None, old: Obj | None
    ) -> None:
        """Raise what the validating policies have against a write, or 422 for a policy that does not compile."""
        is_policy = request.resource in (MUTATING.policies, VALIDATING.policies)
        if not is_policy and not _named(store, VALIDATING.policies, request):
            return
        if (write := self._write(store, security, request, new, old)) is None:
            return
        if new and is_policy and (errors := expression_errors(new)):
            raise ApiError.from_status(status_error(write.kind.resource, write.request.name, errors))
        enforce(write)
