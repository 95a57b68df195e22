"""Placeholders and OpenShift Templates."""

import json
import subprocess
from typing import Any

import pytest
import yaml

from kchaos.fix.edits import Edit, Op
from kchaos.fix.files import Draft
from kchaos.fix.yaml_edits import EditRefused
from kchaos.models.manifests.load import Text
from kchaos.models.manifests.openshift import process
from tests.models.manifests.test_load_objects import DEPLOYMENT, read

TEMPLATE = """\
apiVersion: template.openshift.io/v1
kind: Template
labels: {of: "${NAME}"}
parameters:
- {name: NAME, value: web}
- {name: PORT, value: "80"}
- {name: SUFFIX}
objects:
- apiVersion: v1
  kind: Service
  metadata: {name: "${NAME}${SUFFIX}", namespace: dropped, annotations: {a: "${OTHER} ${PORT}"}}
  spec:
    ports:
    - port: ${{PORT}}
"""


@pytest.mark.parametrize("form", ["${X}", "${X:?set it}", "$X", "__X__", "<X>", "@X@", "#{X}#", "%X%", "{{X}}"])
def test_forms(form: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MY_APP", "other")
    found = read(DEPLOYMENT.replace("web", form.replace("X", "MY_APP")).replace("2", form.replace("X", "PODS")))
    (one,), (note,) = found.manifests, found.notes
    assert one.obj == read(DEPLOYMENT.replace("web", "my-app").replace("2", "3")).manifests[0].obj
    assert (note.level, one.at("spec.replicas")) == ("info", 5) and note.message.endswith("PODS (3), MY_APP")
    assert ("envsubst" if form[0] == "$" else "sed") in note.hint


@pytest.mark.parametrize(
    ("field", "written", "value"),
    [
        ("imagePullPolicy", "${P}", None),
        ("tty", "${T:-true}", True),
        ("ports", "[{containerPort: ${A}}, {containerPort: ${B}}]", [{"containerPort": 8080}, {"containerPort": 8081}]),
        ("resources", "{requests: {cpu: 2}, limits: {cpu: $CPU}}", {"requests": {"cpu": 2}, "limits": {"cpu": 2}}),
        ("args", "['${A:-b} $HOME @AT@']", ["${A:-b} $HOME @AT@"]),
        ("workingDir", "/__pycache__", "/__pycache__"),
    ],
)
def test_a_value_fits_its_field(field: str, written: str, value: Any) -> None:
    (one,) = read(f"{DEPLOYMENT}        {field}: {written}\n").manifests
    assert one.obj["spec"]["template"]["spec"]["containers"][0].get(field) == value


def test_a_default_holds_for_every_use() -> None:
    text = DEPLOYMENT.replace("name: web", "name: ${APP}").replace("app: web", "app: ${APP:-web}")
    assert read(text).manifests[0].obj == read(DEPLOYMENT).manifests[0].obj


def test_a_fix_neither_replaces_a_placeholder_nor_writes_its_stand_in() -> None:
    text = DEPLOYMENT.replace("2", "$PODS").replace("app: web", "app: $LABEL")
    draft, web = Draft.of(read(text).manifests, [Text("app.yaml", text.encode())], ()), "Deployment/default/web"
    for edit in Edit(Op.SET, web, ("spec", "replicas"), 4), Edit(Op.SET, web, ("metadata", "labels"), {"a": "label"}):
        with pytest.raises(EditRefused, match="placeholder"):
            draft.with_edits([edit])
    assert "paused: true" in draft.with_edits([Edit(Op.SET, web, ("spec", "paused"), True)]).texts["app.yaml"]


@pytest.mark.parametrize(("name", "how"), [("web", "value: web"), ("name", "required: true"), ("name", "generate: x")])
def test_a_template(name: str, how: str) -> None:
    legacy = "- {apiVersion: v1, kind: DeploymentConfig, metadata: {name: a}}\n"
    found = read(TEMPLATE.replace("value: web", how) + legacy)
    (one,), (note,) = found.manifests, found.notes
    assert (one.id, one.line, one.at("spec.ports[0].port")) == (f"Service/default/{name}", 9, 14)
    assert (one.obj["metadata"]["labels"], one.obj["spec"]["ports"]) == ({"of": name}, [{"port": 80}])
    assert found.custom[0].pods and "oc process --local -f app.yaml" in note.hint


def test_oc_drops_unknown_fields() -> None:
    assert [note.level for note in read(TEMPLATE + "    triggers: []\n").notes] == ["warning", "info"]


@pytest.mark.soak
@pytest.mark.needs("oc")
def test_oc_gives_the_same_objects() -> None:
    printed = subprocess.check_output(["oc", "process", "--local", "-f", "-"], input=TEMPLATE.encode())
    assert list(process(yaml.safe_load(TEMPLATE))) == json.loads(printed)["items"]
