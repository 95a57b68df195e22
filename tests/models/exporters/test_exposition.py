"""Prometheus' text format."""

import math

import pytest

from kchaos.models.exporters.exposition import SLICE, exposed
from kchaos.models.exporters.families import Family, Sample


def text(*families):
    return b"".join(exposed(families)).decode()


def test_labels_and_numbers():
    values = {"a": 2.0**40, 'q"\\\n': 0.25, "": True, "\ud800": math.inf, "n": math.nan}
    family = Family("x", "gauge", "a\\\nb", [Sample({"l": key, "m": "2"}, one) for key, one in values.items()])
    assert text(family, Family("empty", "gauge", "", [])).splitlines() == [
        r"# HELP x a\\\nb",
        "# TYPE x gauge",
        'x{l="a",m="2"} 1099511627776',
        r'x{l="q\"\\\n",m="2"} 0.25',
        'x{l="",m="2"} 1',
        'x{l="?",m="2"} +Inf',
        'x{l="n",m="2"} NaN',
    ]


@pytest.mark.parametrize(
    ("name", "real", "declared"),
    [
        ("a_total", "counter", "counter"),
        ("kubelet_evictions", "counter", "untyped"),
        ("a_total", "gauge", "untyped"),
        ("a", "histogram", "histogram"),
    ],
)
def test_a_type_that_the_name_belies_is_not_declared(name, real, declared):
    assert f"# TYPE {name} {declared}\n" in text(Family(name, real, "", [Sample({}, 1)]))


def test_a_large_family_comes_in_pieces():
    family = Family("x", "gauge", "", [Sample({"n": str(one)}, 1) for one in range(2 * SLICE + 1)])
    assert [piece.count(b"\n") for piece in exposed([family])] == [SLICE + 2, SLICE, 1]
