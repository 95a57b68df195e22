"""Starts the way in."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from kchaos.models.cluster import Cluster


def start_entrance(cluster: Cluster, inputs: Mapping[str, Any]) -> None:
    """Add it to the cluster, if the scenario's inputs call for it."""
