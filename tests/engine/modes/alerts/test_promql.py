"""Which series an expression reads, and how far back."""

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from kchaos.engine.modes.alerts.promql import quoted, reads, seconds, unquoted


@pytest.mark.parametrize(
    ("expression", "selectors", "back_s"),
    [
        ("vector(1)", [], 0),
        ("up == bool 0 or Inf > 1e3", ["up"], 0),
        ('sum by (job, up) (rate(a{b=~"c|d",}[5m])) / ON(x) group_left(y) z:sum', ['a{b=~"c|d"}', "z:sum"], 300),
        ("sum(a) without (b) * on() group_left c", ["a", "c"], 0),
        ('label_replace(a, "b{", "$1", `c[1h]`, \'d#\')  # e[9h]\n unless f', ["a", "f"], 0),
        ('{__name__=~"kube_.*", job!="x"}', ['{__name__=~"kube_.*", job!="x"}'], 0),
        ('{"a.b", "c.d"="}"}', ['a.b{c.d="}"}'], 0),
        ("a[1h30m] offset 5m + b[1m]", ["a", "b"], 5700),
        ("max_over_time((rate(a[5m]) + b offset 10m)[1h:1m]) + c[20m]", ["a", "b", "c"], 4200),
        ("rate(a[90])", ["a"], 90),
        ("a @ end()", ["a"], 0),
    ],
)
def test_selectors_and_reach(expression, selectors, back_s):
    found = reads(expression)
    assert ([str(one) for one in found.selectors], found.back_s, found.calendar) == (selectors, back_s, False)


def test_matchers_are_anchored_and_take_a_missing_label_for_an_empty_one():
    (selector,) = reads(r'a{b=~"x\\.y|z", c!~".+", d!="1"}').selectors
    assert selector.matches({"__name__": "a", "b": "x.y"})
    for other in ({"b": "zz"}, {"b": "x-y"}, {"c": "1"}, {"d": "1"}, {"__name__": "b"}):
        assert not selector.matches({"__name__": "a", "b": "z", **other})


def test_durations():
    assert [seconds(one) for one in ("0", "1h30m", "500ms", "2d")] == [0, 5400, 0.5, 172_800]
    assert [seconds(one) for one in ("", "5", "1.5h", "5 m", "30m1h", "5M")] == [None] * 6


@given(st.text())
def test_a_quoted_text_is_read_back(text):
    assert unquoted(quoted(text)) == yaml.safe_load(quoted(text)) == text
