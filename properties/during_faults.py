"""What stands still, or goes round, for as long as a fault lasts: containers killed while they start, updates that wait for a dead node.

All is well again once the fault is healed, so nothing of it is seen at the end. It is judged in the last moment before healing.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from kchaos.check.property import Context, Guarantee, Severity, Violation
from kchaos.history.record import Mark
from kchaos.models.api.intstr import scaled
from kchaos.models.api.pods import is_true, terminating
from kchaos.models.api.tree import get
from kchaos.models.faults.catalog import catalog
from kchaos.models.node.assumptions import probe_times
from kchaos.properties.advice_texts import remedy
from kchaos.properties.common import Obj, declare, workload_of
from kchaos.properties.disruption import UnderFaults, fault_words
from kchaos.properties.pending_reasons import start_s

PATIENT_S = 40.0
"""Who is given so long to start was thought of: a livenessProbe asks three times within 20 s by default, and many add a delay of a few seconds."""
KILLED, PATIENT = "killed while it starts", "killed while it starts very slowly"
"""Roots of what a probe does to slow starters: one weakness, told once for an application; whoever is patient is told apart."""
LARGE = 20
"""Nodes of a cluster in which some are always down."""
HANDLERS = ("httpGet", "tcpSocket", "exec", "grpc")


# -- probes that kill what starts slowly -------------------------------------------------------------------------------


def impatient(container: Obj, needs_s: float) -> tuple[str, float] | None:
    """Return which probe (``startup`` or ``liveness``) kills a container that needs so long to start, and after how many seconds."""
    kind = "startup" if container.get("startupProbe") else "liveness"
    probe = container.get(f"{kind}Probe")
    _, bad = probe_times(probe, 0.0, needs_s) if probe else (None, None)
    return None if bad is None else (kind, bad)


def killed(context: Context, faults: Iterable[dict[str, Any]]) -> Iterator[tuple[str, Obj, str, float]]:
    """Yield (workload, container, probe, seconds) for each container that a probe kills again and again during a slow start, as of now."""
    slow: dict[str, float] = {}
    for one in faults:
        if one["name"] == "slow-start":
            target = one["args"]["target"]
            slow[target] = start_s(context, target) + float(
                catalog().get("slow-start").complete(one["args"])["extra_s"]
            )
    told: dict[tuple[str, str], None] = {}
    for pod in context.view.table("pods").values() if slow else ():
        workload = workload_of(context, pod)
        if workload not in slow or terminating(pod):
            continue
        restarts = {
            one["name"]: int(one.get("restartCount", 0)) for one in get(pod, "status", "containerStatuses", default=())
        }
        for container in pod["spec"]["containers"]:
            found = impatient(container, slow[workload]) if restarts.get(container["name"]) else None
            if found is not None and (workload, container["name"]) not in told:
                told[workload, container["name"]] = None
                yield workload, container, *found


def patience(container: Obj) -> str:
    """Return the startupProbe to write: what the container is asked already, for five minutes."""
    if container.get("startupProbe"):
        return remedy("too little time to start", container=container["name"])
    asked = next((name for name in HANDLERS if container["livenessProbe"].get(name)), "")
    return remedy("killed while it starts", container=container["name"], asked=asked)


class _Starts(UnderFaults):
    """A container that starts slowly is given the time."""

    def _phase(self, mark: Mark) -> Iterable[Violation]:
        super()._phase(mark)
        return self._judge(mark.t) if self.phase == "heal" else ()

    def _judge(self, t: float) -> Iterable[Violation]:
        for workload, container, kind, bad in killed(self.context, self.faults):
            if not self.whole(workload):
                continue
            patient = bad >= PATIENT_S
            text = (
                f"the {kind} probe kills container {container['name']} {max(1.0, bad):.0f} s after it begins, so one that needs a minute to start"
                " (a busy node, a cold cache) never does: a rollout on such a day does not end, and a first install does not come up"
            )
            severity, root = (Severity.INFO, PATIENT) if patient else (Severity.WARNING, KILLED)
            yield Violation(
                t=t, object=workload, summary=text, severity=severity, root=root, advice=patience(container)
            )


# -- updates that wait for a dead node ---------------------------------------------------------------------------------


class _Daemons(UnderFaults):
    """An update of a DaemonSet passes dead nodes by."""

    def _phase(self, mark: Mark) -> Iterable[Violation]:
        super()._phase(mark)
        if self.phase != "heal":
            return
        dead = [key for key, node in self.context.view.table("nodes").items() if not is_true(node, "Ready")]
        rolled = dict.fromkeys(one["args"]["target"] for one in self.faults if one["name"] == "rollout")
        for target in rolled if dead else ():
            daemon = (
                self.context.view.get("daemonsets", target.partition("/")[2])
                if target.startswith("DaemonSet/")
                else None
            )
            if daemon is not None:
                yield from self._waits(mark.t, target, daemon, dead)

    def _waits(self, t: float, target: str, daemon: Obj, dead: list[str]) -> Iterable[Violation]:
        want, have = (
            int(get(daemon, "status", name, default=0)) for name in ("desiredNumberScheduled", "updatedNumberScheduled")
        )
        pods = [pod for pod in self.context.view.table("pods").values() if workload_of(self.context, pod) == target]
        lost = sum(pod["spec"].get("nodeName") in dead for pod in pods)
        rolling = get(daemon, "spec", "updateStrategy", "rollingUpdate", default={})
        value = rolling.get("maxUnavailable", 1)
        surges = rolling.get("maxSurge", 0) not in (0, "0%")
        by_hand = get(daemon, "spec", "updateStrategy", "type") == "OnDelete"
        grows = (
            isinstance(value, str) and value.endswith("%") and scaled(value, LARGE, True) > lost
        )  # with the cluster: it was thought of
        if not lost or have >= len(pods) - lost or scaled(value, want, True) > lost or surges or by_hand or grows:
            return
        down = fault_words([one for one in self.faults if one["name"] != "rollout"])
        text = f"while {down} lasts its update stands still, {have} of {want} pods done: the dead pod uses up maxUnavailable: {value}"
        share = "10%" if scaled("10%", want, True) > lost else f"{lost + 1} (or 10% on more than {10 * lost} nodes)"
        yield Violation(
            t=t,
            object=target,
            summary=text,
            severity=Severity.INFO,
            root=f"update waits {target}",
            advice=remedy("waits for a dead node", share=share),
        )


K8S = "https://kubernetes.io/docs/"
PROPERTIES = (
    declare(
        "KC210",
        "",
        "starts-slowly",
        "A container that needs a minute to start is not killed while it does.",
        K8S + "concepts/configuration/liveness-readiness-startup-probes/#startup-probe",
        _Starts,
        Guarantee.WITHOUT_FAULTS,
        liveness=True,
    ),
    declare(
        "KC211",
        "",
        "update-goes-on",
        "An update of a DaemonSet does not wait for a dead node.",
        K8S + "tasks/manage-daemon/update-daemon-set/#daemonset-rolling-update-is-stuck",
        _Daemons,
        Guarantee.WITHOUT_FAULTS,
        liveness=True,
    ),
)
