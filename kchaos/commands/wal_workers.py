"""Reads the segments of a large WAL on several processors."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from kchaos.engine.support.cpu_count import processors
from kchaos.engine.support.local_pool import LocalPool
from kchaos.engine.support.pool import in_order
from kchaos.errors import KchaosError
from kchaos.wal.directory import scan_file
from kchaos.wal.events import Segment

SEGMENTS_EACH = 2
"""What a worker must have to be worth its start."""


def scan_all(paths: Sequence[Path]) -> list[Segment]:
    """Return the segments in order. One that a worker can't read is read here, which raises the reason."""
    count = min(processors(), len(paths) // SEGMENTS_EACH)
    if count < 2:
        return [scan_file(path) for path in paths]
    with closing(LocalPool(count)) as pool:
        answers = in_order(pool, _try, None, paths)
        return [found or scan_file(path) for path, found in zip(paths, answers, strict=True)]


def _try(_: None, path: Path) -> Segment | None:
    try:
        return scan_file(path)
    except (OSError, KchaosError):
        return None
