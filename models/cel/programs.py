"""Compiles the CEL of validation rules and admission policies, with Kubernetes' functions and cel-go's messages.

``cel-expr-python`` parses and checks types. It is an extra, imported with the first expression.
Source: k8s.io/apiserver/pkg/cel/environment/base.go.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache, lru_cache
from typing import Any, NamedTuple

from kchaos.models.cel import regex, times
from kchaos.models.cel.descriptors import ADDRESS, Messages
from kchaos.models.cel.evaluate import Run, Scope, Unsupported, functions, runner
from kchaos.models.cel.schemas import DYN, Shape, parse_shape
from kchaos.models.cel.tree import Node, Tree, read
from kchaos.models.cel.values import CelError, Duration, Meter, Timestamp, TooCostly

NOT_INSTALLED = "the CEL library is not installed; install kchaos with the extra [cel], or: pip install cel-expr-python"
_LONGEST_MESSAGE = 5 * 1024
_EXTENSIONS = """
extensions:
- {name: optional}
- {name: sets}
- {name: strings, version: 2}
- {name: two-var-comprehensions}
"""
_PLAIN = {name: name.upper() for name in ("bool", "int", "uint", "double", "string", "bytes", "dyn")} | {
    Duration.cel_name: "DURATION",
    Timestamp.cel_name: "TIMESTAMP",
    "null_type": "NULL",
}
_ONE_TYPE = ("net.CIDR", "net.IP")
"""The library can add ``string()`` for one message type only. A mix-up of these two shows when the rule runs."""

Declared = tuple[tuple[str, Shape], ...]


class Program(NamedTuple):
    """A compiled expression. It has a function, or an ``error``, or else a reason why it stays ``unchecked``."""

    function: Run | None = None
    result: Shape = DYN
    reads: frozenset[str] = frozenset()
    """The variables that it names."""
    bare: bool = False
    """Whether it only reads a field or an element."""
    error: str = ""
    unchecked: str = ""

    def run(self, scope: Scope, meter: Meter) -> Any:
        """Return the expression's value. Raises CelError and TooCostly."""
        if self.function is None:
            raise CelError(f"compilation error: {self.error or self.unchecked}")
        try:
            return self.function(scope, meter)
        except RecursionError as error:
            raise CelError("the value is nested too deeply") from error


def as_message(program: Program | None, scope: Scope, meter: Meter) -> str:
    """Return the value of a messageExpression, or an empty string if the fixed message has to stand in for it."""
    try:
        value = program.run(scope, meter) if program is not None else None
    except (CelError, TooCostly):
        return ""
    text = value.strip() if isinstance(value, str) else ""
    return "" if "\n" in text or len(text) > _LONGEST_MESSAGE else text


def words_of(source: str) -> tuple[str, ...]:
    """Return all that may be the name of a field in an expression."""
    return tuple(dict.fromkeys(re.findall(r"[A-Za-z_][A-Za-z0-9_]*", source)))


def _library() -> Any:
    try:
        from cel_expr_python import cel  # type: ignore[import-untyped]  # it has no stubs
    except ImportError as error:
        raise Unsupported(NOT_INSTALLED) from error
    return cel


def _type(shape: Shape, messages: Messages) -> Any:
    types = _library().Type
    if shape.name == "net.IP":
        return types(ADDRESS)
    if shape.name == "object":
        return types(messages.name_of(shape))
    if shape.name in _PLAIN:
        return getattr(types, _PLAIN[shape.name])
    parts = [_type(one, messages) for one in shape.parts]
    if shape.name == "optional_type":
        return types.DYN  # the library takes a declared optional for a type of its own
    return (
        types.List(*parts) if shape.name == "list" else types.Map(*parts) if parts else types.AbstractType(shape.name)
    )


@cache
def _declarations() -> tuple[list[Any], Any]:
    """Return our own functions, and an extension with our overloads of the library's functions."""
    cel, none = _library(), Messages()
    own, added = [], []
    for name, known in functions().items():
        signatures = dict.fromkeys(
            (one.member, *(parse_shape(text.replace(*_ONE_TYPE)) for text in (one.result, *one.parameters)))
            for one in known
            if one.result
        )
        ours = [
            cel.Overload(f"kchaos_{name}_{at}", _type(result, none), [_type(one, none) for one in taken], member)
            for at, (member, result, *taken) in enumerate(signatures)
        ]
        if ours:
            (own if all(one.result for one in known) else added).append(cel.FunctionDecl(name, ours))
    return own, cel.CelExtension("kubernetes", functions=added)


@lru_cache(maxsize=32)
def _environment(variables: Declared) -> Any:
    cel, messages = _library(), Messages()
    types = {name: _type(shape, messages) for name, shape in variables}
    config = cel.NewEnvConfigFromYaml(_EXTENSIONS)
    own, added = _declarations()
    return cel.NewEnv(descriptor_pool=messages, config=config, variables=types, functions=own, extensions=[added])


@lru_cache(maxsize=4096)
def compiled(source: str, variables: Declared) -> Program:
    """Compile an expression over variables of these types."""
    names = frozenset(name for name, _ in variables)
    try:
        checked = _environment(variables).compile(source.encode("utf-8", "replace").decode())
        tree = read(checked.serialize())
        nodes = list(_nodes(tree.root))
        if problems := _bad_literals(source, tree, nodes):
            return Program(error=problems)
        reads = names.intersection(one.text for one in nodes if one.kind == "name")
        bare = (tree.root.kind in ("name", "select") and not tree.root.tests) or tree.root.text == "_[_]"
        return Program(runner(tree.root, names), _result(checked.return_type().name()), reads, bare)
    except Unsupported as error:
        return Program(unchecked=str(error))
    except RuntimeError as error:  # also RecursionError
        if "ERROR: <input>:" not in str(error):
            return Program(unchecked=f"the CEL library cannot compile it: {str(error).splitlines()[0]}")
        return Program(error=_as_in_go(str(error)))


def _result(name: str) -> Shape:
    plain = {shown: known for known, shown in _PLAIN.items()} | {"LIST": "list", "MAP": "map"}
    if not re.fullmatch(r"[A-Z<>, ]+", name):
        return Shape(name) if re.fullmatch(r"kubernetes[.\w]+", name) else DYN
    return parse_shape(re.sub("[A-Z]+", lambda found: plain.get(found[0], "dyn"), name))


def _nodes(root: Node) -> Iterator[Node]:
    waiting = [root]
    while waiting:
        node = waiting.pop()
        yield node
        waiting += reversed(node.children)


def _bad_literals(source: str, tree: Tree, nodes: list[Node]) -> str:
    """Return the errors for constant patterns, durations and timestamps that do not parse."""
    found = []
    for node in nodes:
        if node.kind != "call" or not node.children or node.children[-1].type != "text":
            continue
        literal = node.children[-1]
        parse = {"duration": times.go_duration, "timestamp": times.instant, "matches": _pattern}.get(node.text)
        if parse is not None and parse(literal.text) is None:
            above = source[: tree.positions.get(literal.id, 0)].split("\n")
            line, column = source.split("\n")[len(above) - 1], len(above[-1])
            where = f"ERROR: <input>:{len(above)}:{column + 1}"
            found.append(f"{where}: invalid {node.text} argument\n | {line}\n | {'.' * column}^")
    return "\n".join(found)


def _pattern(text: str) -> Any:
    try:
        return regex.compiled(text)
    except ValueError:
        return None


def _as_in_go(output: str) -> str:
    text = output[output.index("ERROR: <input>:") :].removesuffix(" [INVALID_ARGUMENT]")
    text = re.sub(r" not found in struct '[^']*'", "", text)
    text = re.sub(r"(?<=undeclared reference to ')([^.']+)[^']*", r"\1", text)
    return text
