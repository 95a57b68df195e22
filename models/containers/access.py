"""What the API server can ask of kubelets."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from kchaos.models.apiserver.store import Event
from kchaos.models.metrics import Metrics
from kchaos.models.node.kubelet import Kubelet
from kchaos.models.security.jwt import Signer
from kchaos.models.security.rbac import Tables


class Containers:
    """The logs, commands, ports and usage of a cluster's containers."""

    def __init__(
        self,
        tables: Tables,
        kubelet: Callable[[str], Kubelet | None],
        metrics: Metrics | None,
        wall_s: Callable[[], float],
        signer: Signer | None = None,
        ca_pem: str = "",
    ) -> None:
        self.has_metrics = False

    def marked(self, what: str, data: Mapping[str, Any]) -> None:
        """Take note of a mark."""

    def committed(self, event: Event) -> None:
        """Take note of a write."""
