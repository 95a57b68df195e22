"""Counts the bytes of Raft messages on open connections, from the metrics of the sending and the receiving member.

Toxiproxy counts a connection's bytes only when it ends, and a peer stream lives for hours. etcd counts each message
(``etcd_network_peer_sent_bytes_total{To}``, ``…_received_bytes_total{From}``, on its client port). The difference is
what the link holds or has dropped. A member that is down keeps its last counts, and continues from them after a
restart.
"""

from __future__ import annotations

import json
import re
import urllib.request
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException

from kchaos.real.cluster import LinkBytes

TIMEOUT_S = 1.0
_SAMPLE = re.compile(
    r'^etcd_network_peer_(sent|received)_bytes_total\{(?:To|From)="([0-9a-f]+)"\} (\S+)$', re.MULTILINE
)
# members are local: ignore proxy settings
_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
Counts = Mapping[tuple[str, str], int]


def parse(text: str) -> Counts:
    """Return (sent or received, the peer's id in hex) -> bytes of a page of etcd's metrics."""
    return {(which, peer): int(float(value)) for which, peer, value in _SAMPLE.findall(text)}


class Traffic:
    """The counters of a cluster; ``endpoints``: where each member serves clients, host:port."""

    def __init__(self, endpoints: Mapping[str, str]) -> None:
        self._endpoints = dict(endpoints)
        self._ids: dict[str, str] = {}
        self._last: dict[str, Counts] = {name: {} for name in endpoints}
        self._before: dict[str, dict[tuple[str, str], int]] = {name: {} for name in endpoints}

    def __call__(self) -> Mapping[tuple[str, str], LinkBytes]:
        """Poll all members. Pairs of members that never responded have no bytes."""
        # in parallel, because the counts of two members are compared
        with ThreadPoolExecutor(len(self._endpoints), "traffic") as pool:
            list(pool.map(self._poll, self._endpoints))
        names = list(self._endpoints)
        return {
            (a, b): LinkBytes(self._sum(a, "sent", b), self._sum(b, "received", a))
            for a in names
            for b in names
            if a != b
        }

    def _sum(self, name: str, which: str, peer: str) -> int:
        key = which, self._ids.get(peer, "")
        return self._last[name].get(key, 0) + self._before[name].get(key, 0)

    def _poll(self, name: str) -> None:
        base = f"http://{self._endpoints[name]}"
        try:
            if name not in self._ids:
                request = urllib.request.Request(f"{base}/v3/maintenance/status", data=b"{}")
                with _OPENER.open(request, timeout=TIMEOUT_S) as response:
                    self._ids[name] = f"{int(json.load(response)['header']['member_id']):x}"
            with _OPENER.open(f"{base}/metrics", timeout=TIMEOUT_S) as response:
                now = parse(response.read().decode())
        except (OSError, HTTPException, ValueError):  # cut off, down, paused or starting: keep its last counts
            return
        last, before = self._last[name], self._before[name]
        for key, value in last.items():
            if now.get(key, 0) < value:  # the member has restarted
                before[key] = before.get(key, 0) + value
        self._last[name] = now
