"""What the command writes fits every code page: on Windows, output that is piped is in no UTF-8."""

from __future__ import annotations

import io
import subprocess
import sys

import pytest

from kchaos.__main__ import write_anywhere


@pytest.mark.parametrize(
    ("encoding", "expected"),
    [
        ("cp1252", "-> run more … “two” ?"),
        ("cp850", '-> run more ... "two" ?'),
        ("cp437", '-> run more ... "two" ?'),
        ("ascii", '-> run more ... "two" ?'),
        ("utf-8", "→ run more … “two” я"),
    ],
)
@pytest.mark.parametrize("stream", ["stdout", "stderr"])
def test_signs_that_a_code_page_lacks(
    monkeypatch: pytest.MonkeyPatch, encoding: str, expected: str, stream: str
) -> None:
    """They are written in plain signs; all others stay."""
    written = io.BytesIO()
    monkeypatch.setattr(sys, stream, io.TextIOWrapper(written, encoding=encoding))
    write_anywhere()
    print("→ run more … “two” я", file=getattr(sys, stream), flush=True)
    assert written.getvalue().decode(encoding) == expected + "\n"


def test_closed_streams_stay_closed(monkeypatch: pytest.MonkeyPatch) -> None:
    """A program without standard output has none to mend."""
    monkeypatch.setattr(sys, "stdout", None)
    write_anywhere()
    assert sys.stdout is None


@pytest.mark.parametrize("encoding", ["cp1252", "ascii"])
def test_a_message_with_the_users_own_words(encoding: str) -> None:
    """Errors are told in the same place and with the same exit code, whatever the user's file is called."""
    done = subprocess.run(
        [sys.executable, "-m", "kchaos", "run", "файл→.yaml"],
        capture_output=True,
        check=False,
        env={"PYTHONIOENCODING": encoding, "PYTHONUTF8": "0", "LC_ALL": "C.UTF-8", "PATH": ""},
    )
    assert done.returncode == 2
    assert "????->.yaml: no such file or folder" in done.stderr.decode(encoding)
