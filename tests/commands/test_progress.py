"""The line of progress, on a terminal and in a pipe."""

import io

import pytest
from rich.console import Console

from kchaos.commands.shared.progress import INTERVAL, ProgressLine
from kchaos.errors import InvalidScenario


def shown(texts, terminal=False, quiet=False):
    """Return what is printed for texts, each at its time."""
    stream, now = io.StringIO(), 0.0
    with ProgressLine(Console(file=stream, force_terminal=terminal, width=80), quiet, lambda: now) as progress:
        for at_s, text in texts.items():
            now = at_s
            progress(text)
    return stream.getvalue()


def test_a_pipe_gets_a_line_every_half_minute(monkeypatch):
    monkeypatch.delenv(INTERVAL)
    texts = {1: "run 1", 31: "run 2", 40: "shrinking", 75: "[red]run\x1b 4"}
    first, second = shown(texts).splitlines()
    assert first == "[0:31] run 2" and second.startswith("[1:15] [red]run") and "\x1b" not in second
    assert shown(texts, quiet=True) == ""


def test_a_terminal_shows_each_phase_and_skips_quick_counts(monkeypatch):
    monkeypatch.setenv("TERM", "xterm")
    printed = shown({0: "run 1", 0.01: "run 2", 0.02: "shrinking"}, terminal=True)
    assert "run 1" in printed and "run 2" not in printed and "shrinking" in printed


def test_a_wrong_interval_is_named(monkeypatch):
    monkeypatch.setenv(INTERVAL, "often")
    with pytest.raises(InvalidScenario, match="KCHAOS_PROGRESS often: not a time"):
        shown({})
