"""Runs a saved scenario up to the moment of its finding, and hands the cluster over as it is then."""

from __future__ import annotations

import asyncio
import gc
import math
import threading
import time
from concurrent.futures import Future
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from kchaos.engine.inputs.files import reject_special_file
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.scenario_checks import load_system
from kchaos.engine.simulation.session import Outcome, Session, run
from kchaos.engine.up.boot import Booted
from kchaos.models.image import renumbered
from kchaos.models.rest.serving import serve
from kchaos.models.served.clock import Clock
from kchaos.properties.model_checks import downgrade_model_bugs

AFTER_S = 0.0001
"""The run stops this much after the finding, when all else of that instant has happened."""


class _Reached(Exception):
    """Leaves the session, wherever it is."""


def _stop() -> None:
    raise _Reached


def boot_replay(file: Path, port: int, speed: float, stack: ExitStack, revision: int = 0) -> Booted:
    """Run the scenario twice: to find its worst violation, and up to there. Raises InvalidScenario.

    All resourceVersions are later than ``revision``, which clients may have seen of another cluster.
    """
    scenario, system = load_system(file)
    booted = boot(system, scenario.seed)
    if revision:
        booted = booted._replace(image=renumbered(booted.image, revision))
    at_s, moment = _moment(run(system, booted, scenario))
    session = stack.enter_context(closing(Session(system, booted, scenario, properties=())))
    cluster = session.cluster
    cluster.world.loop.schedule(at_s + AFTER_S, _stop, (), None, background=True)
    with suppress(_Reached):
        session.follow()
        session.finish()
        cluster.run_for(2 * AFTER_S)
    faults = [one for one in cluster.recorder.so_far().marks("fault") if one.data["action"] == "injected"]
    fired_s = {one.data["step"]: one.t for one in faults}
    session.nemesis.disarm()
    serve(cluster.control, port=port)
    clock = Clock(math.ceil(cluster.world.epoch_s + cluster.world.loop.time()), math.floor(time.time()), speed)
    return Booted(cluster.control, cluster, clock, system, nemesis=session.nemesis, fired_s=fired_s, moment=moment)


async def boot_replay_aside(file: Path, port: int, speed: float, stack: ExitStack, revision: int) -> Booted:
    """Like :func:`boot_replay`, in a thread that holds up neither the clients nor the exit."""
    outcome: Future[Booted] = Future()
    outcome.set_running_or_notify_cancel()
    own, collecting = ExitStack(), gc.isenabled()

    def work() -> None:
        try:
            reject_special_file(file)
            outcome.set_result(boot_replay(file, port, speed, own, revision))
        except Exception as error:
            own.close()
            outcome.set_exception(error)

    threading.Thread(target=work, name="replay", daemon=True).start()
    try:
        booted = await asyncio.wrap_future(outcome)
    finally:
        if collecting:  # two worlds have switched it off and on, each unaware of the other
            gc.enable()
    stack.enter_context(own)
    return booted


def _moment(outcome: Outcome) -> tuple[float, str]:
    """Return when the worst finding begins, and what it is. It needs all steps, so it is not before the last."""
    began_s = next(one.t for one in outcome.run.marks("phase") if one.data["name"] == "chaos")
    fired = [one.t for one in outcome.run.marks("fault") if one.data["action"] == "injected"]
    at_s = max([began_s, *fired])
    found = downgrade_model_bugs(outcome.violations, outcome.scenario.steps)
    if not found:
        return at_s, f"the scenario has no finding, so this is its {'last step' if fired else 'start'}"
    prop, worst = min(found, key=lambda pair: (pair[1].severity.rank, pair[1].t))
    at_s = max(at_s, worst.t)
    return at_s, f"{at_s - began_s:.1f} s into the scenario, where {prop.id} begins. {worst.object}: {worst.summary}"
