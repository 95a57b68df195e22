"""HorizontalPodAutoscalers: a workload has at least the minimum of replicas and at most the maximum.

pkg/controller/podautoscaler/horizontal.go. There are no metrics here, as in a cluster without a metrics server: between the bounds nothing
is ever scaled, and no condition tells of metrics. Each autoscaler looks first 15 s after it was seen, then every 15 s; here it is woken only
when that would change something.
"""

from __future__ import annotations

from functools import partial

from kchaos.models.api.errors import ApiError
from kchaos.models.api.pods import name, namespace, set_condition
from kchaos.models.api.request import Request
from kchaos.models.api.resources import by_kind
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import SCALED
from kchaos.models.apiserver.store import key_of
from kchaos.models.autoscalers import Autoscaler, autoscaler, contradict
from kchaos.models.controllers.base import Context, Controller

SYNC_S = 15.0
"""--horizontal-pod-autoscaler-sync-period."""
LOOKED, DISABLED = "SucceededGetScale", "ScalingDisabled"
BELOW, ABOVE = "Current number of replicas below Spec.MinReplicas", "Current number of replicas above Spec.MaxReplicas"


def told(status: Obj, replicas: int, wanted: int, now: str) -> Obj:
    """Return the status after a look: the current and the wanted number of replicas, and what came of it."""
    if wanted != replicas:
        able = ("SucceededRescale", f"the HPA controller was able to update the target scale to {wanted}")
    else:
        able = (LOOKED, "the HPA controller was able to get the target's current scale")
    conditions = [one for one in status.get("conditions") or () if one["reason"] != DISABLED]
    conditions = set_condition(conditions, _condition("AbleToScale", "True", *able), now)
    if wanted == replicas == 0:
        why = "scaling is disabled since the replica count of the target is zero"
        conditions = set_condition(conditions, _condition("ScalingActive", "False", DISABLED, why), now)
    out = {**status, "currentReplicas": replicas, "desiredReplicas": wanted, "conditions": conditions}
    return {**out, "lastScaleTime": now} if wanted != replicas else out


def looks_the_same(status: Obj, replicas: int) -> bool:
    """Tell whether an autoscaler that leaves ``replicas`` alone has nothing new to tell."""
    reasons = [one["reason"] for one in status.get("conditions") or ()]
    return status.get("currentReplicas") == replicas == status.get("desiredReplicas") and LOOKED in reasons


def _condition(kind: str, status: str, reason: str, message: str) -> Obj:
    return {"type": kind, "status": status, "reason": reason, "message": message}


class HorizontalPodAutoscalers(Controller):
    """The shell."""

    name = "horizontal-pod-autoscaler"

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._scalers = ctx.informer("horizontalpodautoscalers")
        self._scalers.add_index("target", lambda obj: (autoscaler(obj).target,))
        self._targets = {kind: ctx.informer(_plural(kind)) for kind in SCALED}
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
        self._wake(new)

    def _target_changed(self, kind: str, old: Obj | None, new: Obj | None) -> None:
        if new is None or (old is not None and old["spec"].get("replicas") == new["spec"].get("replicas")):
            return
        for scaler in self._scalers.by("target", f"{kind}/{namespace(new)}/{name(new)}"):
            self._wake(scaler)

    def _wake(self, scaler: Obj) -> None:
        """Look at the next tick of an autoscaler's own clock, if that changes anything."""
        target = self._target(autoscaler(scaler))
        if target is None:
            return
        replicas = int(target["spec"].get("replicas", 1))
        if self._wanted(scaler, replicas) != replicas or not looks_the_same(scaler.get("status") or {}, replicas):
            key = key_of(scaler)
            since = self.rt.now() - self._first_s.setdefault(key, self.rt.now())
            self._queue.add_after(key, SYNC_S - since % SYNC_S)

    def _target(self, one: Autoscaler) -> Obj | None:
        kind, _, key = one.target.partition("/")
        return self._targets[kind].get(key) if kind in self._targets else None

    def _wanted(self, scaler: Obj, replicas: int) -> int:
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
                Request("get", _plural(kind), space, target, "scale", identity=self.api.identity)
            )
        except ApiError as error:
            if error.reason != "NotFound":
                raise
            return  # it is looked at again when there is one
        replicas = int(get(scale, "spec", "replicas", default=0))
        wanted = self._wanted(scaler, replicas)
        if wanted != replicas:
            await self.api.update(_plural(kind), {**scale, "spec": {"replicas": wanted}}, "scale")
            self.event(
                scaler,
                "Normal",
                "SuccessfulRescale",
                f"New size: {wanted}; reason: {BELOW if wanted > replicas else ABOVE}",
            )
        status = told(scaler.get("status") or {}, replicas, wanted, self.ctx.now())
        if status != scaler.get("status"):
            await self.api.update("horizontalpodautoscalers", {**scaler, "status": status}, "status")


def _plural(kind: str) -> str:
    resource = by_kind(None, kind)
    assert resource is not None
    return resource.plural
