"""Charts in the repository are rendered as their HelmRelease or Application specifies. Remote charts are unknown."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from kchaos.engine.inputs.files import read_paths
from kchaos.engine.inputs.helm_releases import merged, releases
from kchaos.models.manifests.load import Text, load
from kchaos.models.manifests.yamltree import Document, parse
from tests.engine.inputs.test_files import tree

FLUX = """\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: shop}
spec:
  chart: {spec: {chart: ./charts/web, valuesFiles: [charts/web/big.yaml], sourceRef: {kind: GitRepository, name: main}}}
  valuesFrom: [{kind: ConfigMap, name: web}, {kind: ConfigMap, name: web, valuesKey: tag, targetPath: image.tag}]
  values: {replicas: 3, host: "${DOMAIN}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: shop}
data: {tag: "7", values.yaml: "replicas: 2\\nport: 80\\n"}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec: {path: ./apps, postBuild: {substitute: {DOMAIN: shop.example}}}
"""
ARGO = """\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: api, namespace: argocd}
spec:
  destination: {namespace: backend}
  source:
    path: charts/web
    helm:
      releaseName: api-prod
      valueFiles: [big.yaml, missing.yaml]
      values: "replicas: 5\\nport: 80\\n"
      valuesObject: {port: 90}
      parameters: [{name: image.tag, value: "1.10", forceString: true}, {name: host, value: "a,b"}]
"""
REMOTE = (
    FLUX.partition("---")[0]
    .replace("./charts/web", "redis")
    .replace("GitRepository", "HelmRepository")
    .replace("name: web", "name: cache")
)
TEMPLATE = """\
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}
  annotations: {is: "{{ .Values.replicas }} {{ .Values.size }} {{ .Values.port }} \
{{ .Values.host }} {{ .Values.image.tag }}"}
spec: {containers: [{name: c, image: "example.com/web:1"}]}
"""
FILES = {
    "charts/web/Chart.yaml": "apiVersion: v2\nname: web\nversion: 1.0.0\n",
    "charts/web/values.yaml": "size: small\nreplicas: 1\nimage: {tag: old}\n",
    "charts/web/big.yaml": "size: big\nreplicas: 9\n",
    "charts/web/templates/pod.yaml": TEMPLATE,
    ".git/HEAD": "",
}


def test_flux_release(tmp_path: Path) -> None:
    """Values from ConfigMaps apply in order, and inline values last."""
    found = releases([Text(f"{tree(tmp_path, FILES).as_posix()}/apps/web.yaml", FLUX.encode())])
    (one,) = found
    chart = tmp_path / "charts/web"
    assert (one.chart, one.name, one.namespace, one.files) == (chart, "web", "shop", (chart / "big.yaml",))
    assert one.values == {"replicas": 3, "port": 80, "image": {"tag": "7"}, "host": "shop.example"}


@pytest.mark.parametrize(
    ("secret", "port"),
    [
        ("stringData: {values.yaml: 'port: 80'}", 80),
        ("data: {values.yaml: cG9ydDogODA=}", 80),
        ("data: {values.yaml: 'ENC[AES256_GCM,data:a=]'}\nsops: {}", None),
    ],
    ids=["plain", "base64", "encrypted"],
)
def test_values_in_a_secret(tmp_path: Path, secret: str, port: int | None) -> None:
    release = FLUX.partition("---")[0].replace("kind: ConfigMap, name: web}, ", "kind: Secret, name: web}, ")
    text = f"{release}---\napiVersion: v1\nkind: Secret\nmetadata: {{name: web, namespace: shop}}\n{secret}\n"
    (one,) = releases([Text(f"{tree(tmp_path, FILES).as_posix()}/apps/web.yaml", text.encode())])
    assert one.values.get("port") == port


def test_argo_cd_release(tmp_path: Path) -> None:
    """Parameters override values, which override files."""
    (one,) = releases([Text(f"{tree(tmp_path, FILES).as_posix()}/apps/api.yaml", ARGO.encode())])
    assert (one.name, one.namespace, one.files) == ("api-prod", "backend", (tmp_path / "charts/web/big.yaml",))
    assert (one.values, one.strings, one.sets) == ({"replicas": 5, "port": 90}, ("image.tag=1.10",), ("host=a\\,b",))


def test_values_are_those_of_its_namespace(tmp_path: Path) -> None:
    """Each variant may have a ConfigMap of the same name."""
    other = "\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: web, namespace: test}\ndata: {tag: other}\n"
    (one,) = releases([Text(f"{tree(tmp_path, FILES).as_posix()}/apps/web.yaml", (FLUX + other).encode())])
    assert one.values["image"] == {"tag": "7"}


def test_names_and_parameters_are_valid_for_helm(tmp_path: Path) -> None:
    """Flux shortens long names. Parameters that are not strings use YAML notation."""
    folder = tree(tmp_path, FILES).as_posix()
    (flux,) = releases(
        [
            Text(
                f"{folder}/a.yaml",
                FLUX.replace(
                    "{name: web, namespace: shop}\nspec:\n  chart", f"{{name: {'web' * 20}}}\nspec:\n  chart"
                ).encode(),
            )
        ]
    )
    assert len(flux.name) == 53 and flux.name.startswith("webwebweb")
    (argo,) = releases([Text(f"{folder}/a.yaml", ARGO.replace('value: "a,b"', "value: false").encode())])
    assert argo.sets == ("host=false",)


def test_a_remote_chart(tmp_path: Path) -> None:
    """A chart from a registry is remote, even if a local folder has its name."""
    text = Text(
        f"{tree(tmp_path, {**FILES, 'redis/Chart.yaml': 'name: redis'}).as_posix()}/apps/cache.yaml", REMOTE.encode()
    )
    assert releases([text]) == []


def replaced(value: Any, by: Any) -> Iterator[Any]:
    """Yield a tree with each of its parts replaced in turn."""
    yield by
    for key in value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ():
        for one in replaced(value[key], by):
            yield {**value, key: one} if isinstance(value, dict) else [*value[:key], one, *value[key + 1 :]]


@pytest.mark.parametrize("bad", [[], {}, "text", None, 3, [3]], ids=repr)
def test_fields_of_the_wrong_type_are_ignored(tmp_path: Path, bad: Any) -> None:
    """They raise no error here: Flux or Argo CD reject them."""
    folder = tree(tmp_path, FILES).as_posix()
    for text in (FLUX, ARGO):
        objects = [one.value for one in parse(text) if isinstance(one, Document)]
        for changed in replaced(objects, bad):
            if isinstance(changed, list):
                releases([Text(f"{folder}/apps/x.yaml", "\n---\n".join(map(json.dumps, changed)).encode())])


def test_maps_are_merged() -> None:
    """Mappings are merged, and lists are replaced."""
    assert merged({"a": {"b": 1, "c": [1]}}, {"a": {"c": [2]}, "d": None}) == {"a": {"b": 1, "c": [2]}, "d": None}


@pytest.mark.needs("helm")
@pytest.mark.parametrize("start", [".", "apps", "apps/*.yaml"])
def test_a_repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, start: str) -> None:
    """One chart is deployed twice, even from outside the given folder. Only the remote chart is unknown."""
    monkeypatch.chdir(
        tree(tmp_path, {**FILES, "apps/web.yaml": FLUX, "apps/api.yaml": ARGO, "apps/cache.yaml": REMOTE})
    )
    texts = read_paths([start])
    commands = [one for text in texts for one in text.commands]
    assert (
        "helm template web charts/web --namespace shop --values charts/web/big.yaml --values web-values.yaml"
        in commands
    )
    assert "shop.example" not in "".join(commands)
    found = load(texts)
    assert {
        one.id: one.obj["metadata"]["annotations"]["is"] for one in found.manifests if one.obj["kind"] == "Pod"
    } == {"Pod/shop/web": "3 big 80 shop.example 7", "Pod/backend/api-prod": "5 big 90 a,b 1.10"}
    assert {one.file for one in found.manifests if one.obj["kind"] == "Pod"} == {
        "charts/web/templates/pod.yaml (rendered)"
    }
    assert [one.id for one in found.custom if one.pods] == ["HelmRelease/shop/cache"]


@pytest.mark.needs("helm")
@pytest.mark.needs("kubectl")
def test_values_of_a_variant(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A kustomization patch changes a HelmRelease's values, and so the rendered chart."""
    base = FLUX.partition("---")[0].replace("  valuesFrom:", "  interval: 1m #").replace("${DOMAIN}", "a")
    patch = (
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}\n"
        "spec: {values: {port: 8, image: {tag: new}}}\n"
    )
    files = {
        "apps/base/kustomization.yaml": "resources: [web.yaml]\n",
        "apps/base/web.yaml": base,
        "apps/production/kustomization.yaml": "resources: [../base]\npatches: [{path: web.yaml}]\n",
        "apps/production/web.yaml": patch,
    }
    monkeypatch.chdir(tree(tmp_path, {**FILES, **files}))
    found = load(read_paths(["."]))
    assert [one.obj["metadata"]["annotations"]["is"] for one in found.manifests] == ["3 big 8 a new"]
