"""Cluster IPs and node ports of Services."""

from __future__ import annotations

import random
from collections.abc import Callable

from kchaos.models.api.tree import Obj
from kchaos.models.apiserver import strategy
from kchaos.models.apiserver.store import StoreView


class ServiceAllocator:
    """Gives each Service its cluster IP and node ports."""

    def __init__(self, rng: Callable[[], random.Random]) -> None:
        self._lean = strategy.ServiceAllocator(rng)

    def allocate(self, new: Obj, old: Obj | None, store: StoreView) -> Obj:
        """Return ``new`` with its addresses and ports. Call it before ``prepare_create`` or ``prepare_update``."""
        return self._lean.allocate(new, store)
