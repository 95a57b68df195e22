"""Selectors as text. The messages are those of a real 1.34 server."""

import re

import pytest

from kchaos.models.api.selector_text import field_terms, parse_labels, selector_text

LABELS = {"app": "web", "size": "3", "empty": "", "in": "notin"}


@pytest.mark.parametrize(
    ("text", "selects"),
    [
        ("", True),
        (" app == web , !other", True),
        ("app!=web", False),
        ("other!=web,other notin (a)", True),
        ("empty=,empty in (),empty in (a,)", True),
        ("empty in (a,b)", False),
        ("size>2,size<4", True),
        ("app>2", False),
        ("in in (notin)", True),
    ],
)
def test_labels_are_selected(text, selects):
    assert parse_labels(text)(LABELS) is selects


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("=a", "found '=', expected: !, identifier, or 'end of string'"),
        ("a,", "found '', expected: identifier after ','"),
        ("a=b=c", "found '=', expected: ',' or 'end of string'"),
        ("a in b", "unable to parse requirement: found 'b' expected: '('"),
        ("a in (b", "unable to parse requirement: found '', expected: ',' or ')'"),
        ("a>b", "values[0]: Invalid value: \"b\": for 'Gt', 'Lt' operators, the value must be an integer"),
        ("-a", '<nil>: Invalid value: "-a": name part must consist of'),
        ("a=-b", 'values[0][a]: Invalid value: "-b": a valid label must be'),
    ],
)
def test_bad_label_selectors_are_refused(text, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        parse_labels(text)


def test_field_values_may_be_escaped():
    assert field_terms(r"b!=x\,y,,a==") == [("a", "", True), ("b", "x,y", False)]


@pytest.mark.parametrize(("text", "words"), [("a", "can't understand 'a'"), ("a=b=c", "value: 61"), ("a=\\", "escape")])
def test_bad_field_selectors_are_refused(text, words):
    with pytest.raises(ValueError, match=words):
        field_terms(text)


def test_a_selector_is_written_in_the_order_of_its_keys():
    expressions = [{"key": "c", "operator": "DoesNotExist"}, {"key": "a", "operator": "In", "values": ["y", "x"]}]
    assert selector_text({"matchLabels": {"b": "1"}, "matchExpressions": expressions}) == "a in (x,y),b=1,!c"
