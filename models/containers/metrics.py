"""The metrics.k8s.io API."""

from __future__ import annotations

from kchaos.models.api.tree import Obj
from kchaos.models.openapi.kind import Kind

METRICS_SERVICE: Obj = {
    "apiVersion": "apiregistration.k8s.io/v1",
    "kind": "APIService",
    "metadata": {"name": "v1beta1.metrics.k8s.io"},
    "spec": {"group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100},
}


METRICS_KINDS: tuple[Kind, ...] = ()
