"""All properties of this version, by id."""

from __future__ import annotations

from kchaos.check.property import Property
from kchaos.properties import api_calls as calls
from kchaos.properties import (
    api_machinery,
    availability,
    cluster,
    corruption,
    daemonsets,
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
from kchaos.properties import data_loss as data
from kchaos.properties import disruption_budgets as budgets
from kchaos.properties import during_faults as lasting

MODULES = (
    api_machinery,
    pods,
    workloads,
    daemonsets,
    statefulsets,
    jobs,
    budgets,
    placement,
    nodes,
    storage,
    cluster,
    network,
    progress,
    availability,
    lasting,
    calls,
    webhooks,
    preemption,
    security,
    corruption,
    data,
    quorum,
)
CATALOG: dict[str, Property] = {one.id: one for module in MODULES for one in module.PROPERTIES}
