"""Remarks about Jobs: how each one ended while the cluster booted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from kchaos.engine.lint.idle import RULE as IDLE
from kchaos.engine.simulation.boot import Boot
from kchaos.models.api.pods import controller_of
from kchaos.models.api.tree import Obj, get
from kchaos.models.manifests.load import Loaded, Manifest
from kchaos.models.manifests.notes import Note
from kchaos.models.node.runtime import LONG_S

RULE = "KC321"


def ended(loaded: Loaded, booted: Boot, again: Sequence[str] = ()) -> Iterator[Note]:
    """Yield one remark on all Jobs that completed, and one on each that failed or makes no pods. ``again``: those that faults met."""
    tables = booted.image.store.tables
    refused = [
        (r.obj["kind"], r.obj["metadata"].get("namespace"), r.obj["metadata"].get("name")) for r in booted.refused
    ]
    done: list[Manifest] = []
    for one in loaded.manifests:
        if one.obj["kind"] != "Job":
            continue
        meta = one.obj["metadata"]
        if ("Job", meta.get("namespace"), meta.get("name")) in refused:
            continue  # KC309
        if one.id in booted.workloads:  # it still has pods, and the properties speak
            yield from _at_work(one, booted)
            continue
        job = _stored(tables.get("jobs", {}), meta)
        if job is None or _condition(job, "Complete") is not None:  # none: ttlSecondsAfterFinished took it away
            done.append(one)
            continue
        failed, name = _condition(job, "Failed"), meta.get("name") or meta.get("generateName", "")
        if failed is not None:
            why = ", ".join(dict.fromkeys(_endings(tables.get("pods", {}).values(), job)))
            says = f"Job {name} fails ({failed.get('reason', '')}): {failed.get('message', '')}" + (
                f"; its containers end with {why}" if why else ""
            )
            hint = "raise the memory limit of its containers" if "OOMKilled" in why else "see what its containers do"
            yield Note(RULE, "error", one.file, one.line, says, hint, one.id)
        elif get(job, "spec", "suspend"):
            yield Note(
                RULE,
                "info",
                one.file,
                one.at("spec.suspend"),
                f"Job {name} is suspended: no pod comes of it",
                "",
                one.id,
            )
        else:
            says = f"Job {name} does not complete, and no pod of it is left that could"
            yield Note(
                RULE, "error", one.file, one.line, says, "see what refuses its pods: a quota, an admission rule", one.id
            )
    if done:
        names = [str(one.obj["metadata"].get("name") or one.obj["metadata"].get("generateName", "")) for one in done]
        many = (
            f"Jobs {', '.join(names[:4])}" + (f" and {len(names) - 4} more" if len(names) > 4 else "")
            if len(names) > 1
            else f"Job {names[0]}"
        )
        says = f"{many} completed" + (
            "; made anew, faults met their pods"
            if all(one.id in again for one in done)
            else "; faults are injected only into what keeps running"
        )
        yield Note(RULE, "info", done[0].file, done[0].line, says, "", done[0].id)


def _at_work(one: Manifest, booted: Boot) -> Iterator[Note]:
    """Say of a Job whose pods run for long that its end is not waited for."""
    for machines in booted.image.machines.values():
        for machine in machines.values():
            if (
                machine.running
                and machine.assumptions.run_s > LONG_S
                and f"Job/{machine.key.partition('/')[0]}/{_job_name(machine.pod)}" == one.id
            ):
                says = (
                    f"Job {one.obj['metadata'].get('name', '')} runs for {machine.assumptions.run_s:.0f} s: faults meet it at work, and its end"
                    " is not waited for"
                )
                yield Note(RULE, "info", one.file, one.line, says, "", one.id)
                return


def _job_name(pod: Obj) -> str:
    ref = controller_of(pod)
    return ref["name"] if ref is not None and ref["kind"] == "Job" else ""


def why_nothing_runs(loaded: Loaded, notes: Sequence[Note], again: Sequence[str] = ()) -> str:
    """Return in words why there is nothing that faults could do; empty if Jobs ran to their end, which is an answer."""
    if again or any(note.rule == RULE and "suspended" not in note.message for note in notes):
        return ""
    waiting = [
        f"CronJob {one.obj['metadata'].get('name', '')}" for one in loaded.manifests if one.obj["kind"] == "CronJob"
    ]
    if waiting:
        return f"{', '.join(waiting[:3])} makes pods by its schedule only, and nothing else here runs: give its jobTemplate as a Job to see it run"
    asleep = next((note.message for note in notes if note.rule in (RULE, IDLE)), "")
    return asleep or "no pod comes of these objects: there is nothing that faults could do"


def _stored(jobs: Mapping[str, Obj], meta: Obj) -> Obj | None:
    space, name = meta.get("namespace", "default"), meta.get("name")
    if name:
        return jobs.get(f"{space}/{name}")
    return next(
        (job for key, job in sorted(jobs.items()) if key.startswith(f"{space}/{meta.get('generateName', '')}")), None
    )


def _condition(job: Obj, type_: str) -> Obj | None:
    found: Sequence[Obj] = get(job, "status", "conditions", default=())
    return next((one for one in found if one.get("type") == type_ and one.get("status") == "True"), None)


def _endings(pods: Iterable[Obj], job: Obj) -> Iterator[str]:
    for pod in pods:
        if not any(
            owner.get("uid") == job["metadata"].get("uid") for owner in pod["metadata"].get("ownerReferences") or ()
        ):
            continue
        for status in get(pod, "status", "containerStatuses", default=()):
            end = get(status, "state", "terminated", default={})
            if end.get("exitCode"):
                yield f"{end.get('reason', 'Error')} (exit code {end['exitCode']})"
