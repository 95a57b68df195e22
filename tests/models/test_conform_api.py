"""Recorded API requests are sent as written, and an answer counts as equal only if it is."""

import json

import pytest

from kchaos.errors import InvalidScenario
from kchaos.models.conform.api.compare import Comparison
from kchaos.models.conform.api.story import Answer, Exchange, Unsendable, Until, message_of, reached, read_story

UID, OTHER_UID = (f"{digit * 8}-0000-0000-0000-{digit * 12}" for digit in "12")
HEADER = b'{"story": "s", "kind": "api"}\n'


def differing(recorded, answered):
    found = Comparison().differences(Exchange(1, path="/", response=recorded), Answer(200, {}, answered))
    return [one.pointer for one in found]


@pytest.mark.parametrize(
    ("recorded", "good", "bad", "pointer"),
    [
        ({"a": 1}, {"a": 1}, {"a": True}, "/a"),
        ({"a": 1}, {"a": 1}, {"a": 1, "b/c": None}, "/b~1c"),
        ({"a": None}, {"a": None}, {}, "/a"),
        ({"a": "<any>"}, {}, [], ""),
        (["<any>"], [[1]], [], "/0"),
        ([1], [1], [1, 2], "/1"),
        (["<uid:1>", "is <uid:1>"], [UID, f"is {UID}"], [UID, f"is {OTHER_UID}"], "/1"),
        (["<uid:1>", "<uid:2>"], [UID, OTHER_UID], [UID, UID], "/1"),
        (["<uid:1> <uid:1>"], [f"{UID} {UID}"], [f"{UID} {OTHER_UID}"], "/0"),
        (["<rv:2>", "<rv:1>"], ["10", "9"], ["9", "10"], "/1"),
        (["<rv:1>", "<rv:2>", "<listrv:1>"], ["5", "9", "8"], ["5", "9", "9"], "/2"),
        (["<nodeport:1>"], [30001], ["port"], "/0"),
        (["<time>"], ["2026-01-01T00:00:00Z"], ["2026-01-01T00:00:00.5Z"], "/0"),
        ({"k:<uid:1>": 1}, {f"k:{UID}": 1}, {f"k:{UID}": 2}, "/k:<uid:1>"),
    ],
)
def test_what_is_equal(recorded, good, bad, pointer):
    assert differing(recorded, good) == []
    assert differing(recorded, bad) == [pointer]


def test_only_managed_fields_may_come_in_another_order():
    entries = [{"manager": "a"}, {"manager": "b"}]
    assert differing({"managedFields": entries}, {"managedFields": entries[::-1]}) == []
    assert differing({"items": entries}, {"items": entries[::-1]})


def test_status_and_headers_count():
    found = Comparison().differences(Exchange(1, path="/"), Answer(201, {"Warning": ["299 - x"]}))
    assert [one.pointer for one in found] == ["#/status", "#/headers/Warning"]


def test_references_and_edits():
    earlier = {1: {"metadata": {"name": "a/b", "generation": 2}, "list": [1, 2]}}
    edits = [
        ["set", "/spec/n", "@1.metadata.generation"],
        ["set", "/list/-", 3],
        ["del", "/list/0"],
        ["del", "/metadata"],
    ]
    exchange = Exchange(2, "ann", "PUT", "/x/@1.metadata.name", headers={"Accept": None}, body_from=1, body_edit=edits)
    message = message_of(exchange, earlier, {"ann": "secret"})
    assert (message.target, json.loads(message.body)) == ("/x/a%2Fb", {"spec": {"n": 2}, "list": [2, 3]})
    assert message.headers["Authorization"] == "Bearer secret" and "Accept" not in message.headers
    assert earlier[1]["list"] == [1, 2]
    with pytest.raises(Unsendable, match=r"request 1 has no metadata\.uid"):
        message_of(Exchange(2, path="/@1.metadata.uid"), earlier, {})


@pytest.mark.parametrize(
    ("until", "holds"),
    [
        (Until(status=404), False),
        (Until(pointer="/a/0", equals=None), False),
        (Until(pointer="/a/0", equals="x"), True),
        (Until(pointer="/a", contains="y"), False),
        (Until(pointer="/a", absent=True), False),
        (Until(pointer="/a/1", absent=True), True),
    ],
)
def test_repeating(until, holds):
    assert reached(until, Answer(200, {}, {"a": ["x"]})) is holds


def test_files_as_windows_saves_them():
    story = read_story("s.jsonl", b"\xef\xbb\xbf" + (HEADER + b'\n{"n": 1, "path": "/"}\n').replace(b"\n", b"\r\n"))
    assert [one.describe() for one in story.exchanges] == ["GET /"]


@pytest.mark.parametrize("line", [b"{", b"\xff", b'{"n": 1}', b'{"n": 1, "path": "/", "body_edit": [["set"]]}'])
def test_a_broken_request_has_its_line(line):
    with pytest.raises(InvalidScenario, match=r"s\.jsonl:2"):
        read_story("s.jsonl", HEADER + line)
