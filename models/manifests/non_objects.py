"""Explain documents without a usable apiVersion and kind: files of other tools, and incomplete objects."""

from __future__ import annotations

from typing import Any

from kchaos.models.api.tree import Obj
from kchaos.models.manifests.text import Remark
from kchaos.models.manifests.yamltree import line_of

_RENDER_HINT = "pass its folder to render it"
SKIPPED_KUSTOMIZATION = ("skipped: a kustomization, not an object", _RENDER_HINT)
_EXAMPLES = {"apiVersion": "apiVersion: apps/v1", "kind": "kind: Deployment"}


def explain_non_object(file: str, line: int, value: Obj, node: Any) -> Remark:
    """Return an info remark for a file of another tool, or an error for a document that is meant as an object."""
    missing = [key for key in _EXAMPLES if value.get(key) in (None, "")]
    if "kind" not in value and "apiVersion" not in value and isinstance(value.get("services"), dict):
        message = "skipped: a Docker Compose file, not Kubernetes objects"
        return Remark(line, "info", message, "convert it with `kompose convert`")
    if len(missing) == 2 and isinstance(value.get("resources"), list):
        return Remark(line, "info", *SKIPPED_KUSTOMIZATION)
    if len(missing) == 2 and "metadata" not in value and "spec" not in value:
        return Remark(line, "info", "skipped: not a Kubernetes object (no apiVersion, no kind)")
    if missing == ["kind"] and (file.rpartition("/")[2] == "Chart.yaml" or ("name" in value and "version" in value)):
        return Remark(line, "info", "skipped: the Chart.yaml of a Helm chart", _RENDER_HINT)
    if missing:
        message = f"{' and '.join(missing)} {'are' if len(missing) > 1 else 'is'} missing"
    else:
        missing = [key for key in _EXAMPLES if not isinstance(value[key], str)]
        message = f"{' and '.join(missing)} must be text"
        line = line_of(node, missing[0])
    return Remark(line, "error", message, f"write for example `{' and '.join(_EXAMPLES[key] for key in missing)}`")
