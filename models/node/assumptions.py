"""Defaults for application behaviour that manifests do not show. Each can be set in kchaos.yaml."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from kchaos.models.api.quantity import exact
from kchaos.models.api.tree import Obj
from kchaos.models.node.apicall import ApiCall


class Assumptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """How the containers of a workload behave. All times are in seconds."""

    start_s: float = 5.0
    """From container start until it serves. Probes fail, and requests are lost, until then."""
    image_pull_s: float = 1.0
    """The first pull of an image on a node."""
    accepts_after_sigterm_s: float = 0.0
    """How long new requests are still served after SIGTERM: most servers close their listener at once."""
    exit_after_s: float = 1.0
    """From SIGTERM to the end of the process; longer than the grace period means SIGKILL."""
    prestop_s: float = 1.0
    """The duration of a preStop hook, unless the hook shows it (`sleep N`, `sleep: {seconds: N}`)."""
    run_s: float = 5.0
    """How long a Job's container runs before it exits with 0. Init containers take a fifth of it."""
    requests_per_s: float = 10.0
    """Requests that users send to each Service that selects the workload."""
    keeps_connections: bool = False
    """Clients reuse TCP connections (pools, gRPC). A silent peer hangs one for 15 minutes; a clean close does not."""
    resolver_cache_s: float | None = None
    """How long a node or runtime caches a lookup of the headless Service. None: such Services get no requests."""
    memory: str | None = None
    """The quantity that each container uses. Above its limit, it is OOM-killed once it has started."""
    quorum: int | None = None
    """How many members of a StatefulSet must serve; None: more than half of its replicas."""
    outage_s: float = 0.0
    """How long no pod may serve requests during a planned operation before it is reported."""
    leader_labels: dict[str, str] = {}
    """Labels that the application sets on its leader pod (``role: master``). A Service can select them."""
    follower_labels: dict[str, str] = {}
    """Labels that it sets on all other pods."""
    takeover_s: float = 10.0
    """From when the leader stops serving until another pod leads."""
    balancer_notice_s: float = 10.0
    """How long a load balancer still uses a node that fails its health check."""
    quorum_with: tuple[str, ...] = ()
    """Other workloads (namespace/name) whose pods are members of the same group: ``quorum`` counts them all."""
    manual_start: bool = False
    """A restarted container serves only after a manual step (unsealing a vault), done once the fault is healed."""
    calls: tuple[ApiCall, ...] = ()
    """The requests that its running pods send to the API server."""


DEFAULTS = Assumptions()
_SLEEP = re.compile(r"\bsleep\s+(\d+(?:\.\d+)?)([smh]?)\b")


def assume(base: Assumptions, overrides: Mapping[str, Any]) -> Assumptions:
    """Return ``base`` with the user's overrides applied. Raises msgspec.ValidationError."""
    return msgspec.convert({**msgspec.to_builtins(base), **overrides}, Assumptions)


def uses_too_much(container: Obj, assumptions: Assumptions) -> bool:
    """Return whether a container uses more memory than its limit."""
    limit = ((container.get("resources") or {}).get("limits") or {}).get("memory")
    return bool(assumptions.memory and limit and exact(assumptions.memory) > exact(limit))


def prestop_s(container: Obj, assumptions: Assumptions) -> float:
    """Return how long a container's preStop hook takes; 0 without one."""
    hook = (container.get("lifecycle") or {}).get("preStop")
    if not hook:
        return 0.0
    if hook.get("sleep"):
        return float(hook["sleep"].get("seconds", 0))
    text = " ".join(str(part) for part in (hook.get("exec") or {}).get("command") or ())
    # The hook of ingress-nginx waits for the controller, which serves on for as long as this option says.
    if "wait-shutdown" in text and (grace := re.search(r"--shutdown-grace-period=(\d+)", str(container.get("args")))):
        return float(grace[1]) + assumptions.prestop_s
    found = _SLEEP.search(text)
    if found is not None:
        return float(found[1]) * {"": 1, "s": 1, "m": 60, "h": 3600}[found[2]]
    return assumptions.prestop_s


def probe_times(probe: Obj, begin_s: float, serves_from_s: float) -> tuple[float | None, float | None]:
    """Return when a probe reaches its (success, failure) threshold. One of the two is None.

    Probes fire at ``begin_s`` + initialDelaySeconds + k * periodSeconds and fail until ``serves_from_s``. The real
    kubelet delays the first probe by a random part of the period, which is not modelled.
    """
    first = begin_s + float(probe.get("initialDelaySeconds") or 0)
    period = float(probe.get("periodSeconds") or 10)
    failures = 0
    if serves_from_s > first:
        failures = int(-(-(serves_from_s - first) // period))
    threshold = int(probe.get("failureThreshold") or 3)
    if failures >= threshold:
        return None, first + (threshold - 1) * period
    return first + (failures + int(probe.get("successThreshold") or 1) - 1) * period, None
