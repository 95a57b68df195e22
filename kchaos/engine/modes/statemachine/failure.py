"""The exceptions for a property that is violated, and for a run that proves nothing."""

from __future__ import annotations

from functools import lru_cache

from kchaos.check.property import Property, Violation
from kchaos.scenario import Scenario


class Broken(AssertionError):
    """A violated property, with the violation and the scenario up to that point."""

    def __init__(self, prop: Property, violation: Violation, scenario: Scenario) -> None:
        self.property = prop
        self.violation = violation
        self.scenario = scenario
        super().__init__(f"{prop.id} {violation.object}: {violation.summary}")


@lru_cache(maxsize=256)
def type_for(ident: str) -> type[Broken]:
    """Return a separate exception type per property, as Hypothesis distinguishes failures by type and location."""
    return type(f"Broken_{ident}", (Broken,), {})


class Undecided(AssertionError):
    """Nothing was violated on etcd, but its verdict is unknown. The message says why."""
