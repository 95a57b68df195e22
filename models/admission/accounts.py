"""The ServiceAccount plugin: a pod's account, its token volume and its pull secrets.

Source: plugin/pkg/admission/serviceaccount/admission.go.
"""

from __future__ import annotations

from collections.abc import Iterator

from kchaos.models.admission.attempt import Attempt
from kchaos.models.api.hash import rand_suffix
from kchaos.models.api.tree import Obj, get
from kchaos.models.security.node import references
from kchaos.models.security.noderestriction import MIRROR

MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"
_VOLUME_PREFIX = "kube-api-access-"
_ENFORCE = "kubernetes.io/enforce-mountable-secrets"
_TRUE = ("1", "t", "T", "TRUE", "true", "True")
_NAMESPACE_FILE = {"path": "namespace", "fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.namespace"}}
_PROJECTED = {
    "sources": [
        {"serviceAccountToken": {"expirationSeconds": 3607, "path": "token"}},
        {"configMap": {"name": "kube-root-ca.crt", "items": [{"key": "ca.crt", "path": "ca.crt"}]}},
        {"downwardAPI": {"items": [_NAMESPACE_FILE]}},
    ],
    "defaultMode": 420,
}
_LABELS = {"initContainers": "init container", "containers": "container", "ephemeralContainers": "ephemeral container"}


def _account(attempt: Attempt, pod: Obj, name: str) -> Obj:
    key = f"{attempt.request.namespace}/{name}"
    found = attempt.store.get("serviceaccounts", key)
    if found is None:
        raise attempt.refusal(pod, f'error looking up service account {key}: serviceaccount "{name}" not found')
    return found


def _check_mirror(attempt: Attempt, pod: Obj) -> None:
    if pod["spec"].get("serviceAccountName"):
        raise attempt.refusal(pod, "a mirror pod may not reference service accounts")
    if any(resource == "secrets" and name for resource, name in references(pod)):
        raise attempt.refusal(pod, "a mirror pod may not reference secrets")
    for volume in pod["spec"].get("volumes") or ():
        if any("serviceAccountToken" in source for source in get(volume, "projected", "sources", default=())):
            raise attempt.refusal(pod, "a mirror pod may not use ServiceAccountToken volume projections")


def _token_mounts(attempt: Attempt, spec: Obj) -> Obj:
    """Return the fields of a pod's spec that change when all its containers mount the token."""
    volumes = spec.get("volumes") or ()
    present = next((one["name"] for one in volumes if one.get("name", "").startswith(_VOLUME_PREFIX)), "")
    name = present or _VOLUME_PREFIX + rand_suffix(attempt.rt.random("token-volume"))
    mount = {"name": name, "readOnly": True, "mountPath": MOUNT_PATH}
    changed: Obj = {}
    for field in ("initContainers", "containers"):
        for index, container in enumerate(spec.get(field) or ()):
            mounts = container.get("volumeMounts") or ()
            if not mounts or all(one.get("mountPath") != MOUNT_PATH for one in mounts):
                changed.setdefault(field, list(spec[field]))[index] = {**container, "volumeMounts": [*mounts, mount]}
    if changed and not present:
        changed["volumes"] = [*volumes, {"name": name, "projected": _PROJECTED}]
    return changed


def with_account(attempt: Attempt, pod: Obj) -> Obj:
    """Give a new pod its account's name, token and pull secrets. Refuse it if the account is missing."""
    spec = pod["spec"]
    if MIRROR in (pod["metadata"].get("annotations") or ()):
        _check_mirror(attempt, pod)
        return pod
    name = spec.get("serviceAccountName") or "default"
    account = _account(attempt, pod, name)
    spec = {**spec, "serviceAccountName": name, "serviceAccount": name}
    if spec.get("automountServiceAccountToken", account.get("automountServiceAccountToken")) is not False:
        spec.update(_token_mounts(attempt, spec))
    if account.get("imagePullSecrets") and not spec.get("imagePullSecrets"):
        spec["imagePullSecrets"] = account["imagePullSecrets"]
    pod = {**pod, "spec": spec}
    _check_secrets(attempt, pod, account)
    return pod


def _secret_uses(spec: Obj, ephemeral: bool) -> Iterator[tuple[str, str]]:
    """Yield (what uses it, name) for each Secret that the account must list."""
    for volume in () if ephemeral else spec.get("volumes") or ():
        if volume.get("secret") is not None:
            yield "volume with", volume["secret"].get("secretName", "")
    for field in ("ephemeralContainers",) if ephemeral else ("initContainers", "containers"):
        for container in spec.get(field) or ():
            who = f"{_LABELS[field]} {container.get('name', '')}"
            for env in container.get("env") or ():
                if (ref := get(env, "valueFrom", "secretKeyRef")) is not None:
                    yield f"{who} with envVar {env.get('name', '')} referencing", ref.get("name", "")
            for source in container.get("envFrom") or ():
                if source.get("secretRef") is not None:
                    yield f"{who} with envFrom referencing", source["secretRef"].get("name", "")


def _check_secrets(attempt: Attempt, pod: Obj, account: Obj) -> None:
    if get(account, "metadata", "annotations", _ENFORCE) not in _TRUE:
        return
    because = f"is not allowed because service account {account['metadata']['name']} does not reference that"
    ephemeral = bool(attempt.request.subresource)
    mountable = [one.get("name", "") for one in account.get("secrets") or ()]
    for user, name in _secret_uses(pod["spec"], ephemeral):
        if name not in mountable:
            raise attempt.refusal(pod, f'{user} secret.secretName="{name}" {because} secret')
    pullable = [one.get("name", "") for one in account.get("imagePullSecrets") or ()]
    for index, ref in enumerate(() if ephemeral else pod["spec"].get("imagePullSecrets") or ()):
        if (name := ref.get("name", "")) not in pullable:
            raise attempt.refusal(pod, f'imagePullSecrets[{index}].name="{name}" {because} imagePullSecret')


def check_ephemeral_containers(attempt: Attempt, pod: Obj) -> None:
    """Refuse ephemeral containers that use a Secret which the pod's account may not mount."""
    name = pod["spec"].get("serviceAccountName")
    if not name:
        raise attempt.refusal(
            pod, f"no service account specified for pod {attempt.request.namespace}/{attempt.request.name}"
        )
    _check_secrets(attempt, pod, _account(attempt, pod, name))
