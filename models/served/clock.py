"""Converts between the cluster's wall clock, which may run fast or stem from a replay, and real time."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import lru_cache, partial

MICRO = 1_000_000
FAST_FOR_S = 10 * 365 * 86_400
"""Later instants are only shifted, so that the year 3000 still has four digits on the cluster's clock."""
LAST_S = 221_845_392_000
"""The year 9000. Later instants mean "never", and are the same on both clocks."""
_UNIX = datetime(1970, 1, 1, tzinfo=UTC)
_STAMP = re.compile(r"[2-8]\d{3}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(?:Z|[+-]\d\d:\d\d)", re.ASCII)
_SPEED_UNIT = 1000


class Clock:
    """The cluster's clock shows ``cluster_s`` at ``real_s`` (epoch seconds), and from then on runs ``speed`` times as
    fast. Before, both ran at the same rate.

    The relation never changes, and a real instant survives the way to the cluster's clock and back.
    """

    def __init__(self, cluster_s: int, real_s: int, speed: float = 1.0) -> None:
        self._speed = round(speed * _SPEED_UNIT)  # whole numbers keep the way back exact
        self.speed = self._speed / _SPEED_UNIT
        self._cluster_s, self._real_s = cluster_s, real_s
        self.is_real = cluster_s == real_s and self.speed == 1.0
        """Whether both clocks are the same."""
        self.real_stamp: Callable[[str], str] = lru_cache(16384)(partial(_converted, self._real_us, False))
        """Return a timestamp of the cluster in real time. Other text is returned as it is."""
        self.cluster_stamp: Callable[[str], str] = partial(_converted, self._cluster_us, True)
        """Return a timestamp in real time on the cluster's clock. Other text is returned as it is."""

    def cluster_s(self, real_s: float) -> float:
        """Return what the cluster's clock shows at a real time of the next years."""
        since_s = real_s - self._real_s
        return self._cluster_s + (since_s * self.speed if since_s > 0 else since_s)

    def real_s(self, cluster_s: float) -> float:
        """Return when the cluster's clock shows a time."""
        since_s = cluster_s - self._cluster_s
        return self._real_s + (since_s / self.speed if since_s > 0 else since_s)

    def seen_by_hosts(self, true_s: Callable[[], float]) -> Callable[[float], float]:
        """Return ``real_s`` for what a host's clock shows now. Its skew from ``true_s`` is the same at any speed."""
        if self.is_real:
            return float
        return lambda wall_s: self.real_s(now_s := true_s()) + wall_s - now_s

    def _cluster_us(self, real_us: int) -> int:
        since = real_us - self._real_s * MICRO
        fast = min(max(since, 0), FAST_FOR_S * MICRO)
        return self._cluster_s * MICRO + since - fast - (-fast * self._speed // _SPEED_UNIT)

    def _real_us(self, cluster_us: int) -> int:
        since = cluster_us - self._cluster_s * MICRO
        fast = min(max(since, 0), FAST_FOR_S * MICRO * self._speed // _SPEED_UNIT)
        return self._real_s * MICRO + since - fast + fast * _SPEED_UNIT // self._speed


def _converted(convert: Callable[[int], int], round_up: bool, text: str) -> str:
    found = _STAMP.fullmatch(text)
    if found is None:
        return text
    try:
        micros = convert((datetime.fromisoformat(text) - _UNIX) // timedelta(microseconds=1))
    except ValueError:  # such as month 13: the API server says so
        return text
    if micros >= LAST_S * MICRO:
        return text
    if found[1]:
        return (_UNIX + timedelta(microseconds=micros)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    whole = -(-micros // MICRO) if round_up else micros // MICRO
    return (_UNIX + timedelta(seconds=whole)).strftime("%Y-%m-%dT%H:%M:%SZ")
