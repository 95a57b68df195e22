"""What depends on the version of Kubernetes: its feature gates, and its constants, each with its source.

The models follow 1.34, and ask :class:`Features` wherever a later version differs. ``gates.json`` (made by
tools/feature_gates.py) says when each gate came on, and ``changes.yaml`` what kchaos makes of it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from importlib import resources

import msgspec

from kchaos.errors import InvalidScenario

SUPPORTED = tuple(f"1.{minor}" for minor in range(28, 38))
DEFAULT = "1.34"


class Gate(msgspec.Struct, frozen=True):
    """The minor versions since which a feature gate exists, is on by default, and can't be switched off."""

    known: int
    on: int
    locked: int | None = None


@cache
def gates() -> dict[str, Gate]:
    """Return the feature gates that came on after 1.34."""
    return msgspec.json.decode(resources.files(__package__).joinpath("gates.json").read_bytes(), type=dict[str, Gate])


@dataclass(frozen=True, slots=True)
class Features:
    """A version of Kubernetes and its feature gates: ``"HPAScaleToZero" in features`` says whether one is on."""

    version: str = DEFAULT
    switched: frozenset[str] = frozenset()
    """The gates that are not as this version has them by default."""

    @property
    def minor(self) -> int:
        """Return 37 for 1.37."""
        return int(self.version[2:])

    def __contains__(self, gate: str) -> bool:
        return (self.minor >= gates()[gate].on) != (gate in self.switched)


def features(version: str = DEFAULT, asked: Mapping[str, bool] | None = None) -> Features:
    """Return a version with its gates as ``asked``. Raises InvalidScenario if that version is not modelled."""
    if version not in SUPPORTED:
        raise InvalidScenario(
            f"Kubernetes {version} is not modelled", hint=f"use one of {SUPPORTED[0]} … {SUPPORTED[-1]}"
        )
    plain = Features(version)
    return Features(version, frozenset(gate for gate, on in (asked or {}).items() if on != (gate in plain)))


@dataclass(frozen=True, slots=True)
class Constants:
    """Timings in seconds and rates per second of one version's defaults."""

    features: Features = Features()
    node_monitor_period_s: float = 5.0
    """cmd/kube-controller-manager: --node-monitor-period."""
    node_monitor_grace_s: float = 50.0
    """--node-monitor-grace-period: 40 s up to 1.31, 50 s since 1.32 (kubernetes/kubernetes#126287)."""
    node_startup_grace_s: float = 60.0
    """--node-startup-grace-period."""
    eviction_rate: float = 0.1
    """--node-eviction-rate, nodes per second."""
    secondary_eviction_rate: float = 0.01
    """--secondary-node-eviction-rate."""
    unhealthy_zone_threshold: float = 0.55
    """--unhealthy-zone-threshold."""
    large_cluster_nodes: int = 50
    """--large-cluster-size-threshold."""
    node_lease_renew_s: float = 10.0
    """kubelet: a quarter of nodeLeaseDurationSeconds (40)."""
    leader_renew_s: float = 2.0
    """Controller manager and scheduler: --leader-elect-retry-period."""
    node_status_report_s: float = 300.0
    """kubelet: nodeStatusReportFrequency."""
    pod_gc_period_s: float = 20.0
    """pkg/controller/podgc: gcCheckPeriod."""
    pod_gc_quarantine_s: float = 40.0
    """pkg/controller/podgc: quarantineTime of a vanished node."""
    pv_binder_sync_s: float = 15.0
    """--pvclaimbinder-sync-period."""
    force_detach_s: float = 360.0
    """pkg/controller/volume/attachdetach/reconciler: maxWaitForUnmountDuration, 6 minutes."""
    crash_backoff_base_s: float = 10.0
    """pkg/kubelet: backOffPeriod of restarts."""
    crash_backoff_max_s: float = 300.0
    """pkg/kubelet: MaxContainerBackOff."""
    crash_backoff_reset_s: float = 600.0
    """A container's back-off is reset after it has run this long (twice the maximum back-off)."""
    proxy_min_sync_s: float = 1.0
    """kube-proxy: --iptables-min-sync-period."""
    quota_full_sync_s: float = 300.0
    """--resource-quota-sync-period."""
    namespace_delay_s: float = 5.0
    """The delay before a deleted namespace is emptied (pkg/controller/namespace, as recorded)."""
    endpoints_per_slice: int = 100
    """--max-endpoints-per-slice."""
    client_qps: float | None = None
    """Requests per second of controller manager and scheduler (defaults 20 and 50); None: limits lifted."""
    client_burst: int = 0
    cancel_met_deadlines: bool = False
    """Drop a finished rollout's deadline timer. It does nothing, but a run in real time would wait for it."""
    failed_scheduling_s: float = 0.0
    """How long the scheduler needs for a pod that fits nowhere, on average. A real one waits for its status patch."""

    @property
    def version(self) -> str:
        """Return the version, such as ``1.37``."""
        return self.features.version


def constants(version: str = DEFAULT, asked: Mapping[str, bool] | None = None) -> Constants:
    """Return the constants of a version, with its gates as ``asked``. Raises InvalidScenario."""
    found = features(version, asked)
    return Constants(found, node_monitor_grace_s=40.0) if found.minor <= 31 else Constants(found)
