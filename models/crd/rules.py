"""A schema's CEL rules (x-kubernetes-validations): compiling them, and checking an object against them.

Source: k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/{compilation,validation}.go.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from kchaos.models.api.tree import Obj
from kchaos.models.api.validation.field import Errors, FieldError, duplicate, forbidden, invalid, required
from kchaos.models.cel.programs import Program, as_message, compiled, words_of
from kchaos.models.cel.schemas import DYN, Shape, shape_of, typed
from kchaos.models.cel.values import CALL_LIMIT, NO_OVERLOAD, NONE, REQUEST_LIMIT, CelError, Meter, Optional, TooCostly
from kchaos.models.crd.structure import (
    NOTHING,
    RULES,
    child,
    field_path,
    member_path,
    old_items,
    old_member,
    unchanged,
)
from kchaos.models.crd.values import NO_PATH

_OUT_OF_BUDGET = "validation failed due to running out of cost budget, no further validation rules will be run"


class Rule(NamedTuple):
    """An entry of x-kubernetes-validations, compiled."""

    spec: Obj
    test: Program
    message: Program | None

    @property
    def transition(self) -> bool:
        """Return whether it compares with the old value."""
        return "oldSelf" in self.test.reads

    @property
    def title(self) -> str:
        """Return what errors call it."""
        return str(self.spec.get("message") or self.spec["rule"]).strip()


def compile_rule(spec: Obj, schema: Obj) -> Rule:
    """Compile a rule and its messageExpression for the values of a schema."""

    def program(source: str) -> Program:
        shape = shape_of(schema, words_of(source)) or DYN
        old = Shape("optional_type", (shape,)) if spec.get("optionalOldSelf") else shape
        return compiled(source, (("self", shape), ("oldSelf", old)))

    return Rule(
        spec, program(spec["rule"]), program(spec["messageExpression"]) if "messageExpression" in spec else None
    )


class Rules:
    """The parts of a schema that have rules. Each rule is compiled when a value first needs it."""

    def __init__(self, schema: Obj) -> None:
        self.schema = schema
        inner = {name: Rules(one) for name, one in schema.get("properties", {}).items()}
        self.properties = {name: one for name, one in inner.items() if one}
        elements = schema.get("items") or schema.get("additionalProperties")
        self.elements = Rules(elements) if isinstance(elements, dict) else None
        self._any = bool(RULES in schema or self.properties or self.elements)
        self._own: list[Rule] | None = None

    def __bool__(self) -> bool:
        return self._any

    def own(self) -> list[Rule]:
        """Return the rules of this part itself."""
        if self._own is None:
            self._own = [compile_rule(one, self.schema) for one in self.schema.get(RULES, ())]
        return self._own


@dataclass(slots=True)
class Verdict:
    """What the rules say about one object."""

    ratchet: bool
    """Whether a part that has not changed may go on breaking a rule."""
    errors: Errors = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    budget: int = REQUEST_LIMIT

    def check(self, rules: Rules, value: Any, old: Any, path: str, kept: bool = False) -> None:
        """Check a value and its parts. ``kept``: it is part of a list that has not changed."""
        if value is None or self.budget < 0:
            return
        for rule in rules.own():
            self._rule(rule, rules.schema, value, old, path, kept)
        if isinstance(value, dict):
            for name, one in value.items():
                if inner := rules.properties.get(name, rules.elements):
                    self.check(inner, one, old_member(old, name), member_path(rules.schema, path, name), kept)
        elif isinstance(value, list) and rules.elements:
            find = old_items(old, rules.schema)
            kept = kept or (self.ratchet and unchanged(value, old, rules.schema))
            for index, one in enumerate(value):
                self.check(rules.elements, one, find(one), f"{path}[{index}]", kept)

    def _rule(self, rule: Rule, schema: Obj, value: Any, old: Any, path: str, kept: bool) -> None:
        has_old, optional = old is not NOTHING and old is not None, rule.spec.get("optionalOldSelf")
        if self.budget < 0 or (rule.transition and not has_old and not optional):
            return
        if rule.test.function is None:
            why = rule.test.unchecked or rule.test.error.partition("\n")[0]
            self.warnings.append(f'the rule "{" ".join(rule.spec["rule"].split())}" was not checked: {why}')
            return
        scope = {"self": _typed(value, schema)}
        if has_old or optional:
            before = _typed(old, schema) if has_old else None
            scope["oldSelf"] = before if not optional else Optional(before) if has_old else NONE
        meter, problem, holds = Meter(), "", True
        try:
            holds = rule.test.run(scope, meter) is True
        except TooCostly as error:
            problem = f"'{error}': no further validation rules will be run due to call cost exceeds limit for rule"
            self.budget = -1
        except CelError as error:
            mismatch = f"'{error}': call arguments did not match a supported operator, function or macro signature for"
            problem = f"{mismatch} rule" if str(error).startswith(NO_OVERLOAD) else f"{error} evaluating rule"
        if not holds:
            failure = _failure(rule, schema, path, as_message(rule.message, scope, meter))
            if not rule.transition and self.ratchet and (kept or unchanged(value, old, schema)):
                self.warnings.append(failure.message())
            else:
                self.errors.append(failure)
        self.budget -= CALL_LIMIT - meter.left
        if problem or self.budget < 0:
            detail = f"{problem}: {rule.title}" if problem else _OUT_OF_BUDGET
            self.errors.append(invalid(path or NO_PATH, schema.get("type", ""), detail))


def _typed(value: Any, schema: Obj) -> Any:
    try:
        return typed(value, schema)
    except CelError as error:  # it matters only if the rule reads the value
        return error


def _failure(rule: Rule, schema: Obj, path: str, message: str) -> FieldError:
    if "fieldPath" in rule.spec:
        with suppress(ValueError):  # defaults are checked before the path is
            path = child(path, field_path(rule.spec["fieldPath"], schema)[0])
    path, kind, reason = path or NO_PATH, schema.get("type", ""), rule.spec.get("reason")
    message = message or (rule.title if rule.spec.get("message") else f"failed rule: {rule.title}")
    if reason == "FieldValueDuplicate":
        return duplicate(path, kind)
    if reason in ("FieldValueForbidden", "FieldValueRequired"):
        return (forbidden if reason == "FieldValueForbidden" else required)(path, message)
    return invalid(path, kind, message)
