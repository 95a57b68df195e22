"""Decides when the upkeep of a cluster may be skipped: only while no fault and no observer could tell."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from kchaos.models.api.request import Request
from kchaos.models.api.resources import BY_PLURAL
from kchaos.models.apiserver.server import CACHE_LAG_S, ApiServer
from kchaos.models.client.client import Client
from kchaos.models.client.leaderelection import LeaderElector
from kchaos.models.controllers.nodelifecycle import NodeLifecycleController
from kchaos.models.controllers.podgc import PodGarbageCollector
from kchaos.models.controlplane import ControlPlane
from kchaos.models.node.node_status import NodeStatus
from kchaos.models.security.webhooks import MUTATING, VALIDATING, matches_rules
from kchaos.models.upkeep.routines import TURN_S
from kchaos.models.upkeep.stretch import Stretch, latency_between
from kchaos.sim.loop import Due, Handle

ROUTINES = frozenset(
    {
        NodeStatus.start_heartbeats,
        LeaderElector.acquire_or_renew,
        Client.expire_requests,
        NodeLifecycleController.monitor_nodes,
        NodeLifecycleController.end_keep_alive,
        PodGarbageCollector.collect_garbage,
        ApiServer.send_bookmarks,
    }
)
SHORTEST_S, FEWEST_TIMERS = 2.5, 8
"""A stretch that is shorter and has fewer timers is cheaper the long way."""
LONGEST_S = 600.0
EVENTS = ({"resource": "leases"}, {"on": "request", "verb": "get", "resource": "nodes"})
"""What triggers would see of the upkeep."""
_RENEWAL = Request("update", "leases")


class Upkeep:
    """Skips the upkeep of one control plane and its nodes, from now on."""

    def __init__(self, control: ControlPlane) -> None:
        self._control = control
        self._loop = control.world.loop
        self.awaits: Callable[[Mapping[str, str]], bool] | None = None
        """Set by the one observer of requests that can tell whether it waits for events with these fields."""
        self._loop.skip_with(self._skip)

    def idle_until(self, at_most_s: float) -> float:
        """Return a time before which surely nothing happens but upkeep."""
        stretch, end_s = self._stretch(at_most_s)
        if stretch is None:
            return self._loop.time()
        stretch.leave()
        return end_s

    def _skip(self, until_s: float) -> float:
        stretch, end_s = self._stretch(until_s)
        if stretch is not None:
            stretch.skip()
        return end_s

    def _stretch(self, until_s: float) -> tuple[Stretch | None, float]:
        """Return the stretch that begins now, if it is worth skipping, and its end. It must be skipped or left."""
        timers, end_s = self._loop.take_while(_is_routine, min(until_s, self._loop.next_due() + LONGEST_S))
        if _pays(timers, end_s) and self._unobserved() and self._servers_in_step():
            stretch = Stretch(self._control, timers, end_s)
            if _pays(timers, end_s := stretch.end_s):
                return stretch, end_s
        for timer in timers:
            self._loop.put_back(timer)
        return None, end_s

    def _unobserved(self) -> bool:
        """Return whether nothing counts, delays or judges the requests and messages of the upkeep."""
        hooks, security = self._control.hooks, self._control.security
        if hooks.alone or hooks.on_response or hooks.extend is not None:
            return False
        if not all(map(_spares_upkeep, (*hooks.interceptors, *hooks.watch_filters))):
            return False
        if hooks.on_request and (self.awaits is None or len(hooks.on_request) > 1 or any(map(self.awaits, EVENTS))):
            return False
        if security.policies or self._control.world.network.counts_messages():
            return False
        leases = BY_PLURAL["leases"]
        return not security.webhooks.configured or not any(
            matches_rules(hook.spec, leases, _RENEWAL, "UPDATE")
            for table in (MUTATING, VALIDATING)
            for hook in security.webhooks.hooks(table, leases)
        )

    def _servers_in_step(self) -> bool:
        """Return whether each running API server is well, and so are those who watch Leases there."""
        control = self._control
        for address, api in zip(control.servers, control.apis.values(), strict=True):
            process = control.world.processes[address]
            if process.owner.crashed:
                continue
            guarded = getattr(process.handler, "__self__", None) is not api
            lags = api.frozen or api.cache_lag_s != CACHE_LAG_S or api.cache.applied != control.store.revision
            if guarded or lags or process.owner.paused or not process.host.on_time:
                return False
            if any(latency_between(control, address, one.address) is None for one in api.cache.watchers_of("leases")):
                return False
        return True


def _pays(timers: Sequence[Due], end_s: float) -> bool:
    many = len(timers) >= FEWEST_TIMERS and timers[FEWEST_TIMERS - 1][0] + TURN_S < end_s
    return many or (bool(timers) and end_s - timers[0][0] >= SHORTEST_S)


def _is_routine(handle: Handle) -> bool:
    return getattr(handle.callback, "__func__", None) in ROUTINES


def _spares_upkeep(hook: object) -> bool:
    """Return whether a hook is a method of a fault which says that it ignores Leases and reads of nodes."""
    return getattr(getattr(hook, "__self__", None), "spares_upkeep", False)
