"""`make bench BASE=REV` measures each tree's own code, and a ratio above 1 always means better."""

import subprocess

import pytest

from tests.bench.compare import compare

BENCH = """
from kchaos import SECONDS
def seldom_collect(): pass
def work(): return [("time", SECONDS, 0, "s", False), ("rate", 8 / SECONDS, 0, "1/s", True)]
def broken(): raise RuntimeError("on purpose")
"""


@pytest.fixture
def tree(tmp_path):
    """A repository whose working tree is twice as fast as its commit, and has one more benchmark."""
    files = {"kchaos/__init__.py": "SECONDS = 4", "tests/__init__.py": "", "tests/bench/__main__.py": BENCH}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    for command in ("init", "add .", "-c user.name=test -c user.email=test@example.com commit -m base"):
        subprocess.run(["git", *command.split()], cwd=tmp_path, check=True, capture_output=True)
    (tmp_path / "kchaos/__init__.py").write_text("SECONDS = 2", encoding="utf-8")
    (tmp_path / "tests/bench/__main__.py").write_text(BENCH + "added = work", encoding="utf-8")
    return tmp_path


def test_ratios(tree, capsys):
    assert compare(tree, "HEAD", ["work", "added"], 2) == 0
    assert [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()[2:]] == [
        "time 4.00 2.00 s 2.00 (2.00 to 2.00)",
        "rate 2.00 4.00 1/s 2.00 (2.00 to 2.00)",
        "added not compared: the base does not have these figures",
    ]


def test_a_failure_is_shown_and_the_rest_still_runs(tree, capsys):
    assert compare(tree, "HEAD", ["broken", "work"], 1) == 1
    out = capsys.readouterr().out
    assert "broken failed in HEAD" in out and "on purpose" in out and "2.00 to 2.00" in out


def test_an_unknown_revision_is_refused(tree, capsys):
    assert compare(tree, "nowhere", ["work"], 1) == 2
    assert "BASE=nowhere is no commit" in capsys.readouterr().err
