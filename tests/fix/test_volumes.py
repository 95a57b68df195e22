"""A database without a volume gets one: written into the files, after which a drain costs no data."""

from __future__ import annotations

import pytest

from kchaos.check.property import Severity
from kchaos.fix.files import Draft
from kchaos.fix.recipes.volumes import persistent_volume
from kchaos.fix.weakness import EditedObjects, Weakness
from kchaos.models.manifests.load import Text, load
from tests.support import one, step, system_of

WORKLOAD = """apiVersion: apps/v1
kind: KIND
metadata: {name: db}
spec:
  replicas: COUNT
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: db
        image: IMAGE  # ours
"""
EMPTY = "        volumeMounts: [{name: store, mountPath: PATH}]\n      volumes:\n      - {name: store, emptyDir: {}}\n"


def fixed(text: str, ident: str) -> str:
    """Return a text with the volume in it."""
    texts = [Text("a.yaml", text.encode())]
    draft = Draft.of(load(texts).manifests, texts, ())
    weakness = Weakness("KC213", f"data {ident}", ident, Severity.WARNING, "", ("drain",), ())
    (option,) = persistent_volume(ident, weakness, EditedObjects(draft.objects, {}))
    assert ("StorageClass" in option.needs) == any(edit.op != "set" for edit in option.edits)
    return draft.with_edits(option.edits).texts["a.yaml"]


def lost(text: str, ident: str, fault: str = "drain") -> list[str]:
    """Return the findings about data and availability after a fault."""
    outcome = one(system_of(text), step(fault, f"node-of({ident})" if fault == "drain" else ident))
    assert outcome.violations or "persistentVolumeClaim" in text or "volumeClaimTemplates" in text
    return [violation.summary for prop, violation in outcome.violations if prop.id in ("KC213", "KC204", "KC201")]


@pytest.mark.parametrize(
    ("kind", "image", "count", "more", "says"),
    [
        ("Deployment", "mongo:7", 1, "", ["mountPath: /data/db", "type: Recreate", "claimName: db-data"]),
        (
            "Deployment",
            "mysql:8",
            2,
            EMPTY.replace("PATH", "/var/lib/mysql"),
            ["replicas: 1", "subPath: data", "name: store", "claimName: db-data"],
        ),
        ("Deployment", "rabbitmq:3", 1, "", ["mountPath: /var/lib/rabbitmq", "hostname: db"]),
        ("StatefulSet", "postgres:16", 1, "", ["volumeClaimTemplates", "subPath: data"]),
        (
            "StatefulSet",
            "cassandra:4",
            3,
            EMPTY.replace("PATH", "/var/lib/cassandra"),
            ["volumeClaimTemplates", "name: store"],
        ),
    ],
)
def test_the_volume_removes_the_finding(kind: str, image: str, count: int, more: str, says: list[str]) -> None:
    """A drain and an update lose nothing any more, and the update ends."""
    text = WORKLOAD.replace("KIND", kind).replace("IMAGE", image).replace("COUNT", str(count)) + more
    ident = f"{kind}/default/db"
    assert lost(text, ident, "rollout")
    after = fixed(text, ident)
    assert all(part in after for part in says) and "emptyDir" not in after and "# ours" in after, after
    assert lost(after, ident) == [] and lost(after, ident, "rollout") == []


def test_a_volume_at_the_wrong_path_is_moved() -> None:
    """No second volume is created."""
    volume = (
        "        volumeMounts: [{name: d, mountPath: /data}]\n"
        "      volumes: [{name: d, persistentVolumeClaim: {claimName: c}}]\n"
    )
    text = WORKLOAD.replace("KIND", "Deployment").replace("IMAGE", "mongo:7").replace("COUNT", "1") + volume
    assert fixed(text, "Deployment/default/db") == text.replace("mountPath: /data}", "mountPath: /data/db}")
