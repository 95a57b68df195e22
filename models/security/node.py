"""The Node authoriser, which lets a kubelet read only the objects that its pods need.

Source: plugin/pkg/auth/authorizer/node/{node_authorizer,graph}.go. The graph is derived from an index of pods by node,
which is updated on each write. The real graph uses informers, so it lags by some milliseconds.
"""

from __future__ import annotations

from collections.abc import Iterator

from kchaos.models.api.request import Identity
from kchaos.models.api.tree import Obj, get
from kchaos.models.security.attributes import Attributes
from kchaos.models.security.rbac import Tables
from kchaos.models.security.rules import Rule, allows, rules_of

PREFIX, NODES = "system:node:", "system:nodes"
LEASES = "kube-node-lease"
_BY_POD = frozenset({"secrets", "configmaps", "persistentvolumeclaims"})


def node_of(identity: Identity) -> str:
    """Return the node name of a kubelet's identity, or an empty string for others (pkg/auth/nodeidentifier)."""
    return identity.user.removeprefix(PREFIX) if identity.user.startswith(PREFIX) and NODES in identity.groups else ""


def references(pod: Obj) -> Iterator[tuple[str, str]]:
    """Yield (resource, name) for each object that a pod references (pkg/api/v1/pod: VisitPodSecretNames etc.)."""
    spec = pod["spec"]
    for secret in spec.get("imagePullSecrets") or ():
        yield "secrets", secret.get("name", "")
    for container in (
        *(spec.get("initContainers") or ()),
        *spec.get("containers", ()),
        *(spec.get("ephemeralContainers") or ()),
    ):
        for source in container.get("envFrom") or ():
            yield "configmaps", get(source, "configMapRef", "name", default="")
            yield "secrets", get(source, "secretRef", "name", default="")
        for env in container.get("env") or ():
            yield "configmaps", get(env, "valueFrom", "configMapKeyRef", "name", default="")
            yield "secrets", get(env, "valueFrom", "secretKeyRef", "name", default="")
    for volume in spec.get("volumes") or ():
        yield "secrets", get(volume, "secret", "secretName", default="")
        yield "configmaps", get(volume, "configMap", "name", default="")
        yield "persistentvolumeclaims", get(volume, "persistentVolumeClaim", "claimName", default="")
        if volume.get("ephemeral") is not None:
            yield "persistentvolumeclaims", f"{pod['metadata']['name']}-{volume['name']}"
        for kind in ("csi", "cephfs", "flexVolume", "iscsi", "rbd", "scaleIO", "storageos"):
            yield (
                "secrets",
                get(volume, kind, "secretRef", "name") or get(volume, kind, "nodePublishSecretRef", "name", default=""),
            )
        for source in get(volume, "projected", "sources", default=()):
            yield "secrets", get(source, "secret", "name", default="")
            yield "configmaps", get(source, "configMap", "name", default="")


class NodeAuthorizer:
    """Authorises requests from nodes, and has no opinion on other requests."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._pods: dict[str, dict[str, None]] | None = None
        self._role: Obj | None = None
        self._rules: tuple[Rule, ...] = ()

    def pod_changed(self, key: str, new: Obj | None, old: Obj | None) -> None:
        """Keep the index of pods by node."""
        if self._pods is None:
            return
        if old is not None and (new is None or old["spec"].get("nodeName") != new["spec"].get("nodeName")):
            self._pods.get(old["spec"].get("nodeName", ""), {}).pop(key, None)
        if new is not None and new["spec"].get("nodeName"):
            self._pods.setdefault(new["spec"]["nodeName"], {})[key] = None

    def _pods_on(self, node: str) -> Iterator[Obj]:
        table = self._tables("pods")
        if self._pods is None:
            self._pods = {}
            for key, pod in table.items():
                self.pod_changed(key, pod, None)
        for key in self._pods.get(node, ()):
            found = table.get(key)
            if found is not None:
                yield found

    def related(self, node: str, resource: str, namespace: str, name: str) -> bool:
        """Return whether a pod on the node references the object, directly or through a PVC."""
        if resource == "persistentvolumes":
            claim = get(self._tables(resource).get(name), "spec", "claimRef")
            if not claim:
                return False
            return self.related(node, "persistentvolumeclaims", claim.get("namespace", ""), claim.get("name", ""))
        if resource == "volumeattachments":
            return bool(get(self._tables(resource).get(name), "spec", "nodeName") == node)
        for pod in self._pods_on(node):
            if pod["metadata"]["namespace"] == namespace:
                if resource == "serviceaccounts":
                    if pod["spec"].get("serviceAccountName") == name:
                        return True
                elif (resource, name) in set(references(pod)):
                    return True
        return False

    def _by_rules(self, attrs: Attributes) -> bool:
        role = self._tables("clusterroles").get("system:node")
        if role is not self._role:
            self._role = role
            self._rules = rules_of(role) if role is not None else ()
        return any(
            allows(rule, attrs.verb, attrs.group, attrs.resource, attrs.subresource, attrs.name) for rule in self._rules
        )

    def _get(self, node: str, attrs: Attributes, verbs: tuple[str, ...]) -> str:
        if attrs.verb not in verbs or attrs.subresource:
            return (
                f"can only read resources of this type: {', '.join(verbs)}"
                if attrs.subresource
                else "can only read namespaced object"
            )
        if not attrs.name:
            return "No Object name found"
        if not self.related(node, attrs.resource, attrs.namespace, attrs.name):
            return f"no relationship found between node '{node}' and this object"
        return ""

    def decide(self, attrs: Attributes) -> tuple[bool, str]:
        """Return whether the request is allowed, and the reason if it is not."""
        node = node_of(attrs.identity)
        if not node:
            return False, ""
        resource, sub = attrs.resource, attrs.subresource
        if attrs.path:
            return False, ""
        why: str | None = None
        if attrs.group == "" and resource in _BY_POD:
            if resource == "persistentvolumeclaims" and sub == "status":
                why = "" if self.related(node, resource, attrs.namespace, attrs.name) else "no relationship found"
            else:
                why = self._get(
                    node, attrs, ("get",) if resource == "persistentvolumeclaims" else ("get", "list", "watch")
                )
        elif (attrs.group, resource) in (("", "persistentvolumes"), ("storage.k8s.io", "volumeattachments")):
            why = self._get(node, attrs, ("get",))
        elif attrs.group == "" and resource == "serviceaccounts":
            why = self._account(node, attrs)
        elif resource == "leases" and attrs.group == "coordination.k8s.io":
            if attrs.verb not in ("get", "create", "update", "patch", "delete"):
                why = "can only get, create, update, patch, or delete a node lease"
            elif attrs.namespace != LEASES:
                why = f'can only access leases in the "{LEASES}" system namespace'
            elif attrs.verb != "create" and attrs.name != node:
                why = "can only access node lease with the same name as the requesting node"
            else:
                return True, ""
        elif attrs.group == "" and resource in ("nodes", "pods") and attrs.verb in ("get", "list", "watch"):
            why = self._reads(node, attrs)
        if why:
            return False, why
        if why == "":
            return True, ""
        return self._by_rules(attrs), ""

    def _account(self, node: str, attrs: Attributes) -> str:
        if attrs.subresource == "token" and attrs.verb == "create":
            related = self.related(node, "serviceaccounts", attrs.namespace, attrs.name)
            return "" if related else f"no relationship found between node '{node}' and this object"
        return self._get(node, attrs, ("get",))

    def _reads(self, node: str, attrs: Attributes) -> str | None:
        """Limit a kubelet's reads to its own Node and pods (AuthorizeNodeWithSelectors, default since 1.32)."""
        if attrs.resource == "nodes":
            return "" if attrs.name == node else f"node '{node}' cannot read '{attrs.name}', only its own Node object"
        if attrs.verb == "get":
            pod = self._tables("pods").get(f"{attrs.namespace}/{attrs.name}")
            related = pod is not None and pod["spec"].get("nodeName") == node
            return "" if related else f"no relationship found between node '{node}' and this object"
        if f"spec.nodeName={node}" in attrs.fields.replace("==", "=").split(","):
            return ""
        return "can only list/watch pods with spec.nodeName field selector"
