"""Gives each cluster of `kchaos up` the logs of its components, and sends them on if a store is named."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from kchaos.engine.up.live import Live
from kchaos.engine.up.stage import Stage
from kchaos.models.logs.component_logs import ComponentLogs
from kchaos.models.logs.stand_ins import StandIns


@asynccontextmanager
async def attached(stage: Stage) -> AsyncIterator[Mapping[str, str]]:
    """Keep logs until the block ends."""

    def follow(live: Live) -> None:
        logs = ComponentLogs(live.control, live.cluster)
        live.containers.components = StandIns(logs, live.clock.real_s)
        logs.listen()

    stage.each_life(follow)
    yield {}
