"""Turns a question about rights into a request. A mistyped word raises InvalidScenario, or it would pass as a "no"."""

from __future__ import annotations

from collections.abc import Collection
from functools import cache

from kchaos.engine.simulation.queries.past import Past
from kchaos.errors import InvalidScenario
from kchaos.hints import closest, did_you_mean
from kchaos.models.api.request import Identity, service_account
from kchaos.models.api.resources import Resource
from kchaos.models.api.tree import Obj
from kchaos.models.api.workloads import BATCH, ROLLED, SCALED, pod_spec
from kchaos.models.openapi.builtin import builtin_kinds
from kchaos.models.security.attributes import Attributes
from kchaos.models.security.bootstrap import bootstrap_objects, is_bootstrap
from kchaos.models.security.rbac import GROUP, KINDS, SERVICE_ACCOUNT
from kchaos.models.security.rules import rules_of

NEAR_MISS = 0.8


@cache
def _built_in() -> dict[str, tuple[Resource, Collection[str]]]:
    """Return each resource and its subresources by all names that kubectl takes. The core group wins."""
    kinds = [(kind.resource, tuple(kind.subresources)) for kind in reversed(builtin_kinds())]
    kinds += [(Resource("", "v1", kind, f"{kind}s", namespaced=False), ()) for kind in ("user", "group")]
    return {
        f"{word}.{group}".rstrip("."): (resource, below)
        for resource, below in kinds
        for word in (resource.plural, resource.kind.lower(), *resource.short)
        for group in ("", resource.group)
    }


def _require(what: str, word: str, known: Collection[str]) -> None:
    if word not in known:
        raise InvalidScenario(f"there is no {what} {word}", hint=did_you_mean(str(word), sorted(known)))


class Requests:
    """Knows the words of Kubernetes, and those that a role or binding has had at any time in the run."""

    def __init__(self, past: Past) -> None:
        self._past, self._read = past, dict.fromkeys(sorted(KINDS), 0)
        self._verbs = {"bind", "use"}  # the default roles have all others
        self._groups: dict[str, set[str]] = {}
        self._paths: set[str] = set()
        self._subjects = {"User/system:anonymous"}
        self._system_accounts: set[str] = set()
        for _, obj in bootstrap_objects():
            self._learn(obj)
        for plural in self._read:
            for obj in past.initial.get(plural, {}).values():
                self._learn(obj)

    def _learn(self, obj: Obj) -> None:
        for rule in rules_of(obj):
            self._verbs.update(rule.verbs)
            self._paths.update(rule.resources)
            for path in rule.resources:
                self._groups.setdefault(path.partition("/")[0], set()).update(rule.groups)
        for subject in obj.get("subjects") or ():
            if subject["kind"] != "ServiceAccount":
                self._subjects.add(f"{subject['kind']}/{subject['name']}")
            elif is_bootstrap(obj):
                self._system_accounts.add(f"{subject.get('namespace')}/{subject['name']}")

    def parse(
        self, subject: str, verb: str, resource: str, namespace: str | None, name: str, *, may_be_new: bool = False
    ) -> tuple[Obj, Attributes]:
        """Return the subject as a binding lists it, and its request. ``may_be_new`` accepts any user or group."""
        for plural, read in self._read.items():
            for write in self._past.writes(plural)[read:]:
                self._read[plural] += 1
                self._learn(write.obj)
        listed, identity = self._subject(str(subject), may_be_new)
        _require("verb", verb, self._verbs)
        found, below = self._resource(str(resource))
        space = listed.get("namespace", "default") if namespace is None else "" if namespace == "*" else namespace
        if not found.namespaced:
            space = name if found.plural == "namespaces" else ""  # a Namespace is in itself
        elif space:
            _require("namespace", space, self._past.objects("namespaces"))
        return listed, Attributes(identity, verb, found.group, found.plural, below, space, name)

    def _subject(self, subject: str, may_be_new: bool) -> tuple[Obj, Identity]:
        kind, _, name = subject.partition("/")
        spaces = self._past.objects("namespaces")
        if subject.removeprefix("User/").startswith(SERVICE_ACCOUNT):
            kind, name = "ServiceAccount", subject.partition(SERVICE_ACCOUNT)[2].replace(":", "/")
        if kind in ("User", "Group") and name:
            known = self._subjects | {f"Group/system:serviceaccounts:{space}" for space in spaces}
            by_name = {other.partition("/")[2]: other for other in sorted(known)}
            if not may_be_new and subject not in known and (near := closest(name, by_name, NEAR_MISS)):
                raise InvalidScenario(f"no binding has ever named {subject}", hint=f"did you mean {by_name[near]}?")
            anonymous = name in ("system:anonymous", "system:unauthenticated")
            everyone = "system:unauthenticated" if anonymous else "system:authenticated"
            identity = Identity(name, (everyone,)) if kind == "User" else Identity("", (name, everyone))
            return {"kind": kind, "apiGroup": GROUP, "name": name}, identity
        if kind in ("Pod", *ROLLED, *SCALED, *BATCH):
            name = _account_of(self._past.last(subject))
        elif kind != "ServiceAccount":
            hint = "write ServiceAccount/namespace/name, User/name, Group/name or Deployment/namespace/name"
            raise InvalidScenario(f"not a subject: {subject!r}", hint=hint)
        elif name not in (accounts := self._past.objects("serviceaccounts")):
            assumed = {*map(_account_of, self._past.objects("pods").values()), *(f"{ns}/default" for ns in spaces)}
            _require(kind, name, {*accounts, *assumed, *self._system_accounts})
        space, _, name = name.partition("/")
        return {"kind": "ServiceAccount", "namespace": space, "name": name}, service_account(name, space)

    def _resource(self, word: str) -> tuple[Resource, str]:
        base, _, below = word.partition("/")
        if base in _built_in():
            resource, subresources = _built_in()[base]
            if below and below not in subresources:
                known = self._paths | {f"{resource.plural}/{name}" for name in subresources}
                _require("resource", f"{resource.plural}/{below}", known)
            return resource, below
        plural, _, group = ("*.*" if base == "*" else base).partition(".")
        named = sorted(self._groups.get(plural, ()))
        if not group and len(named) > 1:
            raise InvalidScenario(f"{plural} is in several API groups", hint=f"name one, as in {plural}.{named[-1]}")
        if not group and named:
            group = named[0]
        elif group not in named and plural != "*":
            custom = [f"{name}.{group}" for name, groups in self._groups.items() for group in groups if group]
            if "." not in group or closest(base, [*_built_in(), *custom], 0.92):  # a custom group has a dot
                _require("resource", base, {*_built_in(), *self._groups, *custom})
        definition = self._past.objects("customresourcedefinitions").get(f"{plural}.{group}")
        return Resource(group, "", "", plural, not definition or definition["spec"].get("scope") != "Cluster"), below


def _account_of(workload: Obj) -> str:
    return f"{workload['metadata']['namespace']}/{pod_spec(workload).get('serviceAccountName') or 'default'}"
