"""Keeps a result and the disk state of each finding, in a new folder so that nothing is overwritten."""

from __future__ import annotations

import itertools
import shlex
from collections.abc import Mapping
from pathlib import Path

from msgspec.structs import replace

from kchaos.engine.crash.result import CrashResult, Finding
from kchaos.engine.crash.search import Case
from kchaos.real import file_tree
from kchaos.real.leases import remove


def keep(result: CrashResult, cases: Mapping[str, Case], program: str, out: Path) -> tuple[CrashResult, Path]:
    """Return the result with its folders and commands, and its file. Raises OSError, and then keeps nothing."""
    folder = next(path for number in itertools.count(1) if not (path := out / f"run-{number}").exists())
    folder.mkdir(parents=True)

    def kept(findings: tuple[Finding, ...], word: str) -> tuple[Finding, ...]:
        return tuple(_kept(one, cases[one.root], program, folder / f"{word}-{n}") for n, one in enumerate(findings, 1))

    try:
        result = replace(result, findings=kept(result.findings, "finding"), notes=kept(result.notes, "note"))
        (folder / "result.json").write_bytes(result.to_json())
    except BaseException:  # Ctrl-C included
        remove(folder)
        raise
    return result, folder / "result.json"


def _kept(finding: Finding, case: Case, program: str, folder: Path) -> Finding:
    folder.mkdir()
    data, address = folder / "data", case.trials.recording.address
    file_tree.write(case.trials.tree(case.point), data)
    (folder / "etcd.log").write_text(case.log, encoding="utf-8")
    commands = [shlex.join(["kchaos", "etcd", "wal", str(data)])]
    start = [program, *address.flags(data)]
    if leader := case.trials.leader(case.point):
        file_tree.write(leader.tree, folder / "leader")
        commands.append(shlex.join([program, *leader.address.flags(folder / "leader")]) + " &")
        start += address.joins(leader.address)
    return replace(finding, folder=str(folder), commands=(*commands, shlex.join(start)))
