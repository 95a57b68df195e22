"""Turns a checked syntax tree into a function, which counts its cost as it runs.

The library's own evaluator cannot be given timestamps or Kubernetes' types, has no measure of cost, and stops after
10,000 iterations, which real rules exceed. Source: github.com/google/cel-spec (doc/langdef.md, "Evaluation").
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from kchaos.models.cel.authorizer import authorizer
from kchaos.models.cel.kubernetes import kubernetes
from kchaos.models.cel.overloads import Overload
from kchaos.models.cel.standard import index, standard
from kchaos.models.cel.strings import strings
from kchaos.models.cel.tree import Node
from kchaos.models.cel.values import NO_OVERLOAD, CelError, Meter, Optional, Record, Type, type_name

Scope = dict[str, Any]
Run = Callable[[Scope, Meter], Any]
_COMPARISONS = ("_==_", "_!=_", "_<_", "_<=_", "_>_", "_>=_", "startsWith", "endsWith")
"""They read no further than the shorter string goes."""
_ACCUMULATORS = ("@result", "__result__")


class Unsupported(Exception):
    """An expression that may be valid, but that we cannot evaluate. The text says why."""


@cache
def functions() -> dict[str, list[Overload]]:
    """Return the overloads of all functions, by name."""
    out: dict[str, list[Overload]] = {}
    for one in (*standard(), *strings(), *kubernetes(), *authorizer()):
        out.setdefault(one.name, []).append(one)
    return out


def runner(node: Node, names: frozenset[str]) -> Run:
    """Return the function for a tree with these variables. Raises Unsupported."""
    if node.kind == "const":
        return lambda scope, meter: node.value
    if node.kind == "name":
        return _variable(node.text) if node.text in names else lambda scope, meter: Type(node.text)
    if node.kind == "fold":
        return _fold(node, names)
    parts = [runner(one, names) for one in node.children]
    if node.kind == "select":
        return (_test if node.tests else _select)(parts[0], node.text)
    if node.kind == "call":
        return _call(node, parts)
    return _list(parts, node.optional) if node.kind == "list" else _map(parts, node.optional)


def _variable(name: str) -> Run:
    def run(scope: Scope, meter: Meter) -> Any:
        if name not in scope:
            raise CelError(f"no such attribute(s): {name}")
        value = scope[name]
        if isinstance(value, CelError):
            raise value.with_traceback(None)
        return value

    return run


def _select(operand: Run, name: str) -> Run:
    def run(scope: Scope, meter: Meter) -> Any:
        meter.left -= 1
        value = operand(scope, meter)
        if isinstance(value, Record) and value.has(name):
            return value.get(name, meter)
        return value[name] if isinstance(value, dict) and name in value else index(meter, value, name)

    return run


def _test(operand: Run, name: str) -> Run:
    def run(scope: Scope, meter: Meter) -> bool:
        meter.left -= 1
        value = operand(scope, meter)
        owner: object = value.value if isinstance(value, Optional) else value
        return owner.has(name) if isinstance(owner, Record) else isinstance(owner, dict) and name in owner

    return run


def _expect(value: Any, kind: type) -> Any:
    if not isinstance(value, kind):
        raise CelError(NO_OVERLOAD)
    return value


def _list(parts: list[Run], optional: tuple[int, ...]) -> Run:
    def run(scope: Scope, meter: Meter) -> list[Any]:
        meter.charge(1 + len(parts) // 10)
        values = [part(scope, meter) for part in parts]
        for at in reversed(optional):
            values[at : at + 1] = [values[at].value] if _expect(values[at], Optional).present else []
        return values

    return run


def _map(parts: list[Run], optional: tuple[int, ...]) -> Run:
    def run(scope: Scope, meter: Meter) -> dict[Any, Any]:
        meter.charge(1 + len(parts) // 10)
        out = {}
        for at in range(len(parts) // 2):
            key, value = _key(parts[2 * at](scope, meter)), parts[2 * at + 1](scope, meter)
            if at not in optional:
                out[key] = value
            elif _expect(value, Optional).present:
                out[key] = value.value
        return out

    return run


def _key(value: Any) -> Any:
    if not isinstance(value, str | int):
        raise CelError(f"unsupported key type: {type_name(value)}")
    return value


def _fold(node: Node, names: frozenset[str]) -> Run:
    first, second, accumulator = node.text, node.second, node.accumulator
    over, start = (runner(one, names) for one in node.children[:2])
    condition, step, result = (runner(one, names | {first, second, accumulator}) for one in node.children[2:])

    def run(outer: Scope, meter: Meter) -> Any:
        values = over(outer, meter)
        if not isinstance(values, list | dict):
            raise CelError(f"got '{type_name(values)}', expected iterable type")
        scope = {**outer, accumulator: start(outer, meter)}
        for key, value in values.items() if isinstance(values, dict) else enumerate(values):
            meter.charge(1)
            if second:
                scope[first], scope[second] = key, value
            else:
                scope[first] = key if isinstance(values, dict) else value
            if condition(scope, meter) is False:
                break
            try:
                scope[accumulator] = step(scope, meter)
            except CelError as error:  # a later element may still decide the result
                scope[accumulator] = error
        return result(scope, meter)

    return run


def _logic(left: Run, right: Run, decisive: bool) -> Run:
    def run(scope: Scope, meter: Meter) -> bool:
        failure = None
        for part in (left, right):
            try:
                value: bool = _expect(part(scope, meter), bool)
                if value is decisive:
                    return decisive
            except CelError as error:
                failure = failure or error
        if failure is not None:
            raise failure
        return not decisive

    return run


def _not_false(operand: Run) -> Run:
    def run(scope: Scope, meter: Meter) -> bool:
        try:
            return operand(scope, meter) is not False
        except CelError:
            return True

    return run


def _or_else(optional: Run, fallback: Run, unwrap: bool) -> Run:
    def run(scope: Scope, meter: Meter) -> Any:
        found = _expect(optional(scope, meter), Optional)
        return fallback(scope, meter) if not found.present else found.value if unwrap else found

    return run


def _append(accumulator: Run, more: Run) -> Run:
    """Extend a macro's own list in place; copying it each time would be quadratic."""

    def run(scope: Scope, meter: Meter) -> Any:
        values = accumulator(scope, meter)
        values.extend(more(scope, meter))
        return values

    return run


def _insert(accumulator: Run, *parts: Run) -> Run:
    def run(scope: Scope, meter: Meter) -> Any:
        values, given = accumulator(scope, meter), [part(scope, meter) for part in parts]
        for key, value in [given] if len(given) == 2 else _expect(given[0], dict).items():
            meter.charge(1)
            if _key(key) in values:
                raise CelError(f"insert failed: key {key} already exists")
            values[key] = value
        return values

    return run


def _call(node: Node, parts: list[Run]) -> Run:
    name = node.text
    if name in ("_&&_", "_||_"):
        return _logic(parts[0], parts[1], name == "_||_")
    if name == "_?_:_":
        return lambda scope, meter: parts[1 if _expect(parts[0](scope, meter), bool) else 2](scope, meter)
    if name == "@not_strictly_false":
        return _not_false(parts[0])
    if name in ("or", "orValue"):
        return _or_else(parts[0], parts[1], name == "orValue")
    if name == "cel.@mapInsert":
        return _insert(*parts)
    if (
        name == "_+_"
        and [one.kind for one in node.children] == ["name", "list"]
        and node.children[0].text in _ACCUMULATORS
    ):
        return _append(*parts)
    if name not in functions():
        raise Unsupported(f"kchaos lacks the function {name}")
    measure: Callable[[list[int]], int] = min if name in _COMPARISONS else sum

    def run(scope: Scope, meter: Meter) -> Any:
        arguments = [part(scope, meter) for part in parts]
        found = _overload(name, *map(type_name, arguments))
        sizes = [len(one) for one in arguments if type(one) is str or type(one) is bytes]
        meter.charge(1 + measure(sizes) // 20 if sizes and name != "size" else 1)
        try:
            return found.run(meter, *arguments) if found.metered else found.run(*arguments)
        except (ValueError, OverflowError) as error:  # a bad pattern or time zone, or a number out of range
            raise CelError(str(error)) from error

    return run


@cache
def _overload(name: str, *types: str) -> Overload:
    for one in functions()[name]:
        wanted = [parameter.partition("<")[0] for parameter in one.parameters]
        if len(wanted) == len(types) and all(want in ("dyn", have) for want, have in zip(wanted, types, strict=True)):
            return one
    raise CelError(NO_OVERLOAD)
