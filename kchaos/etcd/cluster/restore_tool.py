"""Finds and runs the program that restores a snapshot: etcdutl, or etcdctl for etcd 3.4."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from kchaos.errors import HarnessError
from kchaos.etcd.cluster.binaries import environment
from kchaos.etcd.cluster.launch import minor
from kchaos.etcd.cluster.logs import reason

WITHIN_S = 120.0


def name_for(version: str) -> str:
    """Return the name of the program for a version of etcd."""
    return "etcdutl" if minor(version) >= (3, 5) else "etcdctl"


def missing(version: str) -> str:
    """Say what to install."""
    name = name_for(version)
    return f"restoring needs {name} {version}: put it beside etcd or on PATH, named {name} or {name}-{version}"


def find(etcd: str, version: str) -> str:
    """Return the path of a program of etcd's minor version, beside ``etcd`` or on PATH; "" if there is none."""
    plain = name_for(version)
    for name in (f"{plain}-{version}", plain):
        for path in (shutil.which(name, path=Path(etcd).parent), shutil.which(name)):
            if path and minor(_run(path, "version").stdout.partition("version:")[2]) == minor(version):
                return path
    return ""


def run(tool: str, snapshot: Path, folder: Path, flags: Sequence[str]) -> None:
    """Make a member's data directory from a snapshot. Raises HarnessError."""
    ran = _run(tool, "snapshot", "restore", str(snapshot), "--data-dir", str(folder), *flags)
    if ran.returncode:
        raise HarnessError(f"{tool} could not restore the snapshot: {reason(ran.stdout + ran.stderr)}")


def _run(*command: str) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            env={name: value for name, value in environment().items() if not name.startswith("ETCDCTL_")},
            timeout=WITHIN_S,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise HarnessError(f"{command[0]} could not be run ({error}): install it again, or remove it") from error
