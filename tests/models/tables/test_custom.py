"""Printer columns of custom resources."""

import dataclasses

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kchaos.models.api.times import parse
from kchaos.models.tables.table import as_table
from tests.models.fields.kinds import T0, widget, widgets

OBJ = widget(
    list=[{"n": "a", "v": 1}, {"n": "b)", "v": 2, "z": True}], time=T0, part=2.7, yes=True, **{"k.x": {"a": "<"}}
)


def table(*columns, obj=OBJ):
    kind = widgets()
    wanted = [{"name": "C", "type": sort, "jsonPath": path} for path, sort in columns]
    kind = dataclasses.replace(kind, version_spec={**kind.version_spec, "additionalPrinterColumns": wanted})
    return as_table(kind, obj, parse(T0) + 5)


@pytest.mark.parametrize(
    ("path", "sort", "cell"),
    [
        (".spec.part", "integer", 2),
        (".spec.part", "number", 2.7),
        (".spec.part", "string", "2.7"),
        (".spec.part", "boolean", None),
        (".spec.yes", "boolean", True),
        (".spec.yes", "integer", None),
        (".spec.time", "date", "5s"),
        (".kind", "date", "<invalid>"),
        (".spec.missing.more", "string", None),
        (".spec.k\\.x", "string", '{"a":"\\u003c"}'),
        (".spec['list'][-1].n", "string", "b)"),
        (".spec.list[*].n", "string", "a"),
        (".spec.list[1,0].v", "integer", 2),
        (".spec.list[2].n", "string", None),
        (".spec..z", "string", "true"),
        ('.spec.list[?(@.n=="b)")].v', "integer", 2),
        (".spec.list[?(@.n != 'a')].v", "integer", 2),
        (".spec.list[?(@.v>1)].v", "integer", 2),
        (".spec.list[?(@.v>1.5)].v", "integer", None),
        (".spec.list[?(@.z)].v", "integer", 2),
    ],
)
def test_cells(path, sort, cell):
    assert table((path, sort))["rows"][0]["cells"] == ["w", cell]


def names(found):
    return [column["name"] for column in found["columnDefinitions"]]


def test_columns():
    assert names(table()) == ["Name", "Age"]
    assert names(table((".a", "string"), (".b[", "string"), (".c", "string"))) == ["Name", "C"]
    scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": "w"}, "spec": {"replicas": 2}}
    found = table((".a", "string"), obj=scale)
    assert (names(found), found["rows"][0]["cells"]) == (["Name", "Desired", "Age"], ["w", 2, None])


@given(st.lists(st.sampled_from([*".[]*:,'\"\\@-1 ", ".list", ".n", "[?(", ")]", "==", "<"]), max_size=8).map("".join))
def test_any_path_gives_a_table(path):
    found = table((f".spec{path}", "string"))
    assert len(found["rows"][0]["cells"]) == len(found["columnDefinitions"])
