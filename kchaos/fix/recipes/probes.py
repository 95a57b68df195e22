"""Recipes that add probes and preStop hooks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kchaos.fix.edits import Edit
from kchaos.fix.recipes.common import set_field
from kchaos.fix.recipes.rollouts import start_new_pod_first
from kchaos.fix.weakness import EditedObjects, Option, Weakness, container_paths, probe_handler
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import containers, pod_path
from kchaos.models.faults.catalog import faults_with
from kchaos.models.node.commands import passes_at_once
from kchaos.nemesis.fault import Trait
from kchaos.properties.disruption import TOO_EARLY

SLEEPS_S = (5, 15)
"""The usual time until endpoints are removed, with a margin; then a longer one in case that is not enough."""
GRACE_S = 30
"""The default terminationGracePeriodSeconds. A preStop hook counts against it, so a shorter one is extended."""
SLEEP_SINCE = (1, 30)
"""The first version in which the `sleep` action is enabled by default (KEP-3960)."""
NEEDS_SLEEP = "a `sleep` in the image"


def readiness(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Add readiness probes that copy a container's other probes, or else connect to its port."""
    obj = scene.obj(subject)
    if obj is None or (
        weakness.rule == "KC202" and weakness.root != TOO_EARLY and not set(weakness.faults) & faults_with(Trait.ROLLS)
    ):
        return  # no new pod gets requests too early
    edits = _readiness(subject, obj)
    if edits:
        yield Option("a readiness probe", tuple(edits))
        yield from _with_rollout(Option("a readiness probe", tuple(edits)), subject, weakness, scene)


def _with_rollout(option: Option, subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    for more in start_new_pod_first(subject, weakness, scene):
        yield Option(f"{option.name}; {more.name}", (*option.edits, *more.edits), more.gives_up, option.needs)


def _without_empty_probes(container: Obj) -> Obj:
    """Return a container without the probes that pass before it serves. A copy of one would tell nothing."""
    return {
        key: one for key, one in container.items() if not (key.endswith("Probe") and passes_at_once(container, one))
    }


def _readiness(subject: str, obj: Obj) -> list[Edit]:
    out = []
    for path, container in container_paths(obj):
        handler = probe_handler(_without_empty_probes(container))
        if "readinessProbe" not in container and handler is not None:
            out.append(set_field(subject, (*path, "readinessProbe"), handler))
    return out


def startup(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Add a startup probe, so that the liveness probe does not kill a slow-starting container."""
    obj = scene.obj(subject)
    if obj is None or "slow-start" not in weakness.faults:
        return
    edits = []
    for path, container in container_paths(obj):
        real = _without_empty_probes(container)
        if "livenessProbe" in real and "startupProbe" not in container and (handler := probe_handler(real)):
            edits.append(set_field(subject, (*path, "startupProbe"), {**handler, "failureThreshold": 30}))
    yield Option("a startup probe", tuple(edits))


def sleep_hook(seconds: int, kubernetes: str) -> Obj:
    """Return a hook that sleeps, in a form that this version of Kubernetes knows."""
    version = tuple(int(part) for part in kubernetes.split(".")[:2])
    return {"sleep": {"seconds": seconds}} if version >= SLEEP_SINCE else {"exec": {"command": ["sleep", str(seconds)]}}


def _hook_needs(edits: Sequence[Edit]) -> str:
    return (
        NEEDS_SLEEP
        if any(isinstance(edit.value, dict) and "exec" in edit.value for edit in edits if edit.path[-1] == "preStop")
        else ""
    )


def _prestop_edits(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[tuple[str, list[Edit]]]:
    """Yield (option name, edits) for each length of a preStop sleep."""
    obj = scene.obj(subject)
    if obj is None:
        return
    grace = get(obj, *pod_path(obj), "terminationGracePeriodSeconds", default=GRACE_S)
    for seconds in SLEEPS_S:
        edits = []
        for path, container in container_paths(obj):
            hook = get(container, "lifecycle", "preStop")
            if not hook and (container.get("ports") or len(containers(obj)) == 1):
                edits.append(set_field(subject, (*path, "lifecycle", "preStop"), sleep_hook(seconds, scene.kubernetes)))
            elif hook and get(hook, "sleep", "seconds", default=seconds) < seconds:
                edits.append(set_field(subject, (*path, "lifecycle", "preStop", "sleep", "seconds"), seconds))
        if edits and isinstance(grace, int) and grace < GRACE_S:
            edits.append(set_field(subject, (*pod_path(obj), "terminationGracePeriodSeconds"), grace + seconds))
        if edits:
            yield f"a preStop hook that waits {seconds} s", edits


def prestop_sleep(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Add a preStop sleep, so that containers keep serving while their endpoints are removed."""
    for name, edits in _prestop_edits(subject, weakness, scene):
        yield Option(name, tuple(edits), "", _hook_needs(edits))


def prestop_sleep_and_readiness(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Add both a preStop sleep and readiness probes."""
    obj = scene.obj(subject)
    for name, edits in _prestop_edits(subject, weakness, scene):
        probes = _readiness(subject, obj) if obj is not None else []
        both = Option(f"{name} and a readiness probe", (*edits, *probes), "", _hook_needs(edits))
        if probes:
            yield both
        yield from _with_rollout(both, subject, weakness, scene)
