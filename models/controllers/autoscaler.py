"""The HorizontalPodAutoscaler controller, which keeps replicas between the minimum and the maximum.

Source: pkg/controller/podautoscaler/horizontal.go. As in a cluster without a metrics server, nothing is scaled within
the bounds. No condition mentions metrics. An autoscaler is first synced 15 s after it appears, then every 15 s. The
model skips the syncs that would change nothing.
"""

from __future__ import annotations

from functools import partial

from kchaos.models.api.errors import ApiError
from kchaos.models.api.pods import name, namespace, set_condition
from kchaos.models.api.request import Request
from kchaos.models.api.resources import plural_of
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import SCALED
from kchaos.models.apiserver.store import key_of
from kchaos.models.autoscalers import Autoscaler, autoscaler, contradict
from kchaos.models.controllers.base import Context, Controller

SYNC_S = 15.0
"""--horizontal-pod-autoscaler-sync-period."""
GOT_SCALE, DISABLED = "SucceededGetScale", "ScalingDisabled"
BELOW, ABOVE = "Current number of replicas below Spec.MinReplicas", "Current number of replicas above Spec.MaxReplicas"


def next_status(status: Obj, replicas: int, wanted: int, now: str) -> Obj:
    """Return the status after a sync, with the current and desired replicas and the resulting conditions."""
    if wanted != replicas:
        able = ("SucceededRescale", f"the HPA controller was able to update the target scale to {wanted}")
    else:
        able = (GOT_SCALE, "the HPA controller was able to get the target's current scale")
    conditions = [one for one in status.get("conditions") or () if one["reason"] != DISABLED]
    conditions = set_condition(conditions, _condition("AbleToScale", "True", *able), now)
    if wanted == replicas == 0:
        why = "scaling is disabled since the replica count of the target is zero"
        conditions = set_condition(conditions, _condition("ScalingActive", "False", DISABLED, why), now)
    out = {**status, "currentReplicas": replicas, "desiredReplicas": wanted, "conditions": conditions}
    return {**out, "lastScaleTime": now} if wanted != replicas else out


def status_is_current(status: Obj, replicas: int) -> bool:
    """Return whether the status is up to date for an autoscaler that leaves ``replicas`` unchanged."""
    reasons = [one["reason"] for one in status.get("conditions") or ()]
    return status.get("currentReplicas") == replicas == status.get("desiredReplicas") and GOT_SCALE in reasons


def _condition(kind: str, status: str, reason: str, message: str) -> Obj:
    return {"type": kind, "status": status, "reason": reason, "message": message}


class HorizontalPodAutoscalers(Controller):
    """Scales workloads whose replicas are outside their autoscaler's bounds."""

    name = "horizontal-pod-autoscaler"

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._scalers = ctx.informer("horizontalpodautoscalers")
        self._scalers.add_index("target", lambda obj: (autoscaler(obj).target,))
        self._targets = {kind: ctx.informer(plural_of(kind)) for kind in SCALED}
        self._first_s: dict[str, float] = {}
        self._queue = ctx.queue(self.name, self._sync)

    def start(self) -> None:
        """Watch autoscalers and what they scale."""
        self._scalers.add_handler(self._changed)
        for kind, informer in self._targets.items():
            informer.add_handler(partial(self._target_changed, kind))
        self._queue.start()

    def _changed(self, old: Obj | None, new: Obj | None) -> None:
        if new is None:
            self._first_s.pop(key_of(old or {}), None)
            return
        self._first_s.setdefault(key_of(new), self.rt.now())
        self._schedule_sync(new)

    def _target_changed(self, kind: str, old: Obj | None, new: Obj | None) -> None:
        if new is None or (old is not None and old["spec"].get("replicas") == new["spec"].get("replicas")):
            return
        for scaler in self._scalers.by("target", f"{kind}/{namespace(new)}/{name(new)}"):
            self._schedule_sync(scaler)

    def _schedule_sync(self, scaler: Obj) -> None:
        """Schedule a sync for the autoscaler's next tick, if it would change anything."""
        target = self._target(autoscaler(scaler))
        if target is None:
            return
        replicas = int(target["spec"].get("replicas", 1))
        if self._desired_replicas(scaler, replicas) != replicas or not status_is_current(
            scaler.get("status") or {}, replicas
        ):
            key = key_of(scaler)
            since = self.rt.now() - self._first_s.setdefault(key, self.rt.now())
            self._queue.add_after(key, SYNC_S - since % SYNC_S)

    def _target(self, one: Autoscaler) -> Obj | None:
        kind, _, key = one.target.partition("/")
        return self._targets[kind].get(key) if kind in self._targets else None

    def _desired_replicas(self, scaler: Obj, replicas: int) -> int:
        one = autoscaler(scaler)
        rivals = [autoscaler(other) for other in self._scalers.by("target", one.target)]
        return replicas if contradict(rivals) else one.wanted(replicas)

    async def _sync(self, key: str) -> None:
        scaler = self._scalers.get(key)
        if scaler is None:
            return
        kind, space, target = autoscaler(scaler).target.split("/")
        if kind not in SCALED:
            return
        try:
            scale = await self.api.client.request(
                Request("get", plural_of(kind), space, target, "scale", identity=self.api.identity)
            )
        except ApiError as error:
            if error.reason != "NotFound":
                raise
            return  # synced again when the target appears
        replicas = int(get(scale, "spec", "replicas", default=0))
        wanted = self._desired_replicas(scaler, replicas)
        if wanted != replicas:
            await self.api.update(plural_of(kind), {**scale, "spec": {"replicas": wanted}}, "scale")
            self.event(
                scaler,
                "Normal",
                "SuccessfulRescale",
                f"New size: {wanted}; reason: {BELOW if wanted > replicas else ABOVE}",
            )
        status = next_status(scaler.get("status") or {}, replicas, wanted, self.ctx.now())
        if status != scaler.get("status"):
            await self.api.update("horizontalpodautoscalers", {**scaler, "status": status}, "status")
