"""Compiled templates are stored like bytecode, and never trusted more than it."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest
from jinja2 import DictLoader, Environment

from kchaos.reports.html_page import _Compiled


def test_a_template_is_compiled_again_only_if_it_must(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    compiled: list[str] = []

    class Counting(Environment):
        def _generate(self, source, name, *more, **options):  # type: ignore[no-untyped-def]  # jinja2's own hook
            compiled.append(name)
            return super()._generate(source, name, *more, **options)

    def compiles(text: str) -> bool:
        """Render as a new process would."""
        compiled.clear()
        assert Counting(bytecode_cache=_Compiled(), loader=DictLoader({"a": text})).get_template("a").render() == text
        return bool(compiled)

    monkeypatch.setattr("kchaos.reports.html_page._stored", lambda _: tmp_path / "a.pyc")
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    assert compiles("one") and compiles("one")
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    assert [compiles(text) for text in ("one", "one", "two", "two")] == [True, False, True, False]
    whole = (tmp_path / "a.pyc").read_bytes()
    for length in (0, 20, len(whole) - 9):
        (tmp_path / "a.pyc").write_bytes(whole[:length])
        assert compiles("two")
    monkeypatch.setattr("jinja2.__version__", "99")
    assert compiles("two")
    monkeypatch.setattr("kchaos.reports.html_page._stored", lambda _: tmp_path / "absent" / "a.pyc")
    assert compiles("two")
