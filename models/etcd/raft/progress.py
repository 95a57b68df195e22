"""What a leader knows of one follower's log, and how much it may send (paper 5.3; thesis 10.2.2)."""

from __future__ import annotations

from bisect import bisect_right

PROBING, STREAMING, AWAITING_SNAPSHOT = "probing", "streaming", "awaiting-snapshot"


class Progress:
    """While probing, one append is under way; while streaming, a window of them; during a snapshot, none."""

    __slots__ = ("heard", "in_flight", "match", "mode", "next", "nudged", "paused", "snapshot", "spared", "told_commit")

    def __init__(self, next_: int, *, heard: bool) -> None:
        self.match, self.next = 0, next_
        self.heard = heard
        """It answered since the last check of the quorum."""
        self.told_commit = 0
        self.spared = False
        """Set by the shell for one that need not hear of a commit before the next append."""
        self._enter(PROBING)

    def _enter(self, mode: str) -> None:
        self.mode = mode
        self.paused = False
        self.nudged = False
        """An append is due even without entries: its reply shows whether earlier ones were lost."""
        self.snapshot = 0
        self.in_flight: list[int] = []
        """The last position of each append that awaits its reply."""

    def probe(self, next_: int) -> None:
        """Look for the place where the logs match, from `next_` down."""
        self._enter(PROBING)
        self.next = max(next_, self.match + 1)
        self.told_commit = min(self.told_commit, self.next - 1)

    def await_snapshot(self, position: int) -> None:
        """Send nothing until the snapshot has arrived or failed."""
        self._enter(AWAITING_SNAPSHOT)
        self.snapshot = position

    def accept(self, position: int, log_start: int) -> None:
        """Note that the follower holds the leader's log up to `position`."""
        if position < self.match:
            return
        self.match = position
        if self.mode == STREAMING:
            del self.in_flight[: bisect_right(self.in_flight, position)]
            self.next = max(self.next, position + 1)
        elif self.mode == PROBING or position >= log_start:
            self._enter(STREAMING)
            self.next = position + 1

    def refuse(self, position: int, may_match: int) -> None:
        """Step back after a refused append, unless the refusal is an old one."""
        if self.mode == STREAMING and position > self.match:
            self.probe(self.match + 1)
        elif self.mode == PROBING and position == self.next - 1:
            self.probe(min(position, may_match + 1))
