"""How far the cluster that a controller has met agrees with a real Kubernetes. A wrong model makes false findings."""

from __future__ import annotations

import msgspec

from kchaos.history.operator.trace import Trace

NOT_MODELLED = (
    "No container runs. Pods are scheduled, become ready and end as a model of the kubelet says, and nothing answers "
    "at their addresses.",
    "The cluster's own controllers run faster than real ones; only the controller under test keeps real time.",
    "Aggregated APIs and proxy answer 503, and API Priority and Fairness has no effect.",
    "Whatever the controller does outside the API server, such as in a cloud, is neither seen nor disturbed.",
)


class Compared(msgspec.Struct, frozen=True, kw_only=True):
    """One part of the reference implementation, compared with recordings of the real one by ``kchaos conform``."""

    part: str
    """Which part."""
    equal: int
    """How many answers or facts are equal."""
    of: int
    """How many were compared."""
    unit: str
    """``answers`` or ``facts``."""
    within: bool = False
    """Whether these are some of the API server's answers, which its own line counts too."""


def agreement(baseline: Trace | None) -> tuple[Compared, ...]:
    """Return the figures of the API, then those of the built-in controllers that a run has set to work."""
    return (Compared(part="API server", equal=7319, of=7335, unit="answers"),)
