"""The expressions of an admission policy or a webhook, and the variables that they see.

Source: k8s.io/apiserver/pkg/admission/plugin/cel/{compile,composition,activation,condition}.go.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import lru_cache
from typing import Any, NamedTuple

import msgspec

from kchaos.models.api.gotext import quote
from kchaos.models.api.request import Request
from kchaos.models.api.tree import Obj, get
from kchaos.models.cel.authorizer import Authorizer
from kchaos.models.cel.evaluate import Scope
from kchaos.models.cel.initialisers import OBJECT, PATCH
from kchaos.models.cel.programs import Declared, Program, compiled, words_of
from kchaos.models.cel.schemas import DYN, Shape, parse_shape
from kchaos.models.cel.values import CALL_LIMIT, CelError, Meter, Record, TooCostly
from kchaos.models.openapi.kind import Kind
from kchaos.models.security.attributes import Attributes
from kchaos.models.security.request_stages import Security


def _object(**fields: str | Shape) -> Shape:
    parts = (parse_shape(one) if isinstance(one, str) else one for one in fields.values())
    return Shape("object", tuple(parts), tuple(fields))


_KIND = _object(group="string", version="string", kind="string")
_RESOURCE = _object(group="string", version="string", resource="string")
_REQUEST = _object(
    **dict.fromkeys(("subResource", "requestSubResource", "name", "namespace", "operation"), "string"),
    kind=_KIND,
    resource=_RESOURCE,
    requestKind=_KIND,
    requestResource=_RESOURCE,
    userInfo=_object(username="string", uid="string", groups="list<string>", extra="map<string,list<string>>"),
    dryRun="bool",
    options="dyn",
)
_COMMON = (("object", DYN), ("oldObject", DYN), ("namespaceObject", DYN), ("request", _REQUEST))
_AUTHORIZER = tuple((name, Shape(Authorizer.cel_name)) for name in ("authorizer", "authorizer.requestResource"))

_MUTATIONS = {"ApplyConfiguration": ("applyConfiguration", OBJECT), "JSONPatch": ("jsonPatch", f"list({PATCH})")}
"""For each patchType, where its expression is and what that must give."""


class Expression(NamedTuple):
    """An expression, and the names of the types that it may give; none for any."""

    source: str
    program: Program
    wanted: tuple[str, ...]

    @property
    def problem(self) -> str:
        """Return why it is invalid, or an empty string. A field of an object has no known type, and so a wrong one."""
        program, gives = self.program, _shown(self.program.result)
        if program.error:
            return program.error
        if program.unchecked or not self.wanted or gives in self.wanted:
            return ""
        if "dyn" in gives and program.vague:
            return ""  # Kubernetes' compiler may know more about the type than ours
        wanted = self.wanted[0] if len(self.wanted) == 1 else f"one of [{' '.join(self.wanted)}]"
        return f"must evaluate to {wanted} but got {gives}"


def _shown(shape: Shape) -> str:
    return f"{shape.name}({', '.join(map(_shown, shape.parts))})" if shape.parts else shape.name


class Expressions:
    """The compiled expressions of a policy's spec or of a webhook. ``types`` replace those of ``object`` and others."""

    def __init__(self, spec: Obj, types: Callable[[str], dict[str, Shape]] | None = None) -> None:
        self._common = (*_COMMON, ("params", DYN)) if "paramKind" in spec else _COMMON
        self._given = types
        self._types: dict[str, Shape] | None = None
        self._vague = {"namespaceObject"}
        """The variables whose types we know less exactly than Kubernetes does."""

        def each(member: str, key: str, declared: Declared, *wanted: str) -> list[Expression]:
            return [self._compiled(one.get(key, ""), declared, wanted) for one in spec.get(member) or ()]

        self.conditions = each("matchConditions", "expression", _AUTHORIZER, "bool")
        self.variables: list[tuple[str, Expression]] = []
        self._types = {} if spec.get("variables") else None
        for one in spec.get("variables") or ():
            name, expression = one.get("name", ""), self._compiled(one.get("expression", ""), _AUTHORIZER, ())
            self.variables.append((name, expression))
            if expression.program.vague or any(part.parts for part in expression.program.result.parts):
                self._vague.add("variables")
            if self._types is not None:
                self._types[name] = expression.program.result
        self.shared = [*self.conditions, *(one for _, one in self.variables)]
        """Those without which no other can run."""
        self.programs = {name: one.program for name, one in self.variables}
        self.validations = each("validations", "expression", _AUTHORIZER, "bool")
        self.messages = each("validations", "messageExpression", (), "string")
        self.annotations = each("auditAnnotations", "valueExpression", _AUTHORIZER, "string", "null_type")
        self.mutations: list[Expression] = []
        self._members: list[str] = []
        for one in spec.get("mutations") or ():
            member, wanted = _MUTATIONS.get(one.get("patchType"), ("", ""))
            source = get(one, member, "expression", default="")
            self.mutations.append(self._compiled(source, _AUTHORIZER, (wanted,), patches=True))
            self._members.append(member)

    def _compiled(self, source: str, more: Declared, wanted: tuple[str, ...], patches: bool = False) -> Expression:
        if not source.strip():
            return Expression(source, Program(), wanted)
        declared = dict((*self._common, *more)) | (self._given(source) if self._given else {})
        if self._types is not None:  # only those that it names, so that most expressions share an environment
            named = [word for word in words_of(source) if word in self._types]
            declared["variables"] = Shape("object", tuple(self._types[word] for word in named), tuple(named))
        program = compiled(source, tuple(declared.items()), patches)
        return Expression(source, program._replace(vague=True) if program.reads & self._vague else program, wanted)

    def all(self) -> Iterator[tuple[str, Expression]]:
        """Yield each expression with its path, blank ones too."""
        yield from ((f"matchConditions[{at}].expression", one) for at, one in enumerate(self.conditions))
        yield from ((f"variables[{at}].expression", one) for at, (_, one) in enumerate(self.variables))
        for at, one in enumerate(self.validations):
            yield f"validations[{at}].expression", one
            yield f"validations[{at}].messageExpression", self.messages[at]
        yield from ((f"auditAnnotations[{at}].valueExpression", one) for at, one in enumerate(self.annotations))
        for at, (member, one) in enumerate(zip(self._members, self.mutations, strict=True)):
            yield f"mutations[{at}].{member}.expression", one


def expressions_of(spec: Obj) -> Expressions:
    """Return the expressions of a policy's spec or of a webhook, compiled only once."""
    return _expressions_of(msgspec.json.encode(spec))


@lru_cache(maxsize=8192)
def _expressions_of(text: bytes) -> Expressions:
    return Expressions(msgspec.json.decode(text))


class Variables(Record):
    """A policy's variables. Each is evaluated when it is first read, with a limit of cost of its own."""

    def __init__(self, expressions: Expressions, scope: Scope) -> None:
        self.cost = 0
        self._programs = expressions.programs
        self._scope = {**scope, "variables": self}
        self._values: Obj = {}

    def has(self, name: str) -> bool:
        """Return whether there is such a variable."""
        return name in self._programs

    def get(self, name: str, meter: Meter) -> Any:
        """Return a variable's value. Raises CelError."""
        if name not in self._values:
            left, meter.left = meter.left, CALL_LIMIT
            try:
                self._values[name] = self._programs[name].run(self._scope, meter)
            except (CelError, TooCostly) as error:
                self._values[name] = CelError(f"composited variable {quote(name)} fails to evaluate: {error}")
            self.cost += CALL_LIMIT - meter.left
            meter.left = left
        if isinstance(value := self._values[name], CelError):
            raise value.with_traceback(None)
        return value

    def content(self, meter: Meter) -> Obj:
        """Return all variables."""
        return {name: self.get(name, meter) for name in self._programs}


def _type_of(kind: Kind, subresource: str) -> tuple[Obj, Obj]:
    resource, sub = kind.resource, kind.subresources.get(subresource)
    group, _, version = (sub.api_version if sub else kind.api_version).rpartition("/")
    return (
        {"group": group, "version": version, "kind": sub.kind if sub else resource.kind},
        {"group": resource.group, "version": resource.version, "resource": resource.plural},
    )


def request_scope(request: Request, kind: Kind, matched: Kind, operation: str, security: Security) -> Scope:
    """Return ``request`` and ``authorizer``. ``matched`` is the version of ``kind`` that the rules name."""
    who, sub, resource = request.identity, request.subresource, kind.resource
    extra = {key: list(values) for key, values in who.extra}
    user = {"username": who.user, "uid": who.uid, "groups": list(who.groups), "extra": extra}
    named = {"name": request.name, "namespace": request.namespace, "subResource": sub, "requestSubResource": sub}
    dry_run = bool(request.options.get("dry_run"))
    options = {"apiVersion": "meta.k8s.io/v1", "kind": f"{operation.title()}Options"}
    described = {
        **dict(zip(("kind", "resource"), _type_of(matched, sub), strict=True)),
        **dict(zip(("requestKind", "requestResource"), _type_of(kind, sub), strict=True)),
        **{key: value for key, value in named.items() if value},
        "operation": operation,
        "userInfo": {key: value for key, value in user.items() if value},
        "dryRun": dry_run,
        "options": None if operation == "CONNECT" else {**options, "dryRun": ["All"]} if dry_run else options,
    }
    asked = Attributes(who, "", resource.group, resource.plural, sub, request.namespace, request.name)
    return {
        "request": described,
        "authorizer": Authorizer(security.decide, Attributes(who, "")),
        "authorizer.requestResource": Authorizer(security.decide, asked),
    }
