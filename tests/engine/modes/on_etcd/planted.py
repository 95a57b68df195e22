"""Bugs planted in a control plane on etcd, each with the property that must find it."""

import random

from kchaos.models.apiserver.registry import Registry
from kchaos.models.apiserver.watchcache import WatchCache
from kchaos.models.client.informer import Informer
from kchaos.models.security.rbac import Rbac
from kchaos.models.storage.committer import Committer
from kchaos.models.storage.connection import Unavailable
from kchaos.models.storage.draft import Draft
from kchaos.models.storage.replica import Replica
from kchaos.models.storage.server import READS, EtcdApiServer
from tests.mutants import cluster, workloads
from tests.mutants.applications import ROBUST, STORE_IN_ONE_ZONE, WEB
from tests.mutants.mutant import Mutants

PLANTED = Mutants()


@PLANTED.caught_by("KC412", WEB)
def reads_from_the_cache(patch):
    """A read without a resourceVersion needs a quorum."""
    sync = EtcdApiServer._sync

    async def only_for_writes(self, exchange):
        exchange.synced |= exchange.request.verb in READS
        await sync(self, exchange)

    patch.setattr(EtcdApiServer, "_sync", only_for_writes)


def _expect_only(patch, kept):
    transaction = Draft.transaction

    def blind(self, codec):
        whole = transaction(self, codec)
        deleted = [path for path, value in whole.writes.items() if value is None]
        return whole._replace(expected={path: at for path, at in whole.expected.items() if kept(at) or path in deleted})

    patch.setattr(Draft, "transaction", blind)


@PLANTED.caught_by("KC413", WEB)
def updates_without_expected_revision(patch):
    """An update replaces only the version that it was decided on."""
    _expect_only(patch, lambda revision: revision == 0)


@PLANTED.caught_by("KC413", WEB)
def creates_over_what_exists(patch):
    """Of two creations of one name, one fails."""
    _expect_only(patch, lambda revision: revision != 0)


@PLANTED.caught_by("KC411", WEB)
def takes_a_refusal_for_success(patch):
    """A refused transaction is decided again."""
    commit = Committer.commit

    async def careless(self, proposal):
        return await commit(self, proposal) or self._journal.store.revision + 1

    patch.setattr(Committer, "commit", careless)


@PLANTED.caught_by("KC411", WEB)
def acknowledges_without_an_answer(patch):
    """Only what etcd has confirmed is acknowledged."""
    commit = Committer.commit

    async def hopeful(self, proposal):
        try:
            return await commit(self, proposal)
        except Unavailable:
            return self._journal.store.revision + 1

    patch.setattr(Committer, "commit", hopeful)


@PLANTED.caught_by("KC414", WEB)
def watch_resumes_one_late(patch):
    """A resumed watch begins with the very next event."""
    opened = WatchCache.open
    patch.setattr(WatchCache, "open", lambda self, watcher, since: opened(self, watcher, since)[1 if since else 0 :])


@PLANTED.caught_by("KC414", WEB)
def watch_resumes_one_early(patch):
    """A resumed watch repeats nothing."""
    opened = WatchCache.open

    def early(self, watcher, since):
        try:
            return opened(self, watcher, max(0, since - 1))
        except LookupError:  # compacted: informers would list and watch forever, and no time would pass
            return opened(self, watcher, since)

    patch.setattr(WatchCache, "open", early)


@PLANTED.caught_by("KC414", WEB)
def restarted_server_hides_its_gap(patch):
    """A watch from before a server's start gets 410."""
    since = Replica.since
    patch.setattr(Replica, "since", lambda self, revision: since(self, max(revision, self.log_start - 1)))


@PLANTED.caught_by("KC412", WEB)
def cache_keeps_deleted_objects(patch):
    """A list from the cache is etcd's content at some revision."""
    apply = WatchCache.apply

    def keeping(self):
        before = dict(self.table("configmaps"))
        watchers = apply(self)
        self._tables["configmaps"] = before | self.table("configmaps")
        return watchers

    patch.setattr(WatchCache, "apply", keeping)


@PLANTED.caught_by("KC011", WEB)
def uids_repeat_after_a_restart(patch):
    """No uid is given twice."""
    streams = {}

    def uid(self):
        return f"{streams.setdefault(self._rt, random.Random(self._rt.address)).getrandbits(128):032x}"

    patch.setattr(Registry, "_uid", uid)


@PLANTED.caught_by("KC057", WEB)
def remembers_revoked_rights(patch):
    """A revoked role stops working."""
    allowed, granted = Rbac.allowed, set()

    def remembering(self, *request):
        if allowed(self, *request):
            granted.add(request)
        return request in granted

    patch.setattr(Rbac, "allowed", remembering)


@PLANTED.caught_by("KC415", WEB)
def proxy_does_not_watch_again(patch):
    """Service rules follow the store after a broken watch."""
    ended = Informer._ended
    patch.setattr(Informer, "_ended", lambda self, status: self._identity.actor == "kube-proxy" or ended(self, status))


PLANTED.caught_by("KC026", STORE_IN_ONE_ZONE)(workloads.statefulset_creates_out_of_order)
PLANTED.caught_by("KC117", WEB)(workloads.replicaset_makes_one_too_many)
PLANTED.caught_by("KC021", WEB)(workloads.deployment_ignores_max_surge)
PLANTED.caught_by("KC037", ROBUST)(cluster.eviction_ignores_the_budget)
