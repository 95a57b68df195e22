"""The failures in which alerts are tried: the single faults of a run, and some that many alerts are written for."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kchaos.engine.campaign.examples import Case, CaseKind, Variants
from kchaos.engine.campaign.jobs import job_scenarios
from kchaos.engine.campaign.sweep import parse_faults
from kchaos.engine.simulation.boot import Boot, System
from kchaos.engine.simulation.targets import targets_of
from kchaos.models.api.pods import ready
from kchaos.models.api.workloads import workload_id
from kchaos.models.apiserver.store import Store
from kchaos.models.faults.catalog import catalog
from kchaos.models.faults.jobs import RUN
from kchaos.models.faults.load import DAY
from kchaos.scenario import Nth, Scenario, Step

CRASH, CRASH_LOOP = "container-kill", "crash-loop"
WRITES_IN_A_LOOP = 120
"""More than a kubelet writes about a pod that crashes for the longest hold: at most four times in five minutes."""
ALSO = ("disk-full", "certificate-expired", "apiserver-crash", "leader-loss", "two-leaders", "masters-apart")
"""Tried on their first target, and on each component, unless --faults says otherwise."""
ALSO_STEPS = (
    Step(do="request-refused", args={"target": "kubelet"}),
    Step(do="store-full", args={"target": "kubelet"}),
)


class Failure(NamedTuple):
    """Steps whose times count from the fault. Without steps, the cluster stays healthy."""

    fault: str
    target: str
    steps: Sequence[Step]
    masters: int


def booted_with(variants: Variants, seed: int, masters: int) -> tuple[System, Boot]:
    """Return the system on that many masters."""
    return variants.of(Case(CaseKind.LEVEL1, Scenario(seed=seed), masters))


def failures_of(variants: Variants, system: System, booted: Boot, faults: str | None) -> list[Failure]:
    """Return the failures for ``--faults``. A fault that needs several masters gets three."""
    kinds, masters = catalog(), system.topology.masters
    chosen = [name for name in parse_faults(faults, kinds) if name != DAY]  # a day is no failure, and outlasts a hold
    out: list[Failure] = []
    for name in (*chosen, *(ALSO if faults is None else ())):
        kind = kinds.get(name)
        count = 3 if kind.needs.masters > masters else masters
        targets = list(targets_of(name, variants.system(count), booted, kinds))
        for target in targets if name in chosen or kind.target == "component" else targets[:1]:
            out.append(Failure(name, target, (Step(do=name, args={"target": target}),), count))
        if name == CRASH:
            out += _crash_loops(targets, booted, masters)
    if faults is None:
        out += (Failure(step.do, step.args["target"], (step,), masters) for step in ALSO_STEPS)
    return [*out, *_of_jobs(system, booted, chosen)]


def _crash_loops(workloads: Sequence[str], booted: Boot, masters: int) -> Iterator[Failure]:
    """Yield for each workload a pod whose containers crash whenever the kubelet reports on it, and so at each start."""
    store = Store.from_image(booted.image.store)
    pods = {workload_id(pod, store.get): key for key, pod in sorted(store.table("pods").items()) if ready(pod)}
    for workload in (one for one in workloads if one in pods):
        first = Step(do=CRASH, args={"target": f"Pod/{pods[workload]}"})
        written = {"on": "commit", "resource": "pods", "key": pods[workload], "actor": "kubelet"}
        yield Failure(CRASH_LOOP, workload, (first, *_again(first, written)), masters)


def _again(step: Step, event: dict[str, str]) -> list[Step]:
    return [Step(do=step.do, args=step.args, when=Nth(event, n + 1)) for n in range(WRITES_IN_A_LOOP)]


def _of_jobs(system: System, booted: Boot, faults: Sequence[str]) -> Iterator[Failure]:
    """Yield each Job with a fault in its first pod, and with a crash in each of its pods."""
    for steps in job_scenarios(system, booted, faults):
        run = next(step for step in steps if step.do == RUN)
        for fault in (step for step in steps if step is not run):
            yield Failure(fault.do, run.args["target"], steps, system.topology.masters)
            if fault.do == CRASH and isinstance(fault.when, Nth):
                loop = (run, *_again(fault, fault.when.event))
                yield Failure(CRASH_LOOP, run.args["target"], loop, system.topology.masters)
