"""How a cause is written: its steps, and lines with a query, the value without the cause, and the value with it.

The values are sums over the matching series: ``-`` for none, ``A..B`` for a range. Times count from the first step.
"""

from typing import Any, NamedTuple

import yaml

from kchaos.models.autoscaling.metrics import PodSample, Scrape
from tests.support import step


class Cause(NamedTuple):
    """``only`` matches each series that may change. A number among the steps waits; a function gets the session."""

    steps: tuple[Any, ...]
    only: str
    shows: str


def apply(kind, text, name="new"):
    versions = {
        "Deployment StatefulSet DaemonSet": "apps/v1",
        "Job CronJob": "batch/v1",
        "HorizontalPodAutoscaler": "autoscaling/v2",
        "PodDisruptionBudget": "policy/v1",
    }
    version = next((one for kinds, one in versions.items() if kind in kinds.split()), "v1")
    space = {} if kind in ("Namespace", "Node", "PersistentVolume") else {"namespace": "default"}
    obj = {"apiVersion": version, "kind": kind, "metadata": {"name": name, **space}, **yaml.safe_load(text)}
    return step("apply", "/".join([kind, *space.values(), name]), object=obj)


def patch(target, text):
    return step("patch", target, patch=yaml.safe_load(text))


def held(target):
    """Return the steps that delete an object which a finalizer keeps."""
    return patch(target, "metadata: {finalizers: [example.com/keep]}"), 1, step("delete", target)


def reported(resource, key, **status):
    """Return a step that writes a status, as a program would that a simulation does not have."""

    def write(session):
        control = session.cluster.control
        obj = control.store.get(resource, key)
        control.write({(resource, key): {**obj, "status": {**obj.get("status", {}), **status}}})

    return write


def undo(session):
    session.undo(0)


def load(session):
    control = session.cluster.control
    pods = [key for key in control.store.table("pods") if "web" in key]
    control.metrics.publish(WEB, Scrape(dict.fromkeys(pods, PodSample({"main": 0.2}, {"main": 1e8}))))


WEB, MESH = "Deployment/default/web", "Deployment/default/mesh"
