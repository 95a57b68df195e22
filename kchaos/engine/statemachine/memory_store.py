"""The store in memory, as tests use it."""

from __future__ import annotations

import math
from collections.abc import Sequence

from kchaos.engine.campaign.sweep import parse_faults, sweep
from kchaos.engine.simulation.boot import Boot, System
from kchaos.engine.simulation.scenario_checks import check_now, kind_in_memory, refuse_etcd_fault, validated_system
from kchaos.engine.simulation.session import ClusterCheck, Session
from kchaos.models.cluster import Cluster
from kchaos.models.faults.catalog import catalog
from kchaos.nemesis.fault import Kind
from kchaos.scenario import Scenario, Step


class Store:
    """What a test does differently on each store. This class is the store in memory."""

    real = False
    subfolder = ""
    """Where in a test's corpus folder the failures are. No store sees those of another."""
    longest_wait_s = math.inf
    """The limit for the waits of a state machine's built-in rules."""

    def kind(self, name: str) -> Kind[Cluster]:
        """Return a fault. Raises InvalidScenario if this store has none of that name."""
        return kind_in_memory(name)

    def faults(self, names: str | None) -> list[str]:
        """Expand names and groups of faults; None gives the default ones. Raises InvalidScenario."""
        for name in names.split(",") if names else ():
            refuse_etcd_fault(name.strip())
        return parse_faults(names, catalog())

    def menu(self, names: Sequence[str], system: System, booted: Boot) -> tuple[Step, ...]:
        """Return a step for each fault and each of its targets."""
        return tuple(steps[0] for steps in sweep(system, booted, names).level1 if steps)

    def least_s(self, step: Step) -> float:
        """Return how long a fault of the store itself must last to be felt; 0 for any other step."""
        return 0.0

    def system_of(self, scenario: Scenario) -> System:
        """Validate a saved scenario and return its system. Raises InvalidScenario."""
        return validated_system(scenario)

    def start(self, system: System, booted: Boot, scenario: Scenario, look: ClusterCheck | None = None) -> Session:
        """Start a run, which the caller must close."""
        return Session(system, booted, scenario, look=look)

    def check(self, step: Step, system: System, session: Session) -> None:
        """Raise InvalidScenario if a step cannot run now."""
        check_now(step, system, session.cluster.control.store)
