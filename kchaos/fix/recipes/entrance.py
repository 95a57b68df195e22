"""Recipes for load balancers that send requests to pods that have left, or to their nodes."""

from __future__ import annotations

import math
import re
import shlex
from collections.abc import Iterator

from kchaos.fix.edits import Edit, Op
from kchaos.fix.recipes.common import set_field
from kchaos.fix.recipes.probes import GRACE_S, NEEDS_SLEEP, sleep_hook
from kchaos.fix.weakness import EditedObjects, Option, Weakness, container_paths
from kchaos.models.api.tree import Obj, get
from kchaos.models.api.workloads import pod_path
from kchaos.models.entrance.balancer import safe_wait_s
from kchaos.models.node.assumptions import DEFAULTS, prestop_s
from kchaos.properties.sites import EXIT_S

_SLEEP = re.compile(r"\bsleep [\d.]+s?\b")


def outlast_balancer(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Delay the end of a pod until the load balancer has dropped its node."""
    obj, notice = scene.obj(subject), weakness.figures.get("notice_s")
    if obj is not None and notice is not None:
        yield _serve_on(subject, obj, safe_wait_s(notice), scene)


def wait_for_balancer(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Make old pods outlast a balancer that sends requests straight to them, and rollouts wait until it uses new ones.

    A missing Namespace is not added for the sake of its label: deleting the files would then delete all that is in it.
    """
    obj, figures, space = scene.obj(subject), weakness.figures, f"Namespace//{subject.split('/')[1]}"
    if obj is None:
        return
    parts = [_serve_on(subject, obj, figures["sleep_s"], scene)] if figures["sleep_s"] else []
    label, join_s = figures["missing_label"], math.ceil(figures["join_s"])
    if label and scene.obj(space) is not None:
        parts.append(Option("a readiness gate", (set_field(space, ("metadata", "labels", label), "enabled"),)))
    elif label and obj["kind"] != "Pod" and get(obj, "spec", "minReadySeconds", default=0) <= join_s:
        edit = set_field(subject, ("spec", "minReadySeconds"), safe_wait_s(join_s))
        parts.append(Option(f"a slower rollout (better: label the namespace `{label}: enabled`)", (edit,)))
    if parts:
        edits = tuple(edit for one in parts for edit in one.edits)
        yield Option(" and ".join(one.name for one in parts), edits, "", parts[0].needs)


def _serve_on(subject: str, obj: Obj, seconds: int, scene: EditedObjects) -> Option:
    """Return a preStop sleep, and a grace period that holds it. An existing command still runs."""
    edits, needs = [], ""
    for path, container in container_paths(obj):
        if prestop_s(container, DEFAULTS) >= seconds:
            continue
        at, hook = (*path, "lifecycle", "preStop"), get(container, "lifecycle", "preStop")
        command = get(hook, "exec", "command")
        if not hook:
            edits.append(set_field(subject, at, sleep_hook(seconds, scene.kubernetes)))
            needs = needs or (NEEDS_SLEEP if "exec" in edits[-1].value else "")
        elif "sleep" in hook:
            edits.append(set_field(subject, (*at, "sleep", "seconds"), seconds))
        elif command and "sha256:" not in str(command):  # a hidden secret can't be written back
            edits.append(set_field(subject, (*at, "exec", "command"), _after_sleep(command, seconds)))
            needs = needs if "sleep" in str(command) else "`sh` and `sleep` in the image"
    grace = (*pod_path(obj), "terminationGracePeriodSeconds")
    if get(obj, *grace, default=GRACE_S) < seconds + EXIT_S:
        edits.append(set_field(subject, grace, seconds + EXIT_S))
    return Option(f"a preStop hook that waits {seconds} s", tuple(edits), "", needs)


def _after_sleep(command: list[str], seconds: int) -> list[str]:
    if command[0].rpartition("/")[2] == "sleep":
        return [command[0], str(seconds)]
    if _SLEEP.search(command[-1]):
        return [*command[:-1], _SLEEP.sub(f"sleep {seconds}", command[-1], count=1)]
    return ["sh", "-c", f"sleep {seconds}; exec {shlex.join(command)}"]


def use_all_nodes(subject: str, weakness: Weakness, scene: EditedObjects) -> Iterator[Option]:
    """Let every node pass requests on to the pods of other nodes."""
    service = scene.obj(weakness.object)
    if service is None or subject != scene.subjects(weakness)[0]:  # one edit, however many workloads it selects
        return
    edits = [set_field(weakness.object, ("spec", "externalTrafficPolicy"), "Cluster")]
    if get(service, "spec", "healthCheckNodePort"):
        edits.append(Edit(Op.REMOVE, weakness.object, ("spec", "healthCheckNodePort")))
    yield Option("externalTrafficPolicy Cluster", tuple(edits), "the clients' addresses: pods see those of nodes")
