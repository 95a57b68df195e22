"""An etcd in virtual time, for fast and repeatable tests of what lies above the connection.

Every fault of etcd becomes trouble on the links of some API servers: lost requests, lost responses, or delays.
"""

import random
from dataclasses import replace
from functools import partial
from types import SimpleNamespace

import msgspec

from kchaos.engine.modes.on_etcd.options import EtcdOptions
from kchaos.engine.modes.on_etcd.rounds import BURST, CLIENTS, OPERATIONS, choose_faults, plan
from kchaos.engine.simulation.boot import deploy
from kchaos.engine.simulation.recovery import RecoveryCheck
from kchaos.engine.simulation.session import Session
from kchaos.models.cluster.simulated import Cluster
from kchaos.models.controlplane.on_etcd import EtcdControlPlane
from kchaos.models.faults.etcd import etcd_catalog
from kchaos.models.storage.connection import Change, Compacted, Snapshot, Unavailable
from kchaos.models.storage.layout import Codec
from kchaos.nemesis.targets import Resolved
from kchaos.properties import store
from kchaos.properties.catalog import CATALOG
from kchaos.scenario import Scenario
from tests.support import step

HOSTS = ("master-0", "master-1", "master-2")


class FakeEtcd:
    def __init__(self, seed=0):
        self.rng = random.Random(seed)
        self.keys = {}
        self.log = [[], []]
        self.leases = {}
        self.compacted = 0
        self.refusals = 0
        self.trouble = {}
        """By host: cut, deaf (responses are lost), slow, or lagging (only the events are late)."""
        self.links = {}

    @property
    def revision(self):
        return len(self.log) - 1

    def report_to(self, journal):
        self.journal = journal

    def connect(self, rt, alive):
        self.links[rt.host] = Link(self, rt)
        return self.links[rt.host]

    def resolve(self, fault, target):
        return Resolved(("m1",))

    def endpoints(self):
        return {"m1": "127.0.0.1:0"}

    def inject(self, fault, args):
        hosts = self.rng.sample(HOSTS, self.rng.randint(1, 3))
        self.trouble = dict.fromkeys(hosts, self.rng.choice(("cut", "deaf", "slow", "lagging")))
        return SimpleNamespace(undo=self.trouble.clear, evidence=lambda: {"links": len(hosts)})

    def snapshot(self):
        return Snapshot(self.revision, sorted(self.keys.values()))

    def commit(self, transaction):
        if any(getattr(self.keys.get(path), "revision", 0) != at for path, at in transaction.expected.items()):
            self.refusals += 1
            return 0
        changes = [Change(path, value, self.revision + 1) for path, value in transaction.writes.items()]
        self.log.append(changes)
        self.leases |= transaction.leases
        for change in changes:
            self.keys[change.path] = change
            if change.value is None:
                del self.keys[change.path]
        self.journal.saw("m1", changes)
        for link in self.links.values():
            link.news.open()
        return self.revision


class Link:
    member = "m1"

    def __init__(self, etcd, rt):
        self.etcd, self.rt = etcd, rt
        self.delivered = 0
        self.news = rt.gate()

    async def _travel(self, lost_when, late_when=("slow",)):
        trouble, rng = self.etcd.trouble.get(self.rt.host), self.etcd.rng
        if trouble in lost_when:
            await self.rt.sleep(rng.choice((0.05, 15.0)), background=True)
            raise Unavailable(trouble)
        await self.rt.sleep(rng.uniform(0, 8.0 if trouble in late_when else 0.05), background=True)

    async def _call(self, work, catch_up=True):
        await self._travel(("cut",))
        result, revision, until_s = work(), self.etcd.revision, self.rt.now() + 15
        await self._travel(("cut", "deaf"))
        while catch_up and self.delivered < revision:
            if self.rt.now() > until_s:
                raise Unavailable("its events are late")
            await self.rt.sleep(0.05, background=True)
        return result

    async def snapshot(self):
        return await self._call(self.etcd.snapshot, catch_up=False)

    async def sync(self):
        await self._call(lambda: None)

    async def commit(self, transaction):
        return await self._call(partial(self.etcd.commit, transaction))

    async def grant(self, ttl_s):
        return await self._call(lambda: int(self.rt.now() + ttl_s))

    async def compact(self, revision):
        await self._call(partial(setattr, self.etcd, "compacted", revision))

    async def watch(self, first, deliver):
        while True:
            await self._travel(("cut", "deaf"), ("slow", "lagging"))
            if first < self.etcd.compacted:
                raise Compacted
            deliver([change for changes in self.etcd.log[first:] for change in changes])
            self.delivered, first = self.etcd.revision, max(first, self.etcd.revision + 1)
            self.news = self.rt.gate()
            await self.news.wait()


class FakeSession(Session):
    """What EtcdSession does, on the fake."""

    def __init__(self, system, seed=0, codec=None):
        self.etcd, self._codec = FakeEtcd(seed), codec or Codec()
        super().__init__(system, None, Scenario(seed=seed), [*store.PROPERTIES, *CATALOG.values()])

    def _start_cluster(self, noise):
        system = self._system
        cluster = Cluster(
            msgspec.structs.replace(system.topology, masters=3),
            seed=self._scenario.seed,
            constants=replace(system.constants, cancel_met_deadlines=True),
            assumptions=system.assumptions,
            webhooks=system.webhooks,
            control=partial(EtcdControlPlane, self.etcd, self._codec),
        )
        self._booted = deploy(cluster, system)
        cluster.restart_history()
        self.recovery = RecoveryCheck(cluster, lambda: bool(self.etcd.trouble))
        return cluster

    def _known_facts(self):
        return {**super()._known_facts(), "etcd": True, "noise": True, "first_revision": self.etcd.revision}

    def _catalog(self):
        return etcd_catalog()

    def rounds(self, count, faults=None, until=""):
        """Go through the rounds that `kchaos run --store etcd` would, without its bursts of writes."""
        options = EtcdOptions()
        planned = plan(self._scenario.seed, choose_faults(faults, options), self._system, self._booted, options)
        self.inject(step(CLIENTS, "cluster"))
        for _ in range(count):
            if any(prop.id == until for prop, _ in self.violations):
                return
            injected = {}
            for one, wait_s in next(planned).steps:
                if one.do != BURST:
                    injected[self.inject(one)] = one.do in OPERATIONS
                    self.advance(self.t + wait_s * options.speed)
            for index in (index for index, operation in injected.items() if not operation):
                self.undo(index)
            self.advance(self.t + 10)
            while self.recovery.pending:
                self.advance(self.t + 1)
            for index in injected:
                self.undo(index)

    def finish(self):
        scenario = self.scenario
        self._heal()
        self._settle(scenario)
        self.etcd.journal.holds("m1", self.etcd.snapshot())
        return self._conclude(scenario)
