"""Runs the shrinker's candidates, and shrinks the system itself: fewer objects, nodes and replicas.

Each smaller system needs its own boot, so these passes come after those over the steps.
"""

from __future__ import annotations

import math
import re
from collections import OrderedDict
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

import msgspec

from kchaos.canonical import digest
from kchaos.check.property import Property, Severity, Violation
from kchaos.engine.findings.shrink import STEPS, TRIES, Pass, Shrunk, TrialResult, shrink, without_chunks
from kchaos.engine.simulation.boot import Boot, System, boot
from kchaos.engine.simulation.scenario_checks import validated_system
from kchaos.engine.simulation.session import ClusterCheck, run
from kchaos.errors import InvalidScenario
from kchaos.models.api.ids import object_id
from kchaos.models.api.tree import Obj
from kchaos.models.api.workloads import SCALED
from kchaos.scenario import Scenario

CACHE_SIZE = 4
"""Booted systems to cache: enough for a few seeds and shapes of one application."""
_NUMBER = re.compile(r"\d+")
_GENERATED = re.compile(r"((-[a-z0-9]{8,10})?-[a-z0-9]{5}|-\d+)$")
"""The suffix that controllers add to a pod's name: a hash and random letters, random letters, or a number."""


class SystemCache:
    """An LRU cache of booted systems, by topology, inputs and seed."""

    def __init__(self, kept: int = CACHE_SIZE) -> None:
        self._kept = kept
        self._cache: OrderedDict[tuple[str, int], tuple[System, Boot]] = OrderedDict()

    def add(self, scenario: Scenario, system: System, booted: Boot) -> None:
        """Cache a system that is already booted."""
        self._cache[self._key(scenario)] = (system, booted)
        while len(self._cache) > self._kept:
            self._cache.popitem(last=False)

    def of(self, scenario: Scenario) -> tuple[System, Boot]:
        """Return the booted system of a scenario. Raises InvalidScenario."""
        key = self._key(scenario)
        found = self._cache.get(key)
        if found is None:
            system = validated_system(scenario)
            self.add(scenario, system, boot(system, scenario.seed))
            return self._cache[key]
        self._cache.move_to_end(key)
        return found

    @staticmethod
    def _key(scenario: Scenario) -> tuple[str, int]:
        return digest([scenario.topology, scenario.inputs]), scenario.seed


class ShrinkGoal(NamedTuple):
    """The violation that a smaller scenario must reproduce: same property, object and root, at least as severe."""

    id: str
    object: str
    severity: Severity
    root: str | None
    """None matches any root. Info violations share one, and with a fault less may become errors with their own."""
    reason: str | None = None
    """The violation's advice without numbers. None matches any advice."""
    no_worse: bool = False
    """Also reject more severe violations, because the verdict is already decided."""

    @classmethod
    def of(cls, prop: Property, violation: Violation) -> ShrinkGoal:
        """Return the criteria for reproducing a violation."""
        root = None if violation.severity is Severity.INFO else violation.root or violation.object
        return cls(prop.id, violation.object, violation.severity, root)

    def best(self, violations: Sequence[tuple[Property, Violation]]) -> Violation | None:
        """Return the worst matching violation. Pod names are generated, so any pod of the same owner matches."""
        worst = self.severity.rank if self.no_worse else 0
        found = [
            violation
            for prop, violation in violations
            if prop.id == self.id
            and worst <= violation.severity.rank <= self.severity.rank
            and _same(violation.object, self.object)
            and (self.root is None or _same(violation.root or violation.object, self.root))
            and self.reason in (None, _reason(violation))
        ]
        return min(found, key=lambda one: one.severity.rank, default=None)

    def with_reason(self, violations: Sequence[tuple[Property, Violation]]) -> ShrinkGoal:
        """Narrow the goal to the reason of the worst matching violation."""
        found = self.best(violations)
        return self._replace(reason=_reason(found)) if found is not None else self


def _reason(violation: Violation) -> str:
    return _NUMBER.sub("#", violation.advice)


def _same(one: str, other: str) -> bool:
    return one == other or (
        one.startswith("Pod/") and other.startswith("Pod/") and _GENERATED.sub("", one) == _GENERATED.sub("", other)
    )


class _Trials:
    """Runs candidates, and adds up the virtual time that they take."""

    def __init__(self, systems: SystemCache, look: ClusterCheck | None) -> None:
        self._systems = systems
        self._look = look
        self.virtual_s = 0.0

    def attempt(self, wanted: ShrinkGoal, needed: set[str], candidate: Scenario) -> TrialResult:
        """Run a candidate. It counts as not failing if it lacks a ``needed`` object or is invalid."""
        if not needed <= _object_ids(candidate):
            return TrialResult(False)
        try:
            system, booted = self._systems.of(candidate)
            outcome = run(system, booted, candidate, look=self._look)
        except InvalidScenario:
            return TrialResult(False)
        self.virtual_s += outcome.virtual_s
        return TrialResult(wanted.best(outcome.violations) is not None, outcome.deviations)


def _object_ids(scenario: Scenario) -> set[str]:
    return {object_id(one) for one in scenario.inputs.get("objects", ())}


def shrink_scenario(
    scenario: Scenario,
    wanted: ShrinkGoal,
    systems: SystemCache | None = None,
    *,
    tries: int = TRIES,
    virtual_s: float = math.inf,
    steps: bool = True,
    whole: bool = True,
    stop: Callable[[], bool] = lambda: False,
    look: ClusterCheck | None = None,
) -> Shrunk:
    """Return the smallest scenario that reproduces ``wanted``: shrink the ``steps``, then the ``whole`` system.

    The resulting steps also fail on the original system. A smaller system must fail for the same reason: with fewer
    replicas, a PDB may block a drain for a different one. Pass ``look`` if that check found the violation.
    No candidate starts once the earlier ones have taken ``virtual_s`` together.
    """
    known = systems or SystemCache()
    trials = _Trials(known, look)
    needed = {wanted.object} & _object_ids(scenario)
    found = Shrunk(scenario, 0, True)
    for passes in ((STEPS,) if steps else ()) + ((SYSTEM,) if whole else ()):
        if found.stopped is not None:
            break
        if passes is SYSTEM and wanted.reason is None:
            wanted = wanted.with_reason(run(*known.of(found.scenario), found.scenario, look=look).violations)
        more = shrink(
            found.scenario,
            partial(trials.attempt, wanted, needed),
            passes=passes,
            tries=tries - found.tried,
            stop=lambda: trials.virtual_s >= virtual_s or stop(),
        )
        found = Shrunk(more.scenario, found.tried + more.tried, found.finished and more.finished, more.stopped)
    return found


def _with_inputs(scenario: Scenario, **changed: Any) -> Scenario:
    return msgspec.structs.replace(scenario, inputs={**scenario.inputs, **changed})


def fewer_objects(scenario: Scenario) -> Iterator[Scenario]:
    """Yield the scenario with fewer objects under test, then with fewer context objects."""
    for field in ("objects", "context"):
        objects: list[Obj] = list(scenario.inputs.get(field, ()))
        for left in without_chunks(objects):
            if left or field == "context":
                yield _with_inputs(scenario, **{field: list(left)})


def fewer_nodes(scenario: Scenario) -> Iterator[Scenario]:
    """Yield the scenario with one master, then with fewer nodes."""
    if scenario.topology.get("masters", 1) > 1:
        yield msgspec.structs.replace(scenario, topology={**scenario.topology, "masters": 1})
    for left in without_chunks(scenario.topology["nodes"]):
        if left:
            yield msgspec.structs.replace(scenario, topology={**scenario.topology, "nodes": list(left)})


def fewer_replicas(scenario: Scenario) -> Iterator[Scenario]:
    """Yield the scenario with fewer replicas of one workload."""
    objects: list[Obj] = list(scenario.inputs["objects"])
    for index, obj in enumerate(objects):
        count = obj.get("spec", {}).get("replicas", 1) if obj["kind"] in SCALED else 1
        for fewer in (1, count // 2, count - 1) if isinstance(count, int) else ():
            if 1 <= fewer < count:
                smaller = {**obj, "spec": {**obj["spec"], "replicas": fewer}}
                yield _with_inputs(scenario, objects=[*objects[:index], smaller, *objects[index + 1 :]])


SYSTEM: tuple[Pass, ...] = (fewer_objects, fewer_nodes, fewer_replicas)
"""The passes over the system."""
