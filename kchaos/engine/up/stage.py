"""What `kchaos up` serves. It outlives a change of cluster, so the dashboard, metrics and logs attach to it."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from kchaos.engine.up.boot import Booted
from kchaos.engine.up.live import Live
from kchaos.pki.served import Pki
from kchaos.server.handler import OWN, Page

if TYPE_CHECKING:
    from kchaos.engine.up.faults import Faults


class Stage:
    """All of it is called on ``live.loop``."""

    def __init__(
        self, live: Live, booted: Booted, url: str, kubeconfig: Path, pki: Pki, warn: Callable[[str], None]
    ) -> None:
        self.live = live
        """The cluster of now. A return to a moment and a replay replace it, so never keep it."""
        self.url, self.kubeconfig, self.pki, self.warn = url, kubeconfig, pki, warn
        self.routes: dict[str, Page] = {}
        self._booted = booted
        self._faults: Faults | None = None
        self._followers: list[Callable[[Live], None]] = []

    @property
    def faults(self) -> Faults:
        """The faults of the cluster of now."""
        if self._faults is None:
            from kchaos.engine.up.faults import Faults  # the catalog takes long to import

            self._faults = Faults(self.live, self._booted)
        return self._faults

    @property
    def speed(self) -> float:
        """How many times as fast as real time the cluster runs, unless it is paused."""
        return self.live.clock.speed

    def each_life(self, callback: Callable[[Live], None]) -> None:
        """Call back with the cluster of now, and with each later one before it runs."""
        self._followers.append(callback)
        callback(self.live)

    def add_route(self, prefix: str, handler: Page) -> None:
        """Answer ``prefix``, such as /kchaos/metrics, and the paths below it, on the API's port.

        The handler authenticates the caller itself, and may raise ApiError. It works while the API servers are down.
        """
        if not prefix.startswith(OWN):
            raise ValueError(f"{prefix} is not below {OWN}")
        self.routes[prefix.rstrip("/")] = handler
