"""The targets of the masters."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from kchaos.models.controlplane import APISERVER, MANAGER, SCHEDULER, ControlPlane
from kchaos.models.exporters.families import Family, Sample, Target, Wanted

_JOBS = {APISERVER: ("apiserver", 6443), MANAGER: (MANAGER, 10257), SCHEDULER: (SCHEDULER, 10259)}
_LEADS = "leader_election_master_status"


class PlaneExporters:
    """Counts from now on. ``real_s`` turns the cluster's wall clock into the scraper's time."""

    known = frozenset({_LEADS})

    def __init__(self, control: ControlPlane, real_s: Callable[[float], float]) -> None:
        self._control = control
        self._real_s = real_s

    def targets(self) -> list[Target]:
        """Return one target for each master and process."""
        return [
            Target(job, f"{host}:{port}", partial(self._scrape, host, process))
            for process, (job, port) in _JOBS.items()
            for host in self._control.hosts
            if f"{host}/{process}" in self._control.world.processes
        ]

    def real_members(self) -> Mapping[str, str]:
        """Return the ``host:port`` of each member of a real etcd by its name. They are not among the targets."""
        return {}

    def _scrape(self, host: str, process: str, _wanted: Wanted) -> list[Family] | None:
        owner = self._control.world.processes[f"{host}/{process}"].owner
        if owner.crashed or owner.paused:
            return None
        leads = Sample({"name": process}, self._control.leader(process) == host)
        return [] if process == APISERVER else [Family(_LEADS, "gauge", "Whether this process leads.", [leads])]
