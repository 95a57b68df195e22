"""Runs of `kchaos run`, `operator` and `etcd` on the dashboard.

In the run's process, ``of_*`` turn its progress into ``news``, which the ``publisher`` hands to a ``courier`` process.
In `kchaos up`, the ``route`` puts them on the ``board``, and ``pages`` shows that.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kchaos.dashboard.server import Dashboard
    from kchaos.engine.up.stage import Stage
    from kchaos.server.caller import Caller

PATH = "/kchaos/runs"


def attach(dashboard: Dashboard, stage: Stage) -> None:
    """Take the news of runs. Nothing more is imported until the first one comes."""

    async def answer(caller: Caller) -> None:
        from kchaos.dashboard.runs.route import take

        await take(dashboard, stage, caller)

    stage.add_route(PATH, answer)
