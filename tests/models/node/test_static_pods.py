"""Static pods: recognised in files and exports, kept by their node whatever is done to it."""

from __future__ import annotations

import pytest

from kchaos.check.property import Severity
from kchaos.engine.simulation.boot import boot
from kchaos.models.api.pods import ready, uid
from kchaos.models.api.tree import Obj
from kchaos.models.node.static_pods import is_mirror, is_static
from kchaos.scenario import At, Step
from tests.support import one, step, system_of

VIP = """
apiVersion: v1
kind: Pod
metadata: {name: kube-vip, namespace: kube-system}
spec:
  hostNetwork: true
  containers: [{name: kube-vip, image: "registry.example/kube-vip:1"}]
"""


def pod(space: str = "kube-system", owner: str = "", note: str = "", says: str = "x", **spec: bool) -> Obj:
    """Return a pod as somebody keeps it in a file."""
    owners = {"ownerReferences": [{"kind": owner, "name": "x", "controller": True}]} if owner else {}
    notes = {"annotations": {note: says}} if note else {}
    return {"kind": "Pod", "metadata": {"name": "p", "namespace": space, **owners, **notes}, "spec": spec}


@pytest.mark.parametrize(
    ("obj", "static"),
    [
        (pod(hostNetwork=True), True),
        (pod("default", owner="Node"), True),
        (pod("default", note="kubernetes.io/config.mirror"), True),
        (pod("default", note="kubernetes.io/config.source", says="file"), True),
        (pod(hostNetwork=True, note="kubernetes.io/config.source", says="api"), False),
        (pod(), False),
        (pod("default", hostNetwork=True), False),
        (pod(owner="DaemonSet", hostNetwork=True), False),
        ({**pod(hostNetwork=True), "kind": "PodTemplate"}, False),
    ],
)
def test_what_is_taken_for_a_static_pod(obj: Obj, static: bool) -> None:
    assert is_static(obj) == static


@pytest.mark.parametrize("fault", ["drain", "node-power-loss"])
def test_it_stays_with_its_node(fault: str) -> None:
    """It runs where it ran, as the same object, and nobody is told to make it a Deployment."""
    system = system_of(VIP, nodes=2, zones=1)
    booted = boot(system)
    (before,) = booted.image.store.tables["pods"].values()
    outcome = one(system, step(fault, before["spec"]["nodeName"]), booted=booted)
    pods = [entry for entry in outcome.run.entries if getattr(entry, "resource", "") == "pods"]
    assert not [entry for entry in pods if entry.type == "DELETED"]
    assert not outcome.violations


@pytest.mark.parametrize("nodes", [2, 3])
def test_one_that_is_deleted_is_shown_again(nodes: int) -> None:
    """Its kubelet makes another mirror pod; the containers run on, as nobody asked the node."""
    system = system_of(
        VIP.replace("hostNetwork: true", "nodeName: node-2").replace(
            "}", ", annotations: {kubernetes.io/config.source: file}}", 1
        ),
        nodes=nodes,
        zones=1,
    )
    booted = boot(system)
    (before,) = booted.image.store.tables["pods"].values()
    assert before["spec"]["nodeName"] == "node-2" and "Pod/kube-system/kube-vip" in booted.workloads
    outcome = one(system, step("pod-kill", "Pod/kube-system/kube-vip"), booted=booted)
    pods = [entry for entry in outcome.run.entries if getattr(entry, "resource", "") == "pods"]
    assert [entry.type for entry in pods if entry.type != "MODIFIED"] == ["DELETED", "ADDED"]
    assert is_mirror(pods[-1].obj) and ready(pods[-1].obj) and uid(pods[-1].obj) != uid(before)
    assert not [entry for entry in outcome.run.entries if getattr(entry, "kind", "") == "container"]
    assert not outcome.violations


def test_it_comes_back_with_its_node() -> None:
    """Also if somebody deleted it while the node was away: the file is still there."""
    system = system_of(VIP, nodes=2, zones=1)
    booted = boot(system)
    (home,) = booted.placed
    outcome = one(
        system,
        step("node-power-loss", home),
        Step(do="pod-kill", args={"target": "Pod/kube-system/kube-vip"}, when=At(5.0)),
        booted=booted,
    )
    last = [entry for entry in outcome.run.entries if getattr(entry, "resource", "") == "pods"][-1]
    assert last.type != "DELETED" and ready(last.obj)
    assert not [violation for _, violation in outcome.violations if violation.severity is Severity.ERROR]
