"""Finds what other units deploy for an application: the Secrets that its pods name, the budgets that select them."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from kchaos.engine.inputs.deploy.documents import WORKLOADS, Declared, is_file, objects, read, word
from kchaos.engine.inputs.deploy.find import Part
from kchaos.engine.inputs.deploy.render import own_texts
from kchaos.engine.inputs.deploy.repository import Repository
from kchaos.models.api.selectors import required_labels
from kchaos.models.api.tree import as_mapping, get
from kchaos.models.manifests.source import Text

_NAMED_BY = {
    **dict.fromkeys(("secretName", "secret", "secretRef", "secretKeyRef"), "Secret"),
    **dict.fromkeys(("configMap", "configMapRef", "configMapKeyRef"), "ConfigMap"),
    "claimName": "PersistentVolumeClaim",
    "volumeName": "PersistentVolume",
    "serviceAccountName": "ServiceAccount",
    "priorityClassName": "PriorityClass",
    "storageClassName": "StorageClass",
}
_DEFAULT_CLASS = "storageclass.kubernetes.io/is-default-class"
_WITHOUT_NAMESPACE = ("PersistentVolume", "PriorityClass", "StorageClass")
_MAKE_SECRETS = ("ExternalSecret", "SealedSecret", "Certificate", "OnePasswordItem", "SopsSecret", "VaultStaticSecret")
_FOR_A_NAMESPACE = ("ResourceQuota", "LimitRange")
_FOR_PODS = ("PodDisruptionBudget", "Service", "HorizontalPodAutoscaler", "ScaledObject")
_ALWAYS = (*_FOR_A_NAMESPACE, "PodDisruptionBudget")
BY_NAME = (*_NAMED_BY.values(), *_MAKE_SECRETS)
BY_SELECTOR = (*_FOR_PODS, *_FOR_A_NAMESPACE)
"""These are taken only from parts without workloads."""
FOR_ALL = ("StorageClass", "PersistentVolume")
"""These can matter to an application whose files do not name them."""


def neighbours(texts: Sequence[Text], others: Sequence[Part], repository: Repository) -> list[Text]:
    """Return those objects of the other parts that matter to the workloads in ``texts``, and the claims' volumes."""
    found = list(_beside(texts, others, repository))
    claims = any(kind == "PersistentVolumeClaim" for text in found for kind, _ in text.only or ())
    return [*found, *(_beside([*texts, *found], others, repository) if claims else ())]


def has_foreign_budget(own: Sequence[Declared]) -> bool:
    """Return whether a budget among these objects is not, or not only, for their own pods."""
    workloads = [one for one in own if one.kind in WORKLOADS]
    budgets = (one for one in own if one.kind == "PodDisruptionBudget")
    return any(one.spec.get("selector") == {} or not any(_selects(one, each) for each in workloads) for one in budgets)


def _beside(texts: Sequence[Text], others: Sequence[Part], repository: Repository) -> Iterator[Text]:
    def space(one: Declared) -> str:
        return one.namespace or one.text.home or repository.options.namespace

    own = list(objects(texts, (*WORKLOADS, *_NAMED_BY.values(), *_FOR_PODS, *_FOR_A_NAMESPACE)))
    workloads = [one for one in own if one.kind in WORKLOADS]
    there = {(one.kind, one.name) for one in own}
    lacking = {pair for one in own for pair in _references(one.spec)} - there
    lacking |= {(maker, name) for kind, name in lacking if kind == "Secret" for maker in _MAKE_SECRETS}
    lacking |= {("PersistentVolume", name) for kind, name in lacking if kind == "StorageClass"}
    lacking |= {("StorageClass", _DEFAULT_CLASS)}
    words = {str(each) for one in workloads for each in (one.name, *_labels(one).values())}
    about = lacking | {(kind, each) for kind in _FOR_PODS for each in words} | {(kind, "") for kind in _ALWAYS}

    def matters(one: Declared) -> bool:
        near = [each for each in workloads if space(each) == space(one) or one.kind in _WITHOUT_NAMESPACE]
        if word(one.tree, "metadata", "annotations", _DEFAULT_CLASS) == "true":
            return any(each.kind in ("PersistentVolumeClaim", "StatefulSet") for each in own)
        if one.kind == "PersistentVolume" and (one.kind, word(one.spec, "storageClassName")) in lacking:
            return True
        if one.kind in _FOR_PODS:
            return any(_selects(one, each) for each in near)
        made = one.kind in _MAKE_SECRETS and any(json.dumps(name) in json.dumps(one.spec) for _, name in lacking)
        return bool(near) and (made or one.kind in _FOR_A_NAMESPACE or (one.kind, one.name) in lacking)

    for part in others if workloads else ():
        sought = lacking if part.workloads else about
        if any(_may_have(file.kinds, file.path, sought, not part.workloads) for file in part.files):
            for text in own_texts(part.unit, repository):
                found = objects([text], {kind for kind, _ in sought})
                if only := frozenset((one.kind, one.name) for one in found if matters(one)) - there:
                    there |= only
                    yield text._replace(only=only)


def _may_have(kinds: frozenset[str], path: Path, sought: set[tuple[str, str]], templates: bool) -> bool:
    names = [name.encode() for kind, name in sought if kind in kinds]
    data = read(path).data if names and is_file(path) else b""
    return any(name in data for name in names) or (templates and b".Values" in data)


def _references(tree: Any) -> Iterator[tuple[str, str]]:
    for one in tree if isinstance(tree, list) else [tree]:
        for key, value in as_mapping(one).items():
            if key in _NAMED_BY and (name := word(value) or word(value, "name")):
                yield _NAMED_BY[key], name
            yield from _references(value)


def _labels(workload: Declared) -> dict[str, Any]:
    return as_mapping(get(workload.spec.get("template", workload.tree), "metadata", "labels"))


def _selects(one: Declared, workload: Declared) -> bool:
    if "scaleTargetRef" in one.spec:
        return word(one.spec, "scaleTargetRef", "name") == workload.name
    selector = one.spec.get("selector")
    wanted = as_mapping(selector) if one.kind == "Service" else required_labels(selector)
    labels = _labels(workload)
    return bool(selector or (selector == {} and one.kind != "Service")) and all(
        labels.get(key) == value for key, value in wanted.items()
    )
