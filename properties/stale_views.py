"""Tracks whether the control plane's views are fresh. Acting on a stale view is no violation (Guarantee.AS_SEEN)."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from kchaos.check.property import BaseMonitor, Context, Violation
from kchaos.history.record import Mark
from kchaos.models.faults.catalog import faults_with
from kchaos.nemesis.fault import Trait


class FreshViewMonitor(BaseMonitor):
    """A monitor that tracks whether a fault has hit the control plane, after which its views may be stale."""

    tolerated_faults: tuple[str, ...] = ()
    """Additional faults under which the property must still hold."""

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.views_fresh = True

    def marks(self) -> Mapping[str, Callable[[Mark], Iterable[Violation]]]:
        """Follow faults."""
        return {"fault": self.fault}

    def fault(self, mark: Mark) -> Iterable[Violation]:
        """Record whether a fault can make views stale."""
        if mark.data["action"] == "injected" and mark.data["name"] not in (
            *faults_with(Trait.KEEPS_VIEWS_FRESH),
            *self.tolerated_faults,
        ):
            self.views_fresh = False
        return ()
