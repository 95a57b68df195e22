"""Hypothesis strategies for Kubernetes objects and chart values. See docs/applications/strategies.md."""

from kchaos.strategies.documents import Document, Documents, from_yaml
from kchaos.strategies.features import EDITS, FEATURES
from kchaos.strategies.objects import (
    applications,
    budgets,
    edits,
    network_policies,
    rbac_objects,
    services,
    topologies,
    workloads,
)
from kchaos.strategies.values import ChartValues, chart_values

__all__ = [
    "EDITS",
    "FEATURES",
    "ChartValues",
    "Document",
    "Documents",
    "applications",
    "budgets",
    "chart_values",
    "edits",
    "from_yaml",
    "network_policies",
    "rbac_objects",
    "services",
    "topologies",
    "workloads",
]
