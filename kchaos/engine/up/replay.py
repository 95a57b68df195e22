"""Runs a saved scenario up to the moment of its finding, and hands the cluster over as it is then."""

from __future__ import annotations

import math
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.scenario_checks import load_system
from kchaos.engine.simulation.session import Outcome, Session, run
from kchaos.engine.up.boot import Booted
from kchaos.models.rest.serving import serve
from kchaos.models.served.clock import Clock
from kchaos.properties.model_checks import downgrade_model_bugs

AFTER_S = 0.0001
"""The run stops this much after the finding, when all else of that instant has happened."""


class _Reached(Exception):
    """Leaves the session, wherever it is."""


def _stop() -> None:
    raise _Reached


def boot_replay(file: Path, port: int, speed: float, stack: ExitStack) -> Booted:
    """Run the scenario twice: to find its worst violation, and up to there. Raises InvalidScenario."""
    scenario, system = load_system(file)
    booted = boot(system, scenario.seed)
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
