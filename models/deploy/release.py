"""One version of an application, as its deployers see it. It is stored in the arguments of the step ``upgrade``."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cached_property
from typing import Any, Literal, NamedTuple

import msgspec

from kchaos.errors import InvalidScenario
from kchaos.models.api.ids import given_name, given_namespace, object_id
from kchaos.models.api.resources import by_kind
from kchaos.models.api.tree import Obj, as_mapping, get, mappings
from kchaos.models.needs.plan import Stored
from kchaos.models.programs.containers import words_of
from kchaos.scenario import wrong

Way = Literal["install", "upgrade", "rollback"]
DEFINITION = "CustomResourceDefinition"
_CREATES = re.compile(r"kubectl create (configmap|cm|secret (?:generic|tls|docker-registry)) ([a-z0-9.-]+)([^;|&]*)")


class Deployer(NamedTuple):
    """How a tool writes."""

    name: str
    helm: bool = False
    """Whether it runs helm's hooks as helm does, and keeps a record of each release."""
    server_side: bool = False
    forces_conflicts: bool = False


DEPLOYERS = {
    "helm3": Deployer("helm 3", helm=True),
    "helm4": Deployer("helm 4", helm=True, server_side=True),
    "argo-cd": Deployer("Argo CD", forces_conflicts=True),
    "flux": Deployer("Flux", server_side=True, forces_conflicts=True),
    "flux-helm": Deployer("Flux", helm=True, server_side=True, forces_conflicts=True),
    "kubectl": Deployer("kubectl apply"),
}
"""``flux`` is a Kustomization, and ``flux-helm`` a HelmRelease."""


class Release(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """What one deployer applies in one go."""

    deployer: Literal["helm3", "helm4", "argo-cd", "flux", "flux-helm", "kubectl"]
    name: str = ""
    """The same in both versions."""
    objects: tuple[Obj, ...] = ()
    """With all hooks."""
    after: tuple[str, ...] = ()
    """The releases that it waits for."""
    prune: bool = False
    wait: bool = False
    options: tuple[str, ...] = ()
    """For all objects: Argo CD's sync options, or ``Force=true`` for Flux's ``force``."""
    guessed: bool = False
    """Whether the files do not say which deployer it is, or which version of helm."""

    @property
    def tool(self) -> Deployer:
        """Return how its deployer writes."""
        return DEPLOYERS[self.deployer]

    def has_option(self, obj: Obj, option: str) -> bool:
        """Return whether a sync option such as ``Force=true`` holds for an object."""
        if self.deployer == "flux" and option == "Force=true":
            return option in self.options or flux_setting(obj, "force") == "enabled"
        return self.deployer == "argo-cd" and option in (*self.options, *listed(obj, "argocd.argoproj.io/sync-options"))

    def ignored(self, obj: Obj) -> list[list[str]]:
        """Return the paths of the fields that a sync leaves as they are."""
        return ignored_fields(self.options, obj) if self.deployer == "argo-cd" else []

    def keeps(self, obj: Obj) -> bool:
        """Return whether an object is exempt from pruning. To Argo CD, helm's ``keep`` is only about uninstalling."""
        if self.tool.helm:
            return annotation(obj, "helm.sh/resource-policy").lower() == "keep"
        if self.deployer == "flux":
            return "disabled" in (flux_setting(obj, "prune"), flux_setting(obj, "reconcile"))
        return self.has_option(obj, "Prune=false") or self.has_option(obj, "Prune=confirm")


class Version(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True, dict=True):
    """All releases of an application. Objects are named as ``Kind/namespace/name``."""

    releases: tuple[Release, ...] = ()
    calls: dict[str, tuple[str, ...]] = {}
    """The Services that the variables and arguments of each workload name."""
    waits: dict[str, tuple[str, ...]] = {}
    """The Services and Jobs without which a workload's pods seem not to get on."""
    provided: tuple[str, ...] = ()
    """Objects that exist although no release has them, or of which that is not known. They are never pruned."""
    needs: Stored | None = None
    """None if they are those of the scenario's inputs."""

    @cached_property
    def objects(self) -> dict[str, Obj]:
        """Return the objects of all releases, by id."""
        return {object_id(obj): obj for release in self.releases for obj in release.objects}


def version_of(name: str, tree: Any) -> Version:
    """Return the version in the argument ``name`` of a step. Raises InvalidScenario."""
    hint = "`kchaos run NEW --from OLD` saves such steps"
    try:
        found = msgspec.convert(tree, Version)
    except msgspec.ValidationError as error:
        raise InvalidScenario(wrong(error, f"args.{name}"), hint=hint) from error
    for obj in (obj for release in found.releases for obj in release.objects):
        typed = all(isinstance(obj.get(key), str) for key in ("apiVersion", "kind"))
        if not typed or not isinstance(obj.get("metadata"), dict):
            raise InvalidScenario(f"args.{name} has an object without apiVersion, kind or metadata", hint=hint)
    return found


def made_by_jobs(version: Version) -> dict[str, str]:
    """Return the objects that no release has, each with the Job that makes it by ``kubectl create``."""
    found = {}
    for job in (obj for obj in version.objects.values() if obj["kind"] == "Job"):
        for container in mappings(job, "spec", "template", "spec", "containers"):
            for kind, name, options in _CREATES.findall(" ".join(words_of(container, "command", "args"))):
                if not re.search(r" (-n|--namespace)\b", options):
                    found[f"{'Secret' if 'secret' in kind else 'ConfigMap'}/{given_namespace(job)}/{name}"] = object_id(
                        job
                    )
    return {ident: job for ident, job in found.items() if ident not in version.objects}


def ignored_fields(options: Sequence[str], obj: Obj) -> list[list[str]]:
    """Return the paths in an object that options such as ``Ignore=Secret/db/data/password`` name."""
    found = (option.removeprefix("Ignore=").split("/") for option in options if option.startswith("Ignore="))
    return [
        [key.replace("~1", "/") for key in path]
        for kind, name, *path in (parts for parts in found if len(parts) > 2)
        if kind in ("*", obj["kind"]) and name in ("", given_name(obj))
    ]


def is_served(obj: Obj) -> bool:
    """Return whether a simulation stores an object: it is neither a custom resource nor the definition of one."""
    return obj["kind"] != DEFINITION and by_kind(obj["apiVersion"], obj["kind"]) is not None


def annotation(obj: Obj, key: str) -> str:
    """Return an annotation as text; empty if there is none."""
    return str(get(as_mapping(get(obj, "metadata", "annotations")), key, default="")).strip()


def listed(obj: Obj, key: str) -> list[str]:
    """Return the parts of an annotation that are separated by commas."""
    return [part.strip() for part in annotation(obj, key).split(",") if part.strip()]


def flux_setting(obj: Obj, name: str) -> str:
    """Return one of the settings that Flux reads from an object's annotations or labels, in lower case."""
    key = f"kustomize.toolkit.fluxcd.io/{name}"
    return (annotation(obj, key) or str(get(obj, "metadata", "labels", key, default=""))).lower()


def definition_of(obj: Obj, version: Version) -> str:
    """Return the id of the CustomResourceDefinition of an object, if this version has it; else an empty string."""
    group = obj["apiVersion"].partition("/")[0]
    for ident, other in version.objects.items() if "." in group else ():
        defines = (get(other, "spec", "group"), get(other, "spec", "names", "kind")) == (group, obj["kind"])
        if other["kind"] == DEFINITION and defines:
            return ident
    return ""
