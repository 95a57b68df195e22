"""Whose pods a selector may mean that selects none of the files: those of operators, and pods that get labels while they run.

Pure. Custom resources whose operator makes pods, definitions of such kinds, resources that have the selector's own name, and programs of the files
whose accounts may create pods or change them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from kchaos.engine.lint.references import Pods, pods_of
from kchaos.models.api.request import Identity
from kchaos.models.api.tree import Obj, get
from kchaos.models.manifests.custom_resources import maker, may_make
from kchaos.models.manifests.load import Loaded
from kchaos.models.security.rbac import Rbac

MAKES = (
    ("", "pods"),
    ("apps", "deployments"),
    ("apps", "statefulsets"),
    ("apps", "daemonsets"),
    ("apps", "replicasets"),
    ("batch", "jobs"),
)
"""Groups and resources of which pods come."""


class Makers(NamedTuple):
    """In words: ``anywhere`` may have the pods of any selector; ``spaces``: those of one namespace; ``named``: those that bear a name."""

    anywhere: str = ""
    spaces: Mapping[str, str] = {}
    named: Mapping[str, str] = {}

    def of(self, space: str, values: Iterable[str]) -> str:
        """Return who may have the pods that a selector in a namespace means, empty if nobody may."""
        return (
            next((self.named[value] for value in values if value in self.named), "")
            or self.anywhere
            or self.spaces.get(space, "")
        )


def makers(loaded: Loaded, context: Sequence[Obj], stored: Mapping[str, Mapping[str, Obj]]) -> Makers:
    """Return who may make or label pods. ``stored``: roles and bindings as the cluster has them."""
    customs = [(one.obj, f"{one.obj['kind']} {get(one.obj, 'metadata', 'name', default='')}") for one in loaded.custom]
    anywhere = "an operator may make them" if any(one.pods for one in loaded.custom) else ""
    everything = [*(one.obj for one in loaded.manifests), *context]
    if not anywhere and (kind := next(_defined(everything), "")):
        anywhere = f"the operator of {kind} may make them"
    named = {
        str(get(obj, "metadata", "name")): f"{who} may make them"
        for obj, who in customs
        if may_make(obj["apiVersion"], obj["kind"])
    }
    spaces = dict.fromkeys(space for one in everything if (space := str(get(one, "metadata", "namespace", default=""))))
    rbac, found = Rbac(lambda plural: stored.get(plural, {})), dict[str, str]()
    for pods in pods_of((one, None) for one in everything):
        if (who := _account(pods)) is None:
            continue
        everywhere, bound = _may(rbac, who, pods.words, ""), rbac.holdings(who).spaces
        for space in spaces if everywhere else bound:
            if space not in found and (says := _may(rbac, who, pods.words, space) if space in bound else everywhere):
                found[space] = says
    return Makers(anywhere, found, named)


def _defined(everything: Iterable[Obj]) -> Iterator[str]:
    """Yield the kinds that the files define and of which an operator makes pods."""
    for one in everything:
        kind = get(one, "spec", "names", "kind")
        if (
            one["kind"] == "CustomResourceDefinition"
            and kind
            and maker(f"{get(one, 'spec', 'group')}/v1", str(kind)) is not None
        ):
            yield str(kind)


def _account(pods: Pods) -> Identity | None:
    """Return as whom pods speak to the API; None if they name no account: the default one has no rights."""
    account = pods.spec.get("serviceAccountName") or pods.spec.get("serviceAccount")
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{pods.space}", "system:authenticated")
    return Identity(f"system:serviceaccount:{pods.space}:{account}", groups, "") if account else None


def _may(rbac: Rbac, who: Identity, words: str, space: str) -> str:
    """Return what a program may do about pods in a namespace, or in all of them if that is empty: make them, or give them labels."""
    if any(rbac.allowed(who, "create", group, resource, "", space, "") for group, resource in MAKES):
        return f"{words} may make them"
    if any(rbac.allowed(who, verb, "", "pods", "", space, "") for verb in ("patch", "update")):
        return f"{words} may give its pods such labels while it runs (leader_labels in kchaos.yaml says so)"
    return ""
