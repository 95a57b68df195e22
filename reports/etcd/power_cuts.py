"""The result of `kchaos etcd crash` as text."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from kchaos.engine.crash.result import CrashResult, Finding
from kchaos.reports.etcd.words import count


def verdict_line(result: CrashResult) -> str:
    """Return the verdict in one line."""
    failed, noted = (sum(one.points for one in group) for group in (result.findings, result.notes))
    cuts = count(result.points, "power cut")
    if failed:
        text = f"failed after {failed:,} of {cuts}, for {count(len(result.findings), 'cause')}"
    else:
        text = f"started with every confirmed write after {result.points - noted:,} of {cuts}"
    outside = f"; {noted:,} more failed outside what etcd promises" if noted else ""
    return f"{result.verdict.upper()}: etcd {result.etcd} {text}{outside}"


def report(result: CrashResult, file: Path | None) -> str:
    """Return the whole result. ``file`` is where it was saved."""
    lines = [
        f"etcd {result.etcd}, seed {result.seed}: {count(result.requests, 'request')}, "
        f"{count(result.calls, 'system call')}, {count(result.states, 'disk state')}, {result.points:,} tried",
        "",
    ]
    for one in (*result.findings, *result.notes):
        lines += [*_finding(one), ""]
    lines += [f"incomplete: {one}" for one in result.incomplete]
    if file:
        lines.append(f"result: {file}")
    return "\n".join([*lines, verdict_line(result)])


def _finding(one: Finding) -> Iterator[str]:
    yield f"{'note' if one.assumption else f'{one.id} {one.name}'}: {one.message} ({count(one.points, 'power cut')})"
    rows = [
        ("power cut", f"during {one.during}, after the {one.after} (call {one.call:,})"),
        ("disk lost", one.lost),
        ("etcd said", one.etcd_said),
        ("no fault", one.assumption),
        ("kept in", one.folder),
    ]
    if not one.assumption:
        rows += [("start it" if at else "read it", command) for at, command in enumerate(one.commands)]
    yield from (f"  {label:<9}  {text}" for label, text in rows if text)
