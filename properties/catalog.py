"""All properties of this version, by id."""

from __future__ import annotations

from kchaos.check.property import Property
from kchaos.properties import (
    api_calls,
    api_machinery,
    availability,
    cluster,
    corruption,
    daemonsets,
    data_loss,
    disruption_budgets,
    during_faults,
    jobs,
    network,
    nodes,
    placement,
    pods,
    preemption,
    progress,
    quorum,
    security,
    statefulsets,
    storage,
    webhooks,
    workloads,
)

MODULES = (
    api_machinery,
    pods,
    workloads,
    daemonsets,
    statefulsets,
    jobs,
    disruption_budgets,
    placement,
    nodes,
    storage,
    cluster,
    network,
    progress,
    availability,
    during_faults,
    api_calls,
    webhooks,
    preemption,
    security,
    corruption,
    data_loss,
    quorum,
)
CATALOG: dict[str, Property] = {one.id: one for module in MODULES for one in module.PROPERTIES}
