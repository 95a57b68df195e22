"""The container runtime of a node: starts, probes, stops and restarts the containers of its pods.

Follows pkg/kubelet/kuberuntime (order of init containers and sidecars, preStop, SIGTERM, grace period, SIGKILL) and
pkg/kubelet/prober. The restart back-off is 0, 10, 20 … 300 s and resets after 10 minutes of running.

Individual probes are not simulated. A probe's result changes only when the application starts serving or a fault hits,
so the time at which it reaches its threshold is computed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from kchaos.models.api.tree import Obj
from kchaos.models.api.versions import Constants
from kchaos.models.node.api_callers import PodCalls
from kchaos.models.node.assumptions import prestop_s, probe_times, uses_too_much
from kchaos.models.node.pod_state import NEVER, Container, PodState, ended_state, grace_s, owner_kind
from kchaos.runtime import Runtime

LONG_S = 600.0
"""Runs do not wait for longer work: it has no other effects, and whether it ends in time is known in advance."""
SIGTERMED = 143
"""The exit code of a process that does not handle SIGTERM: 128 + 15."""
Mark = Callable[..., None]
Matches = Callable[[Obj], bool]
Observer = Callable[[PodState, Container, str], None]
"""Told what happens to a container: pulling, pulled, present, pull-failed, started, unhealthy:PROBE, killing, exited or
backoff."""
Ending = Callable[[PodState, Container], tuple[float, int] | None]
"""Returns after how many seconds a container exits (``NEVER`` if it runs on) and with which code; None if not known."""


class ContainerRuntime:
    """Runs pods. Calls ``changed`` when a pod's status may have changed, and ``gone`` when its containers stopped."""

    def __init__(
        self,
        rt: Runtime,
        node: str,
        constants: Constants,
        mark: Mark,
        changed: Callable[[PodState], None],
        gone: Callable[[PodState], None],
        containers_changed: Callable[[str], None],
        calls: PodCalls | None = None,
    ) -> None:
        self._rt = rt
        self._calls = calls
        self._node = node
        self._constants = constants
        self._mark = mark
        self._changed = changed
        self._gone = gone
        self._containers_changed = containers_changed
        self._images: dict[str, None] = {}
        self.slow_starts: list[tuple[Matches, float]] = []
        self.bad_images: list[Matches] = []
        self.epoch_s = rt.wall() - rt.now()
        """The wall clock at time 0, from which the times in a pod's status are computed."""
        self.evidence: dict[str, int] = {}
        self.unattended = False
        """No operator is present to do manual starts."""
        self.observers: list[Observer] = []
        self.probe_observers: list[Callable[[PodState, float], None]] = []
        """Told before a pod's probes give another result, and for how many seconds a fault fails them, if one does."""
        self.ending: Ending | None = None

    def inherit(self, before: ContainerRuntime) -> None:
        """Carry over the active faults and their evidence from the runtime before a reboot."""
        self.slow_starts, self.bad_images, self.evidence = before.slow_starts, before.bad_images, before.evidence
        self.unattended = before.unattended

    def attend(self, states: Iterable[PodState]) -> None:
        """Start the pods that wait for a manual start."""
        for state in states:
            if state.awaits_manual_start:
                state.awaits_manual_start = False
                self._set_held(state, False)

    def _count(self, what: str) -> None:
        self.evidence[what] = self.evidence.get(what, 0) + 1

    def _tell(self, state: PodState, c: Container, what: str) -> None:
        for observer in self.observers:
            observer(state, c, what)

    def _tell_probes(self, state: PodState, failing_s: float) -> None:
        for observer in self.probe_observers:
            observer(state, failing_s)

    def add_image(self, image: str) -> None:
        """Mark an image as already pulled."""
        self._images[image] = None

    def forget_images(self, used: dict[str, None]) -> None:
        """Delete unused images (DeleteUnusedImages). They are pulled again when needed."""
        self._images = {image: None for image in self._images if image in used}

    def adopt(self, state: PodState) -> None:
        """Adopt a pod whose containers are already running."""
        for c in state.containers:
            self.add_image(c.image)
            if c.state == "running":
                self._schedule_exit(state, c)
        if self._calls is not None and state.assumptions.calls and any(c.state == "running" for c in state.app):
            self._calls.begin(state, self._set_held, adopted=True)

    def resume(self, state: PodState) -> None:
        """Probe the containers of an adopted pod that were not ready yet."""
        for c in state.containers:
            if c.state == "running" and not c.ready and (c.sidecar or not c.init):
                self._arm_probes(state, c)

    def replace_image(self, state: PodState, c: Container, image: str) -> None:
        """Give a container another image. One that runs is stopped, and restarts if the pod's policy says so."""
        c.image = image
        if c.state == "running" and not state.stopping and not c.probe_failed:
            c.probe_failed, c.backoff_s = True, 0.0
            self._stop_one(state, c, self._rt.now(), float(state.pod["spec"].get("terminationGracePeriodSeconds", 30)))

    # -- starting ------------------------------------------------------------------------------------------------------

    def begin(self, state: PodState) -> None:
        """Start a pod: its images, its init containers, then its containers."""
        state.started_s = self._rt.now()
        self._mark("pod", pod=state.key, uid=state.uid, node=self._node, event="started", owner=owner_kind(state.pod))
        self.start_next(state)

    def start_next(self, state: PodState) -> None:
        """Start the containers that may start now."""
        if state.stopping or state.finished:
            return
        turn = state.next_init()
        if turn is not None:
            self._pull(state, turn)
            return
        if state.initialised():
            for one in state.app:
                if one.state == "waiting" and one.reason in ("ContainerCreating", "PodInitializing"):
                    self._pull(state, one)

    def _pull(self, state: PodState, c: Container) -> None:
        if c.reason == "Pulling":
            return
        if any(matches(state.pod) for matches in self.bad_images) or (
            c.image not in self._images and not self._rt.disk.free_share()
        ):
            self._count("failed_pulls")
            self._tell(state, c, "pull-failed")
            wait = min(self._constants.crash_backoff_max_s, max(10.0, c.pull_backoff_s * 2))
            c.pull_backoff_s = wait
            c.reason = "ImagePullBackOff"
            self._changed(state)
            self._rt.call_later(wait, self._pull_again, state, c, c.epoch, background=True)
            return
        if c.image in self._images:
            self._tell(state, c, "present")
            self._start(state, c)
            return
        self._tell(state, c, "pulling")
        c.reason = "Pulling"
        self._rt.call_later(state.assumptions.image_pull_s, self._pulled, state, c, c.epoch)

    def _pull_again(self, state: PodState, c: Container, epoch: int) -> None:
        if c.epoch == epoch and c.state == "waiting" and not state.stopping:
            self._pull(state, c)

    def _pulled(self, state: PodState, c: Container, epoch: int) -> None:
        self._images[c.image] = None
        if c.epoch == epoch and c.state == "waiting" and not state.stopping:
            c.reason = "ContainerCreating"
            self._tell(state, c, "pulled")
            self._start(state, c)

    def _start(self, state: PodState, c: Container) -> None:
        now = self._rt.now()
        c.epoch += 1
        if c.found is not None:
            c.last, c.found = c.found, None
            c.restarts += 1
        c.state, c.begun_s, c.refuses_from_s, c.reason, c.probe_failed = "running", now, NEVER, "", False
        extra = sum(more for matches, more in self.slow_starts if matches(state.pod))
        if extra:
            self._count("slow_starts")
        c.serves_from_s = now + state.assumptions.start_s + extra
        self._mark("container", pod=state.key, uid=state.uid, node=self._node, container=c.name, event="started")
        self._tell(state, c, "started")
        if self.unattended and state.assumptions.manual_start and not c.init:
            state.awaits_manual_start = True
            self._set_held(state, True)
        if c.init and not c.sidecar:
            c.started = True
            self._schedule_exit(state, c)
        else:
            self._arm_probes(state, c)
            self._schedule_exit(state, c)
            self._rt.call_later(c.serves_from_s - now, self._serves, state, c, c.epoch)
        if not c.init and self._calls is not None and state.assumptions.calls:
            self._calls.begin(state, self._set_held)
        if not c.init and uses_too_much(state.spec_of(c), state.assumptions):
            self._rt.call_later(state.assumptions.start_s, self._out_of_memory, state, c, c.epoch)
        self._changed(state)
        self._containers_changed(state.key)
        if c.sidecar:
            self.start_next(state)

    def _schedule_exit(self, state: PodState, c: Container) -> None:
        """Schedule the exit of a container that runs to completion."""
        known = self.ending(state, c) if self.ending is not None else None
        if known is None and (c.sidecar or (not c.init and state.policy == "Always")):
            return
        run_s, code = known or (state.assumptions.run_s / (5 if c.init else 1), 0)
        if run_s != NEVER:
            left = max(0.0, c.begun_s + run_s - self._rt.now())
            self._rt.call_later(left, self._exited, state, c, c.epoch, code, background=run_s > LONG_S)

    def _out_of_memory(self, state: PodState, c: Container, epoch: int) -> None:
        if c.epoch == epoch and c.state == "running":
            c.reason = "OOMKilled"
            self._exited(state, c, epoch, 137)

    def _serves(self, state: PodState, c: Container, epoch: int) -> None:
        if c.epoch == epoch and c.state == "running":
            self._containers_changed(state.key)

    def _set_held(self, state: PodState, held: bool) -> None:
        """Set whether a pod waits for the API server or a manual start, and schedule the change of its readiness."""
        held = held or state.awaits_manual_start
        if state.held == held:
            return
        self._tell_probes(state, 0.0)
        state.held = held
        state.held_epoch += 1
        self._containers_changed(state.key)
        now = self._rt.now()
        for c in state.app:
            probe = state.spec_of(c).get("readinessProbe")
            if not probe or c.state != "running" or c.serves_from_s > now:
                continue
            period, first = (
                float(probe.get("periodSeconds") or 10),
                c.begun_s + float(probe.get("initialDelaySeconds") or 0),
            )
            next_s = first + max(0.0, -(-(now - first) // period)) * period
            times = int(probe.get("failureThreshold") or 3) if held else int(probe.get("successThreshold") or 1)
            self._at(next_s + (times - 1) * period, self._probed, state, c, c.epoch, state.held_epoch, not held)

    def _probed(self, state: PodState, c: Container, epoch: int, turn: int, ready: bool) -> None:
        if state.held_epoch == turn:
            self._set_ready(state, c, epoch, ready)

    # -- probes --------------------------------------------------------------------------------------------------------

    def _arm_probes(self, state: PodState, c: Container) -> None:
        spec = state.spec_of(c)
        startup, begin = spec.get("startupProbe"), c.begun_s
        if startup:
            c.started = False
            ok, bad = probe_times(startup, c.begun_s, c.serves_from_s)
            if ok is None:
                assert bad is not None
                self._at(bad, self._probe_killed, state, c, c.epoch, "startup")
                return
            self._at(ok, self._started, state, c, c.epoch)
            begin = ok
        else:
            c.started = True
        readiness = spec.get("readinessProbe")
        if readiness:
            c.ready = False
            # a readiness probe never kills: it goes on until it succeeds
            ok, _ = probe_times({**readiness, "failureThreshold": 1 << 30}, begin, c.serves_from_s)
            assert ok is not None
            self._at(ok, self._set_ready, state, c, c.epoch, True)
        elif startup:
            c.ready = False
        else:
            c.ready = True
        liveness = spec.get("livenessProbe")
        if liveness:
            _, bad = probe_times(liveness, begin, c.serves_from_s)
            if bad is not None:
                self._at(bad, self._probe_killed, state, c, c.epoch, "liveness")

    def _at(self, when_s: float, callback: Callable[..., None], *args: Any) -> None:
        self._rt.call_later(max(0.0, when_s - self._rt.now()), callback, *args)

    def _started(self, state: PodState, c: Container, epoch: int) -> None:
        if c.epoch != epoch or c.state != "running":
            return
        c.started = True
        if not state.spec_of(c).get("readinessProbe"):
            c.ready = True
        self._changed(state)
        if c.sidecar:
            self.start_next(state)

    def _set_ready(self, state: PodState, c: Container, epoch: int, ready: bool) -> None:
        if (
            c.epoch != epoch
            or c.state != "running"
            or c.ready == ready
            or (ready and (state.held or c.refuses_from_s <= self._rt.now()))
        ):
            return
        c.ready = ready
        if not ready:
            self._tell(state, c, "unhealthy:readiness")
        self._changed(state)

    def _probe_killed(self, state: PodState, c: Container, epoch: int, probe: str) -> None:
        """Stop a container whose probe failed too often, with preStop, SIGTERM and grace period (killContainer)."""
        if c.epoch == epoch and c.state == "running" and not state.stopping and not c.probe_failed:
            self._mark("probe", pod=state.key, container=c.name, probe=probe, node=self._node)
            c.probe_failed = True
            self._tell(state, c, f"unhealthy:{probe}")
            probe_grace = state.spec_of(c)[f"{probe}Probe"].get("terminationGracePeriodSeconds")
            grace = (
                probe_grace if probe_grace is not None else state.pod["spec"].get("terminationGracePeriodSeconds", 30)
            )
            self._stop_one(state, c, self._rt.now(), float(grace))

    def flap(self, state: PodState, for_s: float) -> bool:
        """Fail all probes of a pod for ``for_s`` seconds. Return whether any reaches its failure threshold."""
        self._tell_probes(state, for_s)
        noticed = False
        now = self._rt.now()
        for c in state.app:
            spec = state.spec_of(c)
            if c.state != "running":
                continue
            for kind in ("readinessProbe", "livenessProbe"):
                probe = spec.get(kind)
                if not probe:
                    continue
                period, threshold = float(probe.get("periodSeconds") or 10), int(probe.get("failureThreshold") or 3)
                first = c.begun_s + float(probe.get("initialDelaySeconds") or 0)
                behind = max(0.0, now - first)
                next_s = first + -(-behind // period) * period
                trips = next_s + (threshold - 1) * period
                if trips > now + for_s:
                    continue
                noticed = True
                if kind == "livenessProbe":
                    self._at(trips, self._probe_killed, state, c, c.epoch, "liveness")
                    continue
                back = next_s + -(-(now + for_s - next_s) // period) * period
                again = back + (int(probe.get("successThreshold") or 1) - 1) * period
                self._at(trips, self._set_ready, state, c, c.epoch, False)
                self._at(again, self._set_ready, state, c, c.epoch, True)
        return noticed

    # -- ends ----------------------------------------------------------------------------------------------------------

    def kill(self, state: PodState, container: str = "", exit_code: int = 137, reason: str = "Error") -> int:
        """Kill the pod's containers, or the named one. Return how many were running."""
        count = 0
        for c in state.app:
            if c.state == "running" and container in ("", c.name):
                c.reason = reason
                self._exited(state, c, c.epoch, exit_code)
                count += 1
        return count

    def _exited(self, state: PodState, c: Container, epoch: int, code: int) -> None:
        if c.epoch != epoch or c.state != "running":
            return
        now = self._rt.now()
        ran = now - c.begun_s
        c.state, c.ended_s, c.exit_code, c.ready, c.started = "terminated", now, code, False, False
        self._mark(
            "container", pod=state.key, uid=state.uid, node=self._node, container=c.name, event="exited", code=code
        )
        self._tell(state, c, "exited")
        self._changed(state)
        self._containers_changed(state.key)
        if self._calls is not None:
            self._calls.changed(state)
        if state.stopping:
            self._maybe_gone(state)
            return
        again = state.policy == "Always" or c.sidecar or (state.policy == "OnFailure" and code)
        if c.init and not c.sidecar:
            again = bool(code) and state.policy != "Never"
        if not again:
            if c.init and code == 0:
                self.start_next(state)
            elif state.phase() in ("Succeeded", "Failed"):
                self._mark(
                    "pod",
                    pod=state.key,
                    uid=state.uid,
                    node=self._node,
                    event="stopped",
                    owner=owner_kind(state.pod),
                )
            return
        if ran >= self._constants.crash_backoff_reset_s:
            c.backoff_s = 0.0
        wait = c.backoff_s
        base, top = self._constants.crash_backoff_base_s, self._constants.crash_backoff_max_s
        c.backoff_s = min(top, wait * 2) if wait else base
        if wait:
            self._rt.call_later(0.0, self._backing_off, state, c, c.epoch)
        self._rt.call_later(max(wait, 0.1), self._restart, state, c, c.epoch)

    def _backing_off(self, state: PodState, c: Container, epoch: int) -> None:
        if c.epoch == epoch and c.state == "terminated" and not state.stopping:
            c.last = ended_state(c, self.epoch_s)
            c.state, c.reason = "waiting", "CrashLoopBackOff"
            self._tell(state, c, "backoff")
            self._changed(state)

    def _restart(self, state: PodState, c: Container, epoch: int) -> None:
        if c.epoch != epoch or c.state == "running" or state.stopping or state.finished:
            return
        if c.state == "terminated":
            c.last = ended_state(c, self.epoch_s)
        c.restarts += 1
        c.state, c.reason = "waiting", "ContainerCreating"
        self._pull(state, c)

    def stop(self, state: PodState) -> None:
        """Stop a deleted pod: preStop, SIGTERM, the remaining grace period, SIGKILL. Sidecars stop last."""
        now, grace = self._rt.now(), grace_s(state.pod)
        state.stopping, state.grace_s = True, grace
        if not state.running:
            self._maybe_gone(state)
            return
        for c in state.containers:
            c.epoch += c.probe_failed  # stopping the pod replaces a stop that a probe started
        order = [c for c in state.containers if c.state == "running" and not c.sidecar]
        sidecars = [c for c in state.containers if c.state == "running" and c.sidecar]
        last = now
        for c in order:
            last = max(last, self._stop_one(state, c, now, grace))
        for c in reversed(sidecars):
            self._stop_one(state, c, last, grace)

    def _stop_one(self, state: PodState, c: Container, begin: float, grace: float) -> float:
        self._tell(state, c, "killing")
        hook = prestop_s(state.spec_of(c), state.assumptions) if begin == self._rt.now() else 0.0
        left = max(0.0, grace - (begin - self._rt.now()))
        if hook and grace > 0:
            self._mark_stop(state, c, "prestop", grace)
        term = begin + min(hook, left)
        kill = max(begin + left, term + (2.0 if hook and grace > 0 else 0.0))
        end = min(term + state.assumptions.exit_after_s, kill) if grace > 0 else begin
        code = 137
        # A server shuts down cleanly, but SIGTERM interrupts a container that runs to completion.
        if end < kill or state.assumptions.exit_after_s <= kill - term:
            code = 0 if state.policy == "Always" else SIGTERMED
        self._at(term, self._sigterm, state, c, c.epoch, grace, 0.0 < hook <= left)
        self._at(end, self._stopped, state, c, c.epoch, code, grace)
        return end

    def _mark_stop(self, state: PodState, c: Container, event: str, grace: float) -> None:
        self._mark(
            "container", pod=state.key, uid=state.uid, node=self._node, container=c.name, event=event, grace_s=grace
        )

    def _sigterm(self, state: PodState, c: Container, epoch: int, grace: float, hooked: bool) -> None:
        if c.epoch != epoch or c.state != "running":
            return
        if hooked:  # a hook that outlasts the grace period is cut off
            self._mark_stop(state, c, "prestop-done", grace)
        self._mark_stop(state, c, "sigterm", grace)
        c.refuses_from_s = self._rt.now() + state.assumptions.accepts_after_sigterm_s
        self._containers_changed(state.key)
        if state.assumptions.accepts_after_sigterm_s:
            self._at(c.refuses_from_s, self._containers_changed, state.key)

    def _stopped(self, state: PodState, c: Container, epoch: int, code: int, grace: float) -> None:
        if c.epoch != epoch or c.state != "running":
            return
        if code == 137:
            self._mark_stop(state, c, "sigkill", grace)
        c.reason = "Completed" if code == 0 else "Error"
        self._exited(state, c, epoch, code)

    def _maybe_gone(self, state: PodState) -> None:
        if not state.running and not state.finished:
            state.finished = True
            self._mark(
                "pod", pod=state.key, uid=state.uid, node=self._node, event="stopped", owner=owner_kind(state.pod)
            )
            self._gone(state)
