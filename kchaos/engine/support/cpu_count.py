"""How many processors this process may use: those that the system lets it run on, and what its container is allowed."""

from __future__ import annotations

import math
import os
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

CGROUPS = Path("/sys/fs/cgroup")
OWN = Path("/proc/self/cgroup")
"""Which control groups this process is in (cgroups(7)): ``0::/path`` of version 2, ``4:cpu,cpuacct:/path`` of version 1."""


def processors(root: Path = CGROUPS, own: Path = OWN) -> int:
    """Return how many processes can work at the same time, at least 1."""
    return max(1, min([_schedulable(), *(math.ceil(one) for one in quotas(root, own))]))


def _schedulable() -> int:
    """Return the processors that the scheduler may give this process (taskset, cpusets)."""
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def quotas(root: Path, own: Path) -> Iterator[float]:
    """Yield the processor time per second that each control group above this process allows; groups without a limit yield nothing."""
    try:
        rows = own.read_text(encoding="utf-8").splitlines()
    except OSError:  # no Linux, or /proc is hidden
        return
    for row in rows:
        _, _, rest = row.partition(":")
        controllers, _, path = rest.partition(":")
        if controllers and "cpu" not in controllers.split(","):
            continue
        base = root / "cpu" if controllers else root
        place = PurePosixPath(path.strip("/"))
        for group in dict.fromkeys((base / place, *(base / above for above in place.parents), base)):
            found = _quota(group) if controllers else _maximum(group)
            if found is not None:
                yield found


def _maximum(group: Path) -> float | None:
    """Return what version 2 says: ``150000 100000`` are one and a half processors, ``max 100000`` is no limit."""
    words = _read(group / "cpu.max").split()
    return int(words[0]) / int(words[1]) if len(words) == 2 and words[0] != "max" else None


def _quota(group: Path) -> float | None:
    quota, period = _read(group / "cpu.cfs_quota_us"), _read(group / "cpu.cfs_period_us")
    return int(quota) / int(period) if quota and period and int(quota) > 0 else None


def _read(path: Path) -> str:
    try:
        return path.read_text(encoding="ascii").strip()
    except OSError:
        return ""
