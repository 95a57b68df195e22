"""Chooses the store of a test: memory, or a real etcd. Only the choice of etcd imports its libraries."""

from __future__ import annotations

import math
import sys
from collections.abc import Mapping, Sequence
from os import PathLike, fspath
from typing import Any

from kchaos.engine.campaign.sweep import parse_faults, sweep
from kchaos.engine.on_etcd.options import STORES, SYSTEM, EtcdOptions
from kchaos.engine.simulation.boot import Boot, System
from kchaos.engine.simulation.scenario_checks import check_now, kind_in_memory, refuse_etcd_fault, validated_system
from kchaos.engine.simulation.session import ClusterCheck, Session
from kchaos.errors import HarnessError, InvalidScenario
from kchaos.models.cluster import Cluster
from kchaos.models.faults.catalog import catalog
from kchaos.nemesis.fault import Kind
from kchaos.scenario import Scenario, Step

Choice = Mapping[str, Any]
"""Values by the names in ``CHOICES``. None means that one is not chosen."""
CHOICES = ("store", "etcd_backend", "etcd_members", "etcd_speed", "etcd_binary", "etcd_image")
RERUNS = 3
"""How often a failure on etcd is run again."""
_PROGRAMS = {"process": "etcd_binary", "containers": "etcd_image"}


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


def store_of(own: Choice, options: Choice | None = None, replayed: Scenario | None = None) -> Store:
    """Return the store that a test chooses, unless the session's options or a scenario to replay choose another.

    Raises InvalidScenario for a wrong choice, and HarnessError if etcd's libraries are missing.
    """
    own, given = _checked(own), _checked(options or {})
    if replayed is not None:
        given.setdefault("store", "etcd" if replayed.system == SYSTEM else "memory")
    chosen = {**own, **given}
    if chosen.pop("store", "memory") == "memory":
        if own.get("store") != "etcd" and (idle := [name for name in own if name != "store"]):
            raise InvalidScenario(f"{idle[0]} has no effect in memory", hint='add store="etcd", or leave it out')
        return Store()
    backend = chosen.get("etcd_backend", "process")
    for other, name in _PROGRAMS.items():
        if other != backend and chosen.pop(name, None) is not None and _PROGRAMS[backend] not in given:
            raise InvalidScenario(
                f"{name} is for the backend {other}, not {backend}",
                hint=f"choose {other} with etcd_backend or --kchaos-etcd-backend",
            )
    etcd = EtcdOptions(**{name.removeprefix("etcd_"): value for name, value in chosen.items()})
    try:
        from kchaos.engine.statemachine.etcd_store import EtcdStore

        return EtcdStore(etcd)
    except ModuleNotFoundError as error:
        command = f"{sys.executable} -m pip install 'kchaos[etcd]'"
        raise HarnessError(
            f"the store etcd needs Python packages that are not installed ({error.name}): {command}"
        ) from None


def _checked(choice: Choice) -> dict[str, Any]:
    found = {name: fspath(one) if isinstance(one, PathLike) else one for name, one in choice.items() if one is not None}
    for name, value in found.items():
        valid, wanted = {
            "store": (value in STORES, " or ".join(STORES)),
            "etcd_backend": (value in tuple(_PROGRAMS), " or ".join(_PROGRAMS)),
            "etcd_members": (type(value) is int, "1, 3 or 5"),
            "etcd_speed": (type(value) in (int, float), "a number"),
        }.get(name, (isinstance(value, str) and bool(value), "its name"))
        if not valid:
            raise InvalidScenario(f"{name} is {value!r}", hint=f"write {wanted}")
    return found


def check_reruns(reruns: object) -> None:
    """Raise InvalidScenario unless this is a number of reruns."""
    if type(reruns) is not int or reruns < 1:
        raise InvalidScenario(f"reruns is {reruns!r}", hint="write a whole number, 1 or more")
