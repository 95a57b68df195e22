"""Roles in few words, and the command line."""

import json

import yaml

from kchaos.cli import run_cli

API = "rbac.authorization.k8s.io"


def obj(kind, name, namespace="", api="v1", labels=None, **fields):
    meta = {"name": name, **({"namespace": namespace} if namespace else {}), **({"labels": labels} if labels else {})}
    return {"apiVersion": api, "kind": kind, "metadata": meta, **fields}


def rule(text):
    """``VERB,VERB RESOURCE[.GROUP][/SUBRESOURCE] [NAME...]``, or ``VERB /URL``."""
    verbs, resource, *names = text.split()
    if resource.startswith("/"):
        return {"nonResourceURLs": [resource], "verbs": verbs.split(",")}
    base, slash, below = resource.partition("/")
    plural, _, group = base.partition(".")
    found = {"apiGroups": [API if group == "rbac" else group], "resources": [plural + slash + below]}
    return {**found, **({"resourceNames": names} if names else {}), "verbs": verbs.split(",")}


def role(name, namespace, *rules, **fields):
    kind = "Role" if namespace else "ClusterRole"
    return obj(kind, name, namespace, f"{API}/v1", rules=list(map(rule, rules)), **fields)


def binding(name, namespace, who, ref):
    """``who`` is ``namespace/account``, ``group:NAME`` or a user; ``ref`` is ``Kind/name``."""
    if "/" in who:
        subject = {"kind": "ServiceAccount", "namespace": who.partition("/")[0], "name": who.partition("/")[2]}
    else:
        subject = {"kind": "Group" if who.startswith("group:") else "User", "name": who.removeprefix("group:")}
    kind, _, target = ref.partition("/")
    fields = {"roleRef": {"apiGroup": API, "kind": kind, "name": target}, "subjects": [subject]}
    return obj("RoleBinding" if namespace else "ClusterRoleBinding", name, namespace, f"{API}/v1", **fields)


def grant(who, namespace, *rules, name=""):
    name = name or who.rpartition("/")[2].rpartition(":")[2]
    granted = role(name, namespace, *rules)
    return [granted, binding(name, namespace, who, f"{granted['kind']}/{name}")]


def namespace(name, level=""):
    return obj("Namespace", name, labels={"pod-security.kubernetes.io/enforce": level} if level else None)


def deployment(name, space, account, container=None, **spec):
    containers = [{"name": "app", "image": "app:1", **(container or {})}]
    template = {
        "metadata": {"labels": {"app": name}},
        "spec": {"serviceAccountName": account, "containers": containers},
    }
    template["spec"] |= spec
    return obj(
        "Deployment", name, space, "apps/v1", spec={"selector": {"matchLabels": {"app": name}}, "template": template}
    )


def write(path, objects):
    path.write_text("---\n".join(yaml.safe_dump(json.loads(json.dumps(one))) for one in objects), encoding="utf-8")
    return path


class Cli:
    def __init__(self, capsys):
        self._capsys = capsys
        self.code, self.errors = 0, ""

    def __call__(self, *words):
        self._capsys.readouterr()
        self.code = run_cli(["rbac", *map(str, words)])
        out, self.errors = self._capsys.readouterr()
        assert "Traceback" not in self.errors, self.errors
        return out

    def json(self, *words):
        out = self(*words, "--json")
        assert out, self.errors
        return json.loads(out)

    def refusal(self, *words, code=2):
        assert (self(*words), self.code) == ("", code), self.errors
        return self.errors
