"""The expressions of an admission policy or a webhook, and the variables that they see.

Source: k8s.io/apiserver/pkg/admission/plugin/cel/{compile,composition,activation,condition}.go.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from kchaos.models.api.gotext import quote
from kchaos.models.api.request import Request
from kchaos.models.api.tree import Obj
from kchaos.models.cel.authorizer import Authorizer
from kchaos.models.cel.evaluate import Scope
from kchaos.models.cel.programs import Declared, Program, compiled
from kchaos.models.cel.schemas import DYN, Shape, parse_shape
from kchaos.models.cel.values import CelError, Meter, Record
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


class Expression(NamedTuple):
    """An expression, and the names of the types that it may give; none for any."""

    source: str
    program: Program
    wanted: tuple[str, ...]

    @property
    def problem(self) -> str:
        """Return why it is invalid, or an empty string. A field of an object has no known type, and so a wrong one."""
        program, gives = self.program, self.program.result.name
        if program.error:
            return program.error
        if program.unchecked or not self.wanted or gives in self.wanted:
            return ""
        if gives == "dyn" and program.vague:
            return ""  # Kubernetes' compiler may know more about the type than ours
        wanted = self.wanted[0] if len(self.wanted) == 1 else f"one of [{' '.join(self.wanted)}]"
        return f"must evaluate to {wanted} but got {_shown(program.result)}"


def _expression(source: str, declared: Declared, wanted: tuple[str, ...], vague: set[str]) -> Expression:
    """Compile an expression. ``vague`` are the variables whose types we know less exactly than Kubernetes does."""
    program = compiled(source, declared) if source.strip() else Program()
    return Expression(source, program._replace(vague=True) if program.reads & vague else program, wanted)


def _shown(shape: Shape) -> str:
    return f"{shape.name}({', '.join(map(_shown, shape.parts))})" if shape.parts else shape.name


class Expressions:
    """The compiled expressions of a policy's spec or of a webhook."""

    def __init__(self, spec: Obj) -> None:
        common = (*_COMMON, ("params", DYN)) if "paramKind" in spec else _COMMON
        vague = {"namespaceObject"}

        def each(member: str, key: str, declared: Declared, *wanted: str) -> list[Expression]:
            return [_expression(one.get(key, ""), common + declared, wanted, vague) for one in spec.get(member) or ()]

        self.conditions = each("matchConditions", "expression", _AUTHORIZER, "bool")
        self.variables: list[tuple[str, Expression]] = []
        types: dict[str, Shape] = {}
        for one in spec.get("variables") or ():
            declared = (*common, *_AUTHORIZER, ("variables", _object(**types)))
            name, expression = one.get("name", ""), _expression(one.get("expression", ""), declared, (), vague)
            self.variables.append((name, expression))
            if expression.program.vague or any(part.parts for part in expression.program.result.parts):
                vague.add("variables")
            if name.isidentifier() and name.isascii():
                types[name] = expression.program.result
        own = (("variables", _object(**types)),) if self.variables else ()
        self.validations = each("validations", "expression", _AUTHORIZER + own, "bool")
        self.messages = each("validations", "messageExpression", own, "string")
        self.annotations = each("auditAnnotations", "valueExpression", _AUTHORIZER + own, "string", "null_type")

    def all(self) -> Iterator[tuple[str, Expression]]:
        """Yield each expression with its path, blank ones too."""
        yield from ((f"matchConditions[{at}].expression", one) for at, one in enumerate(self.conditions))
        yield from ((f"variables[{at}].expression", one) for at, (_, one) in enumerate(self.variables))
        for at, one in enumerate(self.validations):
            yield f"validations[{at}].expression", one
            yield f"validations[{at}].messageExpression", self.messages[at]
        yield from ((f"auditAnnotations[{at}].valueExpression", one) for at, one in enumerate(self.annotations))


class Variables(Record):
    """A policy's variables. Each is evaluated when it is first read."""

    def __init__(self, expressions: Expressions, scope: Scope) -> None:
        self._programs = {name: one.program for name, one in expressions.variables}
        self._scope = {**scope, "variables": self}
        self._values: Obj = {}

    def has(self, name: str) -> bool:
        """Return whether there is such a variable."""
        return name in self._programs

    def get(self, name: str, meter: Meter) -> Any:
        """Return a variable's value. Raises CelError."""
        if name not in self._values:
            try:
                self._values[name] = self._programs[name].run(self._scope, meter)
            except CelError as error:
                raise CelError(f"composited variable {quote(name)} fails to evaluate: {error}") from error
        return self._values[name]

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
