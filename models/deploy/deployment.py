"""Carries out the phases of all releases on a simulated cluster, and records each step as a ``deploy`` mark.

Custom resources and their definitions are only noted: a simulation does not serve them. No deployer has a timeout
here, since users raise theirs. It gives up when nothing in the cluster moves any more.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from kchaos.models.api.errors import ApiError
from kchaos.models.api.ids import given_name, given_namespace, object_id
from kchaos.models.api.pods import is_true
from kchaos.models.api.request import Request, RequestOptions
from kchaos.models.api.resources import plural_of
from kchaos.models.api.tree import Obj, drop, get, put
from kchaos.models.api.workloads import ROLLED, pod_template, workload_id
from kchaos.models.cluster.simulated import Cluster
from kchaos.models.deploy import phases as plans
from kchaos.models.deploy.merge import server_side, three_way
from kchaos.models.deploy.phases import Phase, delete_policies, hooks_of
from kchaos.models.deploy.readiness import lacking, needed_id, stored, unhealthy
from kchaos.models.deploy.release import (
    DEFINITION,
    Release,
    Version,
    Way,
    definition_of,
    flux_setting,
    is_served,
    made_by_jobs,
)
from kchaos.models.manifests.pod_templates import CLAIM, needs_of, pods_of
from kchaos.models.needs.addon import Waits
from kchaos.models.needs.plan import NO_NEEDS, Plan

QUIET_S, STILL_S, LONGEST_S = 330.0, 1020.0, 2700.0
"""A wait is in vain once nothing was scheduled, or nothing has changed, for so long; and at the latest. The first is
longer than a kubelet's back-off, the second than a controller's."""
SOON_S = 20.0
NOT_OWNED = "it exists, and cannot be imported into the current release: invalid ownership metadata"
NO_DEFINITION = "no matches for its kind: ensure CRDs are installed first"
ATTEMPTS = 8


class _Stopped(Exception):
    """The deployer was ended from outside."""


class _Failed(Exception):
    """A release can't go on."""


class Deployment:
    """One run of the deployers, from ``before`` to ``after``. ``applied`` holds the last manifest of each object."""

    def __init__(self, cluster: Cluster, before: Version, after: Version, way: Way, applied: dict[str, Obj]) -> None:
        self._cluster, self._rt = cluster, cluster.user.client._rt
        self._before, self._after, self._way, self._applied = before, after, way, applied
        self._lookup = cluster.control.store.get
        self._plans = {release.name: (release, self._phases(release)) for release in self._releases()}
        self._ended: dict[str, bool] = {}
        """Whether each release that has ended has succeeded."""
        self._created: dict[str, str] = {}
        """The id that each new object has got, which differs after a ``generateName``."""
        self._stopped = False
        self.writes = 0

    def _releases(self) -> Iterator[Release]:
        """Yield the new releases, and an empty one for each that is gone."""
        yield from self._after.releases
        names = {release.name for release in self._after.releases}
        prune = all(release.prune for release in self._after.releases)
        for release in self._before.releases:
            if release.name not in names:
                yield Release(deployer=release.deployer, name=release.name, prune=prune)

    def _phases(self, release: Release) -> list[Phase]:
        old = next((one for one in self._before.releases if one.name == release.name), None)
        others = (object_id(obj) for one in self._after.releases if one is not release for obj in one.objects)
        pruned = plans.dropped(old, release, {*others, *self._after.provided}) if old and release.prune else []
        return plans.phases(release, self._way, pruned)

    async def run(self) -> None:
        """Deploy all releases side by side, and watch until the rollouts have ended."""
        self._mark("begun")
        self._switch_needs()
        for name, (release, phases) in self._plans.items():
            self._rt.spawn(self._release(release, phases), f"deploy {name}")
        rolled = [ident for ident, obj in self._after.objects.items() if obj["kind"] in ROLLED]
        changed = [ident for ident in rolled if self._before.objects.get(ident) != self._after.objects[ident]]
        try:
            while len(self._ended) < len(self._plans):
                await self._pause()
            await self._wait(lambda: not any(unhealthy(stored(self._lookup, ident)) for ident in changed))
        except _Stopped:
            self._mark("stopped")
        else:
            self._mark("settled", succeeded=all(self._ended.values()))

    def _switch_needs(self) -> None:
        """Let new pods wait for what the new version needs. In a real cluster, they do that themselves."""
        if not isinstance(self._cluster, Cluster):
            return
        self._cluster.absent.provided = (*self._after.provided, *made_by_jobs(self._after))
        needs, new, waits = self._after.needs, self._after.objects, self._cluster.addon(Waits)
        if waits is None:
            if needs is None or not needs.edges:
                return
            self._cluster.addons.append(waits := Waits(self._cluster, NO_NEEDS))
        plan = waits.first_plan
        if needs is not None:
            tables = self._cluster.control.store.image().tables.values()
            plan = Plan(needs, {*new, *(object_id(obj) for table in tables for obj in table.values())})
        old = self._before.objects
        replaced = {ident for ident in old if ident not in new or pod_template(old[ident]) != pod_template(new[ident])}
        waits.switch(plan, replaced, {ident for ident, obj in new.items() if not get(obj, "spec", "selector")})

    def stop(self) -> None:
        """Kill the deployers: they write nothing more."""
        self._stopped = True

    def again(self) -> Deployment:
        """Return a second run of the same."""
        return Deployment(self._cluster, self._before, self._after, self._way, self._applied)

    def back(self) -> Deployment:
        """Return the rollback."""
        return Deployment(self._cluster, self._after, self._before, "rollback", self._applied)

    def why_pod_waits(self, pod: Obj) -> str:
        """Return the reason for which a kubelet does not start a pod's containers; empty if it does."""
        for need in lacking(pod, self._before, self._after, self._lookup):
            return "CreateContainerConfigError" if need.how == "variable" else "ContainerCreating"
        return "PodInitializing" if any(self._awaited_by(workload_id(pod, self._lookup))) else ""

    def _awaited_by(self, workload: str) -> Iterator[str]:
        awaited = self._after.waits.get(workload, ())
        return (ident for ident in awaited if ident not in self._applied and ident not in self._created)

    # -- a release -----------------------------------------------------------------------------------------------------

    async def _release(self, release: Release, phases: Sequence[Phase]) -> None:
        try:
            await self._dependencies(release)
            self._check_first(release)
            for phase in phases:
                await self._phase(release, phase)
            self._ended[release.name] = True
        except (_Failed, _Stopped):
            self._ended[release.name] = False

    async def _dependencies(self, release: Release) -> None:
        awaited = [name for name in release.after if name in self._plans]
        for name in awaited:
            if release.name in self._all_before(name):
                self._mark("stuck", release, object="", phase="", needs=name, comes="", why="a circle")
                raise _Failed
        while not all(name in self._ended for name in awaited):
            await self._pause()
        if not all(self._ended[name] for name in awaited):
            raise _Failed

    def _all_before(self, name: str) -> list[str]:
        """Return a release and all that it waits for, directly or not."""
        found = [name]
        for each in found:
            found += [one for one in self._plans[each][0].after if one in self._plans and one not in found]
        return found

    def _check_first(self, release: Release) -> None:
        """helm looks up the kind and the owner of each ordinary object before it runs a hook."""
        objects = plans.ordinary(release) if release.tool.helm else []
        own = {object_id(obj) for obj in release.objects}
        hooks = {object_id(obj) for old in self._before.releases for obj in old.objects if hooks_of(old, obj)}
        made = made_by_jobs(self._before) if self._way == "upgrade" else ()
        for obj in objects:
            definition = definition_of(obj, self._after)
            if definition in own and definition not in self._applied:
                self._refused(release, obj, NO_DEFINITION, needs=definition)
                raise _Failed
            foreign = object_id(obj) in made or (object_id(obj) in hooks and object_id(obj) in self._applied)
            if foreign and release.deployer != "flux-helm":
                self._refused(release, obj, NOT_OWNED)
                raise _Failed

    async def _phase(self, release: Release, phase: Phase) -> None:
        self._mark("phase", release, phase=phase.name)
        own = {object_id(obj) for obj in phase.apply}
        for obj in phase.apply:
            definition = definition_of(obj, self._after)
            if definition and definition not in own and not await self._wait(partial(self._has, definition)):
                self._stuck(release, phase, obj, "its kind is not defined", definition)
                raise _Failed
        for obj in phase.prune_first:
            await self._delete(release, obj, "pruned")
        # Flux tries all objects before it writes one.
        for dry_run in (True, False) if release.deployer == "flux" else (False,):
            accepted = [await self._apply(release, obj, dry_run) for obj in phase.apply]
            if not all(accepted):
                raise _Failed
        for obj in phase.prune:
            await self._delete(release, obj, "pruned")
        await self._await_health(release, phase)
        for obj in phase.succeeded:
            await self._delete(release, obj, "removed")

    def _has(self, ident: str) -> bool:
        return ident in self._applied

    async def _await_health(self, release: Release, phase: Phase) -> None:
        def waiting() -> list[tuple[Obj, str]]:
            found = ((obj, unhealthy(self._live(obj), bool(hooks_of(release, obj)))) for obj in phase.awaited)
            return [(obj, why) for obj, why in found if why]

        if not await self._wait(lambda: not waiting()):
            for obj, why in waiting():
                self._stuck(release, phase, obj, why, next(self._needs(obj), ""))
            raise _Failed

    def _needs(self, obj: Obj) -> Iterator[str]:
        """Yield the objects that an unhealthy one waits for. A claim waits for its first pod."""
        yield from (needed_id(obj, need) for need in lacking(obj, self._before, self._after, self._lookup))
        yield from self._awaited_by(object_id(obj))
        waits = self._cluster.addon(Waits) if isinstance(self._cluster, Cluster) else None
        plan = waits.plan if waits else NO_NEEDS
        for need in (one for one in plan.acting.get(object_id(obj), ()) if one.target in plan.behind):
            for any_of in ((need.target,), plan.behind[need.target]):
                yield from () if any(stored(self._lookup, one) for one in any_of) else any_of
        for pods in pods_of((other, None) for other in self._after.objects.values() if obj["kind"] == CLAIM):
            mounts = object_id(obj) in (needed_id(pods.owner, need) for need in needs_of(pods))
            if mounts and self._applied.get(object_id(pods.owner)) != pods.owner:
                yield object_id(pods.owner)

    def _stuck(self, release: Release, phase: Phase, obj: Obj, why: str, needs: str) -> None:
        """Record what a phase waits for and, if that comes only after it, in which phase or release."""
        comes = ""
        for other, phases in self._plans.values():
            later = phases[phases.index(phase) + 1 :] if other is release else phases
            for each in later if release.name in self._all_before(other.name) else ():
                if needs in map(object_id, each.apply):
                    comes = comes or (each.name if other is release else other.name)
        self._mark("stuck", release, object=object_id(obj), phase=phase.name, why=why, needs=needs, comes=comes)

    # -- an object -----------------------------------------------------------------------------------------------------

    async def _apply(self, release: Release, obj: Obj, dry_run: bool) -> bool:
        """Apply an object, and return whether it was accepted."""
        ident, hook = object_id(obj), bool(hooks_of(release, obj))
        if self._expired(obj):
            await self._delete(release, obj, "removed")
        elif hook and ident in self._applied and plans.BEFORE_CREATION in delete_policies(release, obj):
            await self._replace(release, obj)
        if not is_served(obj):
            return self._note(release, obj, dry_run)
        for attempt in range(1, ATTEMPTS + 1):
            try:
                await self._write(release, obj, hook, dry_run)
                return True
            except ApiError as error:
                if error.reason == "Invalid" and ident in self._applied and release.has_option(obj, "Force=true"):
                    await self._replace(release, obj)
                elif attempt < ATTEMPTS and (error.code >= 500 or "has been modified" in error.message):
                    await self._rt.sleep(0.1 if error.code < 500 else 5.0)
                else:
                    self._refused(release, obj, error.message, reason=error.reason)
                    if release.tool.helm and self._way != "install" and ident not in self._applied:
                        raise _Failed from None  # helm goes on after a patch, but not after a creation
                    break
        return False

    async def _write(self, release: Release, obj: Obj, hook: bool, dry_run: bool) -> None:
        ident, live, tool = object_id(obj), self._live(obj), release.tool
        old, wanted = self._applied.get(ident), drop(drop(obj, "status"), "metadata", "creationTimestamp")
        once = release.deployer == "flux" and flux_setting(obj, "ssa") == "ifnotpresent"
        if live is not None and (once or old is None):  # what no deployer has applied is only assumed
            self._applied[ident] = obj
            return
        live = None if hook and tool.helm and not tool.server_side else live  # helm 3 only creates hooks
        resized = get(obj, "spec", "replicas") not in (None, get(live, "spec", "replicas"))
        if live is not None and old == obj and not resized and None not in get(obj, "spec", default={}).values():
            return  # a null would clear what the server has filled in
        if tool.server_side or release.has_option(obj, "ServerSideApply=true"):
            wanted = server_side(old, wanted, live, tool.forces_conflicts)
        elif live is not None:
            wanted = three_way(old or {}, wanted, live)
        for path in release.ignored(obj) if live is not None else ():
            wanted = wanted if (value := get(live, *path)) is None else put(wanted, value, *path)
        if wanted != live:
            space = given_namespace(obj)
            if space and self._lookup("namespaces", space) is None:  # as with --create-namespace
                await self._send("create", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": space}})
            written = await self._send("create" if live is None else "update", wanted, dry_run)
            if not dry_run and (live is None or _differs(written, live)):
                self._created[ident] = object_id(written)
                self._wrote(release, obj, "created" if live is None else "changed")
        if not dry_run:
            self._applied[ident] = obj

    def _note(self, release: Release, obj: Obj, dry_run: bool) -> bool:
        """Apply a custom resource or its definition, which must keep the version that objects are stored in."""
        old = self._applied.get(object_id(obj))
        kept = [version.get("name") for version in get(obj, "spec", "versions", default=())]
        for version in get(old, "spec", "versions", default=()) if obj["kind"] == DEFINITION else ():
            if version.get("storage") and version.get("name") not in kept:
                why = f'status.storedVersions[0]: Invalid value: "{version.get("name")}": must appear in spec.versions'
                self._refused(release, obj, why, reason="Invalid")
                return False
        if old != obj and not dry_run:
            self._applied[object_id(obj)] = obj
            self._wrote(release, obj, "created" if old is None else "changed")
        return True

    def _expired(self, obj: Obj) -> bool:
        """Return whether a Job has ended and deletes itself. Between two releases there is time for that."""
        job = self._live(obj) if obj["kind"] == "Job" else None
        return job is not None and "ttlSecondsAfterFinished" in job["spec"] and is_true(job, "Complete")

    async def _replace(self, release: Release, obj: Obj) -> None:
        await self._delete(release, obj, "replaced")
        if not await self._wait(lambda: self._live(obj) is None):
            self._refused(release, obj, "object is being deleted, and stays as long as pods use it")
            raise _Failed

    async def _delete(self, release: Release, obj: Obj, state: str) -> None:
        live = self._live(obj)
        if live is None and (is_served(obj) or object_id(obj) not in self._applied):
            self._applied.pop(object_id(obj), None)
            return
        try:
            if live is not None:
                await self._send("delete", live)
        except ApiError as error:
            if error.reason != "NotFound":
                self._mark("kept", release, object=object_id(obj), why=error.message)
                return
        if obj["kind"] == "Service" and state == "pruned":
            self._cluster.traffic.forget(object_id(obj).partition("/")[2])
        self._applied.pop(object_id(obj), None)
        self._wrote(release, obj, state)

    def _live(self, obj: Obj) -> Obj | None:
        ident = object_id(obj)
        return stored(self._lookup, self._created.get(ident, ident)) if is_served(obj) else None

    async def _send(self, verb: str, obj: Obj, dry_run: bool = False) -> Obj:
        if self._stopped:
            raise _Stopped
        options: RequestOptions = {"dry_run": dry_run, "propagation_policy": "Background"}
        name, body = "" if verb == "create" else given_name(obj), None if verb == "delete" else obj
        request = Request(verb, plural_of(obj["kind"]), given_namespace(obj), name, body=body, options=options)
        return await self._cluster.user.client.request(request)

    # -- time and marks ------------------------------------------------------------------------------------------------

    async def _wait(self, done: Callable[[], bool]) -> bool:
        """Wait until something is done. Return false if it never will be."""
        cluster, began_s = self._cluster, self._rt.now()
        while not done():
            waited_s = self._rt.now() - began_s
            if waited_s >= LONGEST_S or (waited_s >= SOON_S and (cluster.quiet(QUIET_S) or cluster.still(STILL_S))):
                return False
            await self._pause()
        return True

    async def _pause(self) -> None:
        await self._rt.sleep(SOON_S if self._cluster.still(SOON_S) else 0.5)
        if self._stopped:
            raise _Stopped

    def _wrote(self, release: Release, obj: Obj, state: str) -> None:
        self.writes += 1
        self._mark(state, release, object=object_id(obj), hook=bool(hooks_of(release, obj)))

    def _refused(self, release: Release, obj: Obj, why: str, **more: str) -> None:
        self._mark("refused", release, object=object_id(obj), why=why, hook=bool(hooks_of(release, obj)), **more)

    def _mark(self, state: str, release: Release | None = None, **data: Any) -> None:
        by = {"release": release.name, "by": release.tool.name} if release is not None else {}
        self._cluster.recorder.mark("deploy", state=state, way=self._way, **by, **data)


def installed(cluster: Cluster, version: Version) -> dict[str, Obj]:
    """Return the objects that the install of a version has left, and delete the hooks that a boot keeps."""
    left: dict[str, Obj] = {}
    for release in version.releases:
        phases = plans.phases(release, "install")
        left |= {object_id(obj): obj for phase in phases for obj in phase.apply}
        for hook in (obj for phase in phases for obj in phase.succeeded):
            left.pop(object_id(hook), None)
            if is_served(hook) and stored(cluster.control.store.get, object_id(hook)) is not None:
                request = Request("delete", plural_of(hook["kind"]), given_namespace(hook), given_name(hook))
                cluster.execute(replace(request, options={"propagation_policy": "Background"}))
    return left


def _differs(written: Obj, live: Obj) -> bool:
    return bool(written["metadata"].get("resourceVersion") != live["metadata"].get("resourceVersion"))
