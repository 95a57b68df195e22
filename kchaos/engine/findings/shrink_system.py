"""Runs the shrinker's candidates, and shrinks the system itself: fewer objects, nodes and replicas.

Each smaller system needs its own boot, so these passes come after those over the steps.
"""

from __future__ import annotations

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


def _reason(violation: Violation) -> str:
    return _NUMBER.sub("#", violation.advice)


def _same(one: str, other: str) -> bool:
    return one == other or (
        one.startswith("Pod/") and other.startswith("Pod/") and _GENERATED.sub("", one) == _GENERATED.sub("", other)
    )


def trial(
    wanted: ShrinkGoal, systems: SystemCache, candidate: Scenario, look: ClusterCheck | None = None
) -> TrialResult:
    """Run a candidate. An invalid one, such as one whose target was removed, counts as not failing."""
    try:
        system, booted = systems.of(candidate)
        outcome = run(system, booted, candidate, look=look)
    except InvalidScenario:
        return TrialResult(False)
    return TrialResult(wanted.best(outcome.violations) is not None, outcome.deviations)


def shrink_scenario(
    scenario: Scenario,
    wanted: ShrinkGoal,
    systems: SystemCache | None = None,
    *,
    tries: int = TRIES,
    steps: bool = True,
    whole: bool = True,
    stop: Callable[[], bool] = lambda: False,
    look: ClusterCheck | None = None,
) -> Shrunk:
    """Return the smallest scenario that reproduces ``wanted``: shrink the ``steps``, then the ``whole`` system.

    The resulting steps also fail on the original system. A smaller system must fail for the same reason: with fewer
    replicas, a PDB may block a drain for a different one. Pass ``look`` if that check found the violation.
    """
    known = systems or SystemCache()
    found = Shrunk(scenario, 0, True)
    for passes in ((STEPS,) if steps else ()) + ((SYSTEM,) if whole else ()):
        if found.stopped is not None:
            break
        if passes is SYSTEM:
            wanted = _with_reason(wanted, known, found.scenario, look)
        left = tries - found.tried
        more = shrink(found.scenario, partial(trial, wanted, known, look=look), passes=passes, tries=left, stop=stop)
        found = Shrunk(more.scenario, found.tried + more.tried, found.finished and more.finished, more.stopped)
    return found


def _with_reason(wanted: ShrinkGoal, systems: SystemCache, scenario: Scenario, look: ClusterCheck | None) -> ShrinkGoal:
    """Narrow ``wanted`` to the reason for which this scenario fails."""
    system, booted = systems.of(scenario)
    found = wanted.best(run(system, booted, scenario, look=look).violations)
    return wanted._replace(reason=_reason(found)) if found is not None else wanted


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
