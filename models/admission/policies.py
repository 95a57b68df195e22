"""Enforces ValidatingAdmissionPolicies, and evaluates the matchConditions of webhooks.

Sources: k8s.io/apiserver/pkg/admission/plugin/policy/{validating/{dispatcher,validator},matching/matching}.go,
plugin/policy/generic/policy_dispatcher.go, plugin/webhook/matchconditions/matcher.go.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from kchaos.models.admission.policy_scope import Expression, Expressions, Variables, request_scope
from kchaos.models.api.errors import CODES, ApiError, forbidden
from kchaos.models.api.request import Request
from kchaos.models.api.selectors import compile_selector
from kchaos.models.api.tree import Obj, get
from kchaos.models.apiserver.store import StoreView
from kchaos.models.cel.evaluate import Scope
from kchaos.models.cel.programs import as_message
from kchaos.models.cel.values import CALL_LIMIT, OUT_OF_BUDGET, REQUEST_LIMIT, CelError, Meter, TooCostly
from kchaos.models.crd.kinds import kinds_of
from kchaos.models.crd.strategy import CustomStrategy
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.openapi.kind import Kind
from kchaos.models.security.attributes import VIRTUAL
from kchaos.models.security.request_stages import Security
from kchaos.models.security.webhooks import matches_rules
from kchaos.models.strategies.base import Strategy
from kchaos.models.strategies.builtin import builtin_strategy

POLICIES, BINDINGS = "validatingadmissionpolicies", "validatingadmissionpolicybindings"
_CODES = {**CODES, "RequestEntityTooLarge": 413}


class _Failed(Exception):
    """A policy could not be evaluated. Its failurePolicy says what follows."""


class _Violation(NamedTuple):
    message: str
    reason: str = "Invalid"
    always_denies: bool = False
    """Whether it is denied whatever the binding's actions are."""


class _Evaluation:
    """Evaluates expressions over one scope, within one budget."""

    def __init__(self, scope: Scope, request: Request) -> None:
        self.scope = scope
        self._request = request
        self._budget = REQUEST_LIMIT

    def value(self, expression: Expression) -> Any:
        """Return an expression's value. Raises _Failed."""
        if self._budget < 0:
            raise _Failed(OUT_OF_BUDGET)
        meter = Meter()
        try:
            return expression.program.run(self.scope, meter)
        except (CelError, TooCostly) as error:
            raise _Failed(f"expression '{expression.source}' resulted in error: {error}") from error
        finally:
            self._budget -= CALL_LIMIT - meter.left

    def message(self, expression: Expression) -> str:
        """Return the value of a messageExpression, or an empty string."""
        meter = Meter()
        text = as_message(expression.program, self.scope, meter)
        self._budget -= CALL_LIMIT - meter.left
        return text

    def possible(self, expressions: list[Expression], owner: str) -> bool:
        """Return whether we can evaluate these expressions, and warn if not."""
        for one in expressions:
            if one.program.unchecked:
                source = " ".join(one.source.split())
                _warn(self._request, f'the expression "{source}" of {owner} was not checked: {one.program.unchecked}')
                return False
        return True

    def all_hold(self, conditions: list[Expression]) -> bool:
        """Return whether match conditions hold. A false one counts more than one that fails. Raises _Failed."""
        failures = []
        for one in conditions:
            try:
                if self.value(one) is False:
                    return False
            except _Failed as error:
                failures.append(str(error))
        if failures:
            raise _Failed(failures[0] if len(failures) == 1 else f"[{', '.join(failures)}]")
        return True


def _warn(request: Request, text: str) -> None:
    known = request.options.get("warnings")
    if known is not None and text not in known:
        known.append(text)


def _strategy(kind: Kind) -> Strategy:
    return builtin_strategy(kind) if kind.definition is None else CustomStrategy(kind)


@dataclass(slots=True)
class _Attempt:
    """A write that is being admitted."""

    store: StoreView
    request: Request
    kind: Kind
    new: Obj | None
    old: Obj | None
    operation: str
    security: Security

    def matched(self, criteria: Obj) -> Kind | None:
        """Return the version of the kind in which a policy's or a binding's criteria select the write."""
        if not self._in_namespace(criteria.get("namespaceSelector")):
            return None
        selector = criteria.get("objectSelector")
        objects = [get(one, "metadata", "labels", default={}) for one in (self.new, self.old) if one is not None]
        if selector and not any(map(compile_selector(selector), objects)):
            return None
        equivalent = criteria.get("matchPolicy") == "Equivalent"
        if self._named(criteria.get("excludeResourceRules") or [], equivalent):
            return None
        return self._named(criteria["resourceRules"], equivalent) if criteria.get("resourceRules") else self.kind

    def _in_namespace(self, selector: Obj | None) -> bool:
        if not selector:
            return True
        if self.kind.table == "namespaces":
            namespace = self.old if self.request.subresource or self.new is None else self.new
        elif (namespace := self.namespace()) is None:
            return True
        return compile_selector(selector)(get(namespace, "metadata", "labels", default={}))

    def namespace(self) -> Obj | None:
        """Return the namespace that the object is in."""
        return self.store.get("namespaces", self.request.namespace) if self.kind.resource.namespaced else None

    def _named(self, rules: list[Obj], equivalent: bool) -> Kind | None:
        name = self.request.name
        fitting = {"rules": [one for one in rules if name in (one.get("resourceNames") or (name,))]}
        for kind in self._versions(equivalent) if fitting["rules"] else ():
            if matches_rules(fitting, kind.resource, self.request, self.operation):
                return kind
        return None

    def _versions(self, equivalent: bool) -> Iterator[Kind]:
        yield self.kind
        if equivalent:
            others = builtin_kinds() if self.kind.definition is None else kinds_of(self.kind.definition)
            yield from (one for one in others if one.table == self.kind.table)

    def scope(self, matched: Kind) -> Scope:
        """Return the variables that describe the write in one version of its kind."""
        objects = {"object": self.new, "oldObject": self.old}
        for name, one in objects.items():
            if one is not None and matched is not self.kind and one.get("kind") == self.kind.resource.kind:
                objects[name] = _strategy(matched).from_stored(_strategy(self.kind).to_stored(one))
        described = request_scope(self.request, self.kind, matched, self.operation, self.security)
        return {**objects, **described, "namespaceObject": self.namespace()}

    def refusal(self, message: str, reason: str) -> ApiError:
        """Return the error for a denied write."""
        resource, name = self.kind.resource, self.request.name
        error = forbidden(resource.group, resource.plural, name or "Unknown", message, [{"message": message}])
        return ApiError(reason, error.message, error.details, _CODES.get(reason))


def check_policies(
    store: StoreView, request: Request, kind: Kind, new: Obj | None, old: Obj | None, operation: str, security: Security
) -> None:
    """Add the warnings of the policies that apply to a write. Raises ApiError for the first that denies it."""
    if kind.table in (POLICIES, BINDINGS) or kind.table in VIRTUAL:
        return
    if request.verb == "deletecollection":
        request = replace(request, name="")
    attempt = _Attempt(store, request, kind, new, old, operation, security)
    denials: list[_Violation] = []
    for binding in store.table(BINDINGS).values():
        policy = store.get(POLICIES, binding["spec"]["policyName"])
        if policy is not None and (matched := attempt.matched(policy["spec"]["matchConstraints"])) is not None:
            denials += _denials(attempt, policy, binding, matched)
    if denials:
        raise attempt.refusal(denials[0].message, denials[0].reason)


def _denials(attempt: _Attempt, policy: Obj, binding: Obj, matched: Kind) -> Iterator[_Violation]:
    """Yield what one binding denies, and add its warnings."""
    spec, actions = policy["spec"], binding["spec"]["validationActions"]
    name = f"ValidatingAdmissionPolicy '{policy['metadata']['name']}'"
    title, part = name, "policy"
    try:
        param_kind = _param_kind(attempt.store, spec["paramKind"]) if "paramKind" in spec else None
        if attempt.matched(binding["spec"].get("matchResources") or {}) is None:
            return
        title, part = f"{name} with binding '{binding['metadata']['name']}'", "binding"
        params = _params(attempt, param_kind, binding["spec"].get("paramRef"))
    except _Failed as error:
        if spec.get("failurePolicy") != "Ignore":
            yield _Violation(f"{title} denied request: failed to configure {part}: {error}")
        return
    expressions, scope = Expressions(spec), attempt.scope(matched)
    for one in params:
        given = {**scope, "params": one}
        evaluation = _Evaluation({**given, "variables": Variables(expressions, given)}, attempt.request)
        for violation in _violations(evaluation, spec, expressions, name):
            if "Deny" in actions or violation.always_denies:
                yield _Violation(f"{title} denied request: {violation.message}", violation.reason)
            elif "Warn" in actions:
                _warn(attempt.request, f"Validation failed for {title}: {violation.message}")


def _violations(evaluation: _Evaluation, spec: Obj, expressions: Expressions, name: str) -> Iterator[_Violation]:
    strict = spec.get("failurePolicy") != "Ignore"
    if not evaluation.possible([*expressions.conditions, *(one for _, one in expressions.variables)], name):
        return
    try:
        if not evaluation.all_hold(expressions.conditions):
            return
    except _Failed as error:
        if strict:
            yield _Violation(str(error))
        return
    for index, one in enumerate(expressions.validations):
        try:
            if evaluation.possible([one], name) and evaluation.value(one) is not True:
                stated = spec["validations"][index]
                text = evaluation.message(expressions.messages[index]) or stated.get("message", "").strip()
                yield _Violation(text or f"failed expression: {one.source.strip()}", stated.get("reason", "Invalid"))
        except _Failed as error:
            if strict:
                yield _Violation(str(error))
    for one in expressions.annotations if strict else ():
        try:
            if evaluation.possible([one], name):
                evaluation.value(one)
        except _Failed as error:
            yield _Violation(str(error), always_denies=True)


def _param_kind(store: StoreView, wanted: Obj) -> Kind:
    api_version, name = wanted["apiVersion"], wanted["kind"]
    definitions = store.table("customresourcedefinitions").values()
    custom = (kind for crd in definitions if crd["spec"]["names"]["kind"] == name for kind in kinds_of(crd))
    for kind in (*builtin_kinds(), *custom):
        if kind.resource.kind == name and kind.api_version == api_version:
            return kind
    shown = api_version if "/" in api_version else f"/{api_version}"
    raise _Failed(f"failed to find resource referenced by paramKind: '{shown}, Kind={name}'")


def _params(attempt: _Attempt, kind: Kind | None, ref: Obj | None) -> list[Obj | None]:
    if kind is None or ref is None:
        return [None]
    namespace = ref.get("namespace", "")
    if kind.resource.namespaced:
        namespace = namespace or attempt.request.namespace
        if not namespace:
            raise _Failed("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources")
    elif namespace:
        raise _Failed("paramRef.namespace must not be provided for a cluster-scoped `paramKind`")
    table = attempt.store.table(kind.table)
    if ref.get("name"):
        key = f"{namespace}/{ref['name']}" if namespace else ref["name"]
        found = [table[key]] if key in table else []
    else:
        selects = compile_selector(ref.get("selector"))
        within = (one for one in table.values() if one["metadata"].get("namespace", "") == namespace)
        found = [one for one in within if selects(one["metadata"].get("labels") or {})]
    if not found and ref.get("parameterNotFoundAction") == "Deny":
        raise _Failed("no params found for policy binding with `Deny` parameterNotFoundAction")
    return list(map(_strategy(kind).from_stored, found))


def match_conditions_hold(
    conditions: list[Obj],
    store: StoreView,
    request: Request,
    kind: Kind,
    new: Obj | None,
    old: Obj | None,
    operation: str,
    security: Security,
) -> bool:
    """Return whether a webhook is to be called; it is if its conditions cannot be checked. Raises 403 if one fails."""
    attempt = _Attempt(store, request, kind, new, old, operation, security)
    evaluation = _Evaluation({**attempt.scope(kind), "namespaceObject": None}, request)
    compiled = Expressions({"matchConditions": conditions}).conditions
    try:
        return not evaluation.possible(compiled, "a webhook") or evaluation.all_hold(compiled)
    except _Failed as error:
        raise forbidden(kind.resource.group, kind.resource.plural, request.name, str(error)) from error
