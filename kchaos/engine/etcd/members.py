"""Keeps an eye on the members' processes: exits, panics, disturbances from outside, and agreement after healing."""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

from kchaos.engine.etcd.tasks import sleep_or_stop
from kchaos.errors import HarnessError, KchaosError
from kchaos.nemesis.etcd.target import FRESH_S, Target
from kchaos.real.logs import alarms, disturbed
from kchaos.real.probe import serves

TICK_S = 0.05
MONITOR_S = 2.0


class Members:
    """The members of a cluster under faults."""

    def __init__(self, target: Target) -> None:
        self._target = target
        self._cluster = target.cluster
        self._alarms: Counter[str] = Counter()
        """How many panic lines of each member's log are already recorded."""

    async def await_agreement(self, within_s: float) -> bool:
        """Wait until all members serve and follow one leader, and return whether they do. KC410 checks the outcome."""
        now, names = self._target.now, self._cluster.members
        until_s = now() + within_s
        while now() < until_s:
            served = await asyncio.gather(*(asyncio.to_thread(serves, self._cluster.endpoint(name)) for name in names))
            leaders = [one.leader for one in self._target.statuses.values() if one.t > now() - FRESH_S]
            if all(served) and len(leaders) == len(names) and len(set(leaders)) == 1 and leaders[0]:
                return True
            await asyncio.sleep(TICK_S)
        return False

    def record_exits_and_panics(self) -> None:
        """Record exits that no fault has caused, and panics."""
        for member in self._cluster.members:
            if (
                self._cluster.state(member) == "exited"
                and member not in self._target.down
                and not disturbed(self._cluster, member)
            ):
                self._target.mark("member", member=member, event="exited")
                self._target.down.add(member)
            for line in list(alarms(self._cluster.log(member)))[self._alarms[member] :]:
                self._target.mark("panic", member=member, line=line)
                self._alarms[member] += 1

    def disturbed(self) -> HarnessError | None:
        """Return an error if another program is holding a member, or a member exited because of its environment."""
        with suppress(KchaosError):
            for member in self._cluster.members:
                if reason := disturbed(self._cluster, member):
                    return HarnessError(reason)
        return None

    def check_environment(self) -> None:
        """Raise HarnessError if a member was disturbed from outside, or a proxy between the members has exited."""
        for member in self._cluster.members:
            self._cluster.state(member)
        if error := self.disturbed():
            raise error

    async def monitor(self, stop: asyncio.Event) -> None:
        """Check the environment periodically, so that a long run stops as soon as it can no longer prove anything."""
        while not stop.is_set():
            await asyncio.to_thread(self.check_environment)
            await sleep_or_stop(stop, MONITOR_S)
