"""Writes a running cluster to its folder: every few seconds if it has changed, and at the end."""

from __future__ import annotations

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor

import msgspec

from kchaos.engine.up.live import LOG, Live
from kchaos.engine.up.state import Saved, StateFolder, encoded, saved_pods
from kchaos.errors import HarnessError
from kchaos.models.apiserver.store import Event

EVERY_S = 5.0
SHARE = 0.05
"""A large cluster is saved less often, so that saving takes no more than this part of the time."""


class Saver:
    """``base`` has what does not change while the cluster runs."""

    def __init__(self, folder: StateFolder, live: Live, base: Saved) -> None:
        self._folder = folder
        self._live = live
        self._base = base
        self._changed = False
        self._thread = ThreadPoolExecutor(1, "save")
        live.control.store.subscribe(self._committed)

    def _committed(self, event: Event) -> None:
        if event.type != "MODIFIED" or event.resource != "leases":
            self._changed = True

    async def run(self) -> None:
        """Save until cancelled. A failure is logged once, and tried again."""
        took_s, failing = 0.0, False
        while True:
            await asyncio.sleep(max(EVERY_S, took_s / SHARE))
            if self._changed or failing:
                self._changed, began = False, time.monotonic()
                try:
                    await asyncio.wrap_future(self._thread.submit(self._write, self._snapshot(False)))
                    failing = False
                except HarnessError as error:
                    if not failing:
                        LOG.warning("warning: %s", error)
                    failing = True
                took_s = time.monotonic() - began

    def save(self, final: bool) -> None:
        """Save now, after any write that is under way. Raises HarnessError."""
        self._thread.submit(self._write, self._snapshot(final)).result()

    def close(self) -> None:
        """Save for the last time. Raises HarnessError."""
        with self._thread:
            self.save(final=True)

    def _snapshot(self, final: bool) -> Saved:
        control, cluster = self._live.control, self._live.cluster
        store = control.store.image()
        found = msgspec.structs.replace(
            self._base, final=final, at_s=control.world.loop.time(), revision=store.revision, tables=store.tables
        )
        if cluster is None:
            return found
        up = [node for node in cluster.node_names() if cluster.world.hosts[node].up]
        pods = {node: saved_pods(cluster.kubelets[node].pod_states) for node in up}
        numbers = dict(cluster.machines.numbers)
        return msgspec.structs.replace(found, topology=cluster.topology, numbers=numbers, pods=pods)

    def _write(self, saved: Saved) -> None:
        try:
            self._folder.write(encoded(saved, self._live.clock))
        except OSError as error:
            why = error.strerror or error
            raise HarnessError(f"can't save the cluster in {self._folder.path}: {why}; the last save stays") from error
