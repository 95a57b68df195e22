"""The bar above each page: the cluster's time and its buttons, and what is wrong with the cluster as a whole."""

from __future__ import annotations

from kchaos.dashboard.page import Values, Visit
from kchaos.models.controlplane import APISERVER


def on_the_clock(seconds: float) -> str:
    """Return ``0:06:12``."""
    whole = max(int(seconds), 0)
    return f"{whole // 3600}:{whole // 60 % 60:02}:{whole % 60:02}"


def bar_values(visit: Visit) -> Values:
    """Return what the bar shows."""
    live = visit.live
    world, servers = live.control.world, live.control.apis
    return {
        "visit": visit,
        "time": on_the_clock(live.wall_s() - world.epoch_s),
        "servers": len(servers),
        "down": sum(world.processes[f"{host}/{APISERVER}"].owner.crashed for host in servers),
    }
