"""The project in which the examples of the manual run."""

import re
import shutil

import pytest

from tests.support import ROOT, SITUATIONS

NODE = """---
apiVersion: v1
kind: Node
metadata: {name: node-NUMBER, labels: {kubernetes.io/hostname: node-NUMBER, topology.kubernetes.io/zone: zNUMBER}}
status: {allocatable: {cpu: "8", memory: 32Gi, pods: "110"}}
"""


@pytest.fixture
def project(tmp_path):
    """A folder with the files that the examples name."""
    shop = re.sub(r"\bweb\b", "frontend", (SITUATIONS / "one-replica.healthy.yaml").read_text(encoding="utf-8"))
    files = {
        "k8s/shop.yaml": shop,
        "chart/Chart.yaml": "{apiVersion: v2, name: shop, version: 1.0.0}",
        "chart/templates/shop.yaml": shop.replace("replicas: 2", "replicas: {{ .Values.replicas }}"),
        "values.yaml": "replicas: 2",
        "existing.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shared}",
        "mine.yaml": "".join(NODE.replace("NUMBER", number) for number in "123"),
        "checks.py": "from kchaos import always\n@always(id='A', title='nodes')\ndef some(c): return bool(c.nodes)",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    shutil.copy(ROOT / "tests/stored/KC203-ba5d2fd7.scenario.json", tmp_path / "failure.scenario.json")
    (tmp_path / "fixtures").symlink_to(ROOT / "fixtures")
    return tmp_path
