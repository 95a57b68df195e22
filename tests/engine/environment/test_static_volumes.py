"""Volumes that an administrator makes by hand: taken to exist, unless the files or the topology bring some that do not fit."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec
import pytest

from kchaos.check.property import Severity
from kchaos.engine.environment.nodes import of_file, of_numbers
from kchaos.engine.inputs.settings import Settings
from kchaos.engine.lint.cluster_classes import classes
from kchaos.engine.simulation.boot import Boot, boot
from kchaos.engine.simulation.system import build, inputs_of
from kchaos.models.api.tree import Obj, get
from kchaos.models.manifests.load import Text, load
from tests.engine.lint.test_manifests import result_of

CLAIM = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: media}\nspec: {accessModes: [%s], resources: {requests: {storage: 5Gi}}, %s}\n"
WEB = """---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "example.com/web:1"}]
      volumes: [{name: m, persistentVolumeClaim: {claimName: media}}]
"""
LOCAL = """apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast-local}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: "example.com/db:1"}]}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], storageClassName: fast-local, resources: {requests: {storage: 1Gi}}}
"""
VOLUME = "---\napiVersion: v1\nkind: PersistentVolume\nmetadata: {name: %s}\nspec: {capacity: {storage: %s}, accessModes: [%s], %s nfs: {server: nfs.example, path: /}}\n"


def booted(text: str, context: Sequence[Obj] = ()) -> tuple[Boot, list[tuple[str, str]]]:
    """Boot a text. Return that and what is said of classes and volumes: level and message."""
    loaded = load([Text("app.yaml", text.encode())])
    objects = [one.obj for one in loaded.manifests]
    machines = msgspec.to_builtins(of_numbers(3, 3, objects).topology)
    found = boot(build(machines, inputs_of(objects, list(context), Settings(), "1.34")))
    return found, [(one.level, one.message) for one in classes(loaded.manifests, found)]


def all_placed(found: Boot) -> bool:
    """Tell whether each pod has a node."""
    pods = found.image.store.tables["pods"].values()
    return bool(pods) and all(get(pod, "spec", "nodeName") for pod in pods)


@pytest.mark.parametrize(
    ("claim", "says"),
    [
        (
            CLAIM % ("ReadWriteMany", 'storageClassName: ""'),
            "a PersistentVolume for claim media (files that all nodes share)",
        ),
        (CLAIM % ("ReadWriteOnce", "volumeName: disk-7"), "PersistentVolume disk-7 (a disk of one zone)"),
        (
            CLAIM % ("ReadWriteOnce", "volumeName: pvc-1, storageClassName: longhorn"),
            "PersistentVolume pvc-1 (a disk that any node can attach)",
        ),
        (
            CLAIM.replace("media}", "media, annotations: {pv.kubernetes.io/bind-completed: 'yes'}}")
            % ("ReadWriteOnce", "volumeName: pvc-2, storageClassName: gp3"),
            "PersistentVolume pvc-2 (a disk of one zone)",
        ),
    ],
)
def test_it_belongs_to_the_cluster(claim: str, says: str) -> None:
    """The pod runs, and one remark says what was assumed."""
    found, said = booted(claim + WEB)
    assert all_placed(found)
    assert [level for level, _ in said] == ["info"] and says in said[0][1]


def test_local_disks() -> None:
    """Each pod has a disk of its own node; a class without provisioner gets none by itself."""
    found, said = booted(LOCAL)
    assert all_placed(found) and "claim data of StatefulSet db (a disk of one node)" in said[0][1]
    volumes = [
        one for one in found.image.store.tables["persistentvolumes"].values() if one["status"]["phase"] == "Bound"
    ]
    homes = sorted(
        get(one, "spec", "nodeAffinity", "required", "nodeSelectorTerms")[0]["matchExpressions"][0]["values"][0]
        for one in volumes
    )
    assert homes == sorted(pod["spec"]["nodeName"] for pod in found.image.store.tables["pods"].values())


@pytest.mark.parametrize(
    ("asks", "volume", "why"),
    [
        (
            'storageClassName: ""',
            ("nfs", "1Gi", "ReadWriteMany", ""),
            "PersistentVolume nfs does not fit: it has 1Gi, the claim asks for 5Gi",
        ),
        (
            'storageClassName: ""',
            ("nfs", "9Gi", "ReadWriteOnce", ""),
            "its accessModes are ReadWriteOnce, the claim asks for ReadWriteMany",
        ),
        (
            'storageClassName: ""',
            ("nfs", "9Gi", "ReadWriteMany", "storageClassName: manual,"),
            'its storageClassName is manual, that of the claim ""',
        ),
        (
            "storageClassName: manual",
            ("nfs", "1Gi", "ReadWriteMany", "storageClassName: manual,"),
            "it has 1Gi, the claim asks for 5Gi",
        ),
        (
            "volumeName: media-disk",
            ("media-disc", "9Gi", "ReadWriteMany", ""),
            "PersistentVolume media-disk, which it names, is not in the files",
        ),
    ],
)
def test_one_that_was_meant_does_not_fit(asks: str, volume: tuple[str, ...], why: str) -> None:
    """Then nothing is assumed: the claim waits in a cluster, too."""
    found, said = booted(CLAIM % ("ReadWriteMany", asks) + WEB + VOLUME % volume)
    assert not all_placed(found)
    assert [level for level, _ in said] == ["error"] and why in said[0][1]


def test_one_cause_is_told_once() -> None:
    """That pods wait for the claim follows from it."""
    volume = VOLUME % ("nfs", "1Gi", "ReadWriteMany", "")
    found = result_of(CLAIM % ("ReadWriteMany", 'storageClassName: ""') + WEB + volume)
    assert [one.id for one in found.findings if one.severity is Severity.ERROR] == ["KC314"]


def test_one_volume_for_two_pods() -> None:
    """The files bring the volumes of this class, and one too few."""
    text = LOCAL + VOLUME % ("one", "1Gi", "ReadWriteOnce", "storageClassName: fast-local,")
    found, said = booted(text)
    assert not all_placed(found) and [level for level, _ in said] == ["error"]
    assert "has another claim" in said[0][1]


def test_volumes_of_others_say_nothing() -> None:
    """A volume that another claim names was not meant for this one."""
    other = CLAIM.replace("media", "logs") % ("ReadWriteOnce", 'volumeName: logs, storageClassName: ""')
    found, said = booted(
        CLAIM % ("ReadWriteMany", 'storageClassName: ""')
        + WEB
        + "---\n"
        + other
        + VOLUME % ("logs", "5Gi", "ReadWriteOnce", "")
    )
    assert all_placed(found) and [level for level, _ in said] == ["info"]


@pytest.mark.parametrize("notes", ["", ", annotations: {pv.kubernetes.io/bind-completed: 'yes'}"])
@pytest.mark.parametrize(("named", "placed"), [("data-1", True), ("data-2", False)])
def test_volumes_of_the_topology(
    tmp_path_factory: pytest.TempPathFactory, named: str, placed: bool, notes: str
) -> None:
    """They are all there are; one that is bound to the claim in the cluster is its volume here, too."""
    node = "apiVersion: v1\nkind: Node\nmetadata: {name: n1}\n"
    bound = VOLUME.replace(
        "spec: {", "spec: {claimRef: {kind: PersistentVolumeClaim, namespace: default, name: media, uid: 1-2}, "
    )
    file = tmp_path_factory.mktemp("topology") / "mine.yaml"
    file.write_text(node + bound % ("data-1", "5Gi", "ReadWriteOnce", 'storageClassName: "",'))
    claim = CLAIM.replace("media}", f"media{notes}}}") % ("ReadWriteOnce", f'volumeName: {named}, storageClassName: ""')
    found, said = booted(claim + WEB, of_file(file).objects)
    assert all_placed(found) is placed
    assert said == [] if placed else "which it names, is not in the topology" in said[0][1]
