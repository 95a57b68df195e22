"""`kchaos run --store etcd` from manifests to result. The caller writes the files."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

import msgspec

from kchaos.engine.modes.on_etcd.etcd import RealEtcd
from kchaos.engine.modes.on_etcd.options import EtcdOptions
from kchaos.engine.modes.on_etcd.result import result_of
from kchaos.engine.modes.on_etcd.rounds import choose_faults, drive, plan
from kchaos.engine.modes.on_etcd.session import EtcdSession
from kchaos.engine.preparation import prepare
from kchaos.engine.request import RunRequest
from kchaos.engine.results.result import Result
from kchaos.errors import HarnessError, InvalidScenario
from kchaos.harness.system.signals import handling_signals
from kchaos.history.record import Entry, Run
from kchaos.scenario import Scenario

DEFAULT_S = 60.0
MAX_NODES = 200
"""Every node's heartbeat is a real write."""


class EtcdRunOutput(NamedTuple):
    """The result, both histories, the steps as a scenario, and the members' logs by name."""

    result: Result
    run: Run
    etcd_run: Run
    scenario: Scenario
    logs: dict[str, str]
    stopped: KeyboardInterrupt | HarnessError | None
    """What ended the run early. The caller raises it after saving the rest."""


def execute(
    request: RunRequest,
    options: EtcdOptions,
    tell: Callable[[str], None] = lambda _: None,
    of_etcd: Callable[[Entry], None] | None = None,
    of_cluster: Callable[[Entry], None] | None = None,
) -> EtcdRunOutput:
    """Deploy an application on a new etcd, disturb both, and judge.

    ``tell`` gets a line of progress, and the other two each entry of the two histories.
    Raises InvalidScenario or HarnessError if it cannot get as far as the first fault.
    """
    if request.budget.examples is not None:
        raise InvalidScenario("the budget of a run on etcd is a time", hint="write for example 60s or 10m")
    names = choose_faults(request.faults, options)
    interrupts: list[KeyboardInterrupt] = []
    with handling_signals(interrupts):
        etcd = RealEtcd(options, interrupts)
        try:
            etcd.recorder.listeners += [of_etcd] if of_etcd is not None else []
            return _execute(request, etcd, names, tell, of_cluster)
        finally:
            etcd.close()


def _execute(
    request: RunRequest,
    etcd: RealEtcd,
    names: list[str],
    tell: Callable[[str], None],
    of_cluster: Callable[[Entry], None] | None,
) -> EtcdRunOutput:
    tell("starting etcd and deploying")
    prepared = prepare(request)
    system, seconds = prepared.system, request.budget.seconds or DEFAULT_S
    if len(system.topology.nodes) > MAX_NODES:
        raise InvalidScenario(
            f"{len(system.topology.nodes)} nodes are too many for a run on etcd",
            hint=f"use --nodes {MAX_NODES} or fewer",
        )
    scenario = Scenario(seed=request.seed, topology=msgspec.to_builtins(system.topology), inputs=dict(system.inputs))
    session = EtcdSession(system, prepared.booted, scenario, etcd)
    session.cluster.recorder.listeners += [of_cluster] if of_cluster is not None else []
    began_s = etcd.bridge.now()

    def progress() -> None:
        last = session.scenario.steps[-1]
        tell(
            f"{etcd.bridge.now() - began_s:.0f} of {seconds:.0f} s: revision {session.control.store.revision:,}, "
            f"{etcd.poller.elections} elections; {last.do} of {last.args['target']}"
        )

    stopped: KeyboardInterrupt | HarnessError | None = None
    try:
        try:
            drive(session, plan(request.seed, names, system, session.booted, etcd.options), seconds, progress)
            tell("healing, settling and checking")
            outcome = session.finish()
        except (KeyboardInterrupt, HarnessError) as error:
            stopped = error if isinstance(error, KeyboardInterrupt) else etcd.members.disturbed() or error
            outcome = session.break_off(str(stopped) or "interrupted")
        result = result_of(request, prepared, session, outcome, names, interrupted=stopped is not None)
        logs = {member: etcd.cluster.log(member) for member in etcd.cluster.members}
        return EtcdRunOutput(result, outcome.run, session.etcd_run, outcome.scenario, logs, stopped)
    finally:
        session.close()
