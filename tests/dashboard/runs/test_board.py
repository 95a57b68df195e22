"""What the dashboard keeps of runs is bounded, and a run that falls silent shows as lost."""

import gzip
import json

import pytest

from kchaos.dashboard.runs import board as limits
from kchaos.dashboard.runs.board import RunStore
from kchaos.errors import InvalidScenario


def tell(board, run, **news):
    board.update(run, json.dumps(news).encode())


def test_news_replace_only_their_fields_and_silence_is_noticed():
    now = [0.0]
    board = RunStore(lambda: now[0])
    tell(board, "a", title="shop", done=1)
    now[0] = limits.SILENT_S + 1
    run = board.runs["a"]
    assert board.state(run) == "lost"
    tell(board, "a", done=2)
    assert (board.state(run), run.news.title, run.news.done) == ("running", "shop", 2)


def test_the_oldest_run_that_has_ended_makes_room(monkeypatch):
    monkeypatch.setattr(limits, "MAX_RUNS", 3)
    monkeypatch.setattr(limits, "MAX_BYTES", 1000)
    board = RunStore()
    for run, end in zip("abcd", ("", "finished", "killed", ""), strict=True):
        tell(board, run, end=end)
    assert list(board.runs) == ["a", "c", "d"]
    board.keep("c", "x", bytes(600))
    with pytest.raises(InvalidScenario, match="full"):
        board.keep("d", "x", bytes(1001))
    assert list(board.runs) == ["a", "c", "d"], "nothing is dropped in vain"
    for _ in range(2):  # a file that is replaced counts once
        board.keep("d", "x", bytes(600))
    assert list(board.runs) == ["a", "d"]
    tell(board, "e")
    with pytest.raises(InvalidScenario, match="full"):
        tell(board, "f")


@pytest.mark.parametrize(
    "body", [b"", b"\xff", b"[]", b'{"path": "/etc"}', b'{"verdict": {"tone": "x", "headline": ""}}']
)
def test_bad_news_are_refused(body):
    board = RunStore()
    with pytest.raises(InvalidScenario):
        board.update("a", body)
    assert not board.runs


@pytest.mark.parametrize(
    "packed", [b"no gzip", gzip.compress(bytes(11)), gzip.compress(b"short")[:-9]], ids=["plain", "large", "cut"]
)
def test_a_file_is_unpacked_only_if_it_is_whole_and_small(packed, monkeypatch):
    monkeypatch.setattr(limits, "MAX_FILE_BYTES", 10)
    board = RunStore()
    board.keep("a", "x", packed)
    with pytest.raises(InvalidScenario):
        board.runs["a"].file("x")
