"""`kchaos etcd wal` says what etcd will make of a data directory."""

from __future__ import annotations

import json
from pathlib import Path

import click
import msgspec

from kchaos.commands.extras import require_extra
from kchaos.reports.etcd.wal import report


def wal(directory: Path, wal_dir: Path | None, version: str | None, alone: bool, as_json: bool) -> int:
    """Run `kchaos etcd wal` and return the exit code."""
    require_extra("etcd", ("google_crc32c",))
    from kchaos.commands.wal_workers import scan_all
    from kchaos.wal.directory import examine

    found = examine(directory, wal_dir, version, alone, scan_all)
    click.echo(json.dumps(msgspec.to_builtins(found), indent=2) if as_json else report(found))
    return found.exit_code
