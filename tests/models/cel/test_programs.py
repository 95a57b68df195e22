"""What does not compile, in the words of a real server; and what a rule is estimated to cost."""

import pytest

from kchaos.models.cel.cost import estimate
from kchaos.models.cel.programs import compiled, words_of
from kchaos.models.cel.schemas import shape_of
from tests.models.cel.test_evaluate import SCHEMA


def program(source):
    return compiled(source, (("self", shape_of(SCHEMA, words_of(source))),))


@pytest.mark.parametrize(
    ("source", "column", "problem"),
    [
        ("self.zz == 1", 5, "undefined field 'zz'"),
        ("self.lm.all(x, x.zz == 1)", 17, "undefined field 'zz'"),
        ("self.i == 'x'", 8, "found no matching overload for '_==_' applied to '(int, string)'"),
        ("self.i == null", 8, "found no matching overload for '_==_' applied to '(int, null)'"),
        ("1 == foo.bar.baz", 6, "undeclared reference to 'foo' (in container '')"),
        ("self.s.x", 7, "type 'string' does not support field selection"),
        ("(1", 3, "Syntax error: missing ')' at '<EOF>'"),
        ("[1,'a']", 4, "expected type 'int' but found 'string'"),
        ("self.s.matches('(')", 16, "invalid matches argument"),
        ("duration('1d')", 10, "invalid duration argument"),
    ],
)
def test_a_mistake_is_located(source, column, problem):
    pointer = "." * (column - 1) + "^"
    assert (
        program(source).error == f"compilation failed: ERROR: <input>:1:{column}: {problem}\n | {source}\n | {pointer}"
    )


@pytest.mark.parametrize(
    ("source", "cost"),
    [
        ("self.i > 0", 3),
        ("self.s.matches('^a+$')", 314_575),
        ("self.l.all(x, x > 0)", 5 * 1_572_863 + 3),
        ("self.ls.all(x, x.startsWith('a'))", 5 * 1_048_575 + 3),
    ],
)
def test_the_estimate_follows_from_the_largest_request(source, cost):
    assert estimate(program(source).root, SCHEMA, False) == cost
