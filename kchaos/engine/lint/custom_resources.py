"""Report custom resources whose pods are not in the input, or whose definition comes late."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from kchaos.check.diagnosis import Evidence
from kchaos.check.property import Traits
from kchaos.models.api.ids import given_name, label
from kchaos.models.api.tree import get
from kchaos.models.manifests.custom_resources import group_kind, pod_creator, signs_of_pods
from kchaos.models.manifests.deployers import unread_note
from kchaos.models.manifests.load import Loaded, Manifest
from kchaos.models.manifests.notes import Note, Rule

_DEFINITION = "CustomResourceDefinition"
OPERATOR = "its operator creates pods that are not in these files, so their behaviour is not known"
DEPLOYED = "what it deploys is not in these files, so its behaviour is not known"


def operators(unknown: Iterable[Manifest]) -> Iterator[Note]:
    """Yield an "unknown" note for each custom resource whose pods cannot be tested."""
    for one in (each for each in unknown if each.pods):
        if one.unread:
            yield unread_note(one.id, one.unread, *one.place(one.unread.field)[:2])
            continue
        kind, name = one.obj["kind"], get(one.obj, "metadata", "name", default="")
        known = pod_creator(one.obj["apiVersion"], kind)
        deploys = known is not None and known.deploys
        give = (
            "pass that too (a folder, or the output of `helm template`)"
            if deploys
            else "pass the objects that the operator creates"
        )
        hint = f"{give}, or accept KC311 in kchaos.yaml"
        text = DEPLOYED if deploys else OPERATOR
        if known is None and (signs := signs_of_pods(one.obj)):
            text = (
                f"a guess from its fields ({', '.join(signs)}): an operator creates pods for it, which are not tested "
                "(confirm or correct this under `custom_resources` in kchaos.yaml)"
            )
            hint += f"; if it creates no pods, write `custom_resources: {{{group_kind(one.obj)}: false}}`"
        yield Note("KC311", "unknown", one.file, one.line, f"{kind} {name}: {text}", hint, one.id).caused_by(
            "", why=text
        )


def defined_too_late(loaded: Loaded) -> Iterator[Note]:
    """Report a resource beside the HelmRelease that seems to bring its definition, going by the name of its group."""
    definitions = (one.obj for one in (*loaded.manifests, *loaded.custom) if one.obj["kind"] == _DEFINITION)
    defined = {get(one, "spec", "group") for one in definitions}
    releases = [one for one in loaded.custom if one.obj["kind"] == "HelmRelease" and one.deployed]
    for one in (one for one in loaded.custom if one.deployed and one.deployed.object.startswith("Kustomization/")):
        group = one.obj["apiVersion"].partition("/")[0]
        name = "".join(group.split(".")[-2:-1])
        names = (name, f"{name}-operator") if group not in defined else ()
        for release in (each for each in releases if each.deployed == one.deployed and given_name(each.obj) in names):
            text = (
                f"{label(one.obj)} is in the Kustomization of {label(release.obj)}, which seems to install its CRD: "
                "on a cluster without that CRD, Flux applies nothing in this Kustomization"
            )
            hint = "move it to a Kustomization of its own, with dependsOn on this one"
            yield one.note("KC359", "warning", "kind", text, hint)._replace(cause=f"definitions of {release.id}")


RULES = (
    Rule(
        "KC359",
        "definitions-first",
        "No Flux Kustomization has both a custom resource and the HelmRelease that brings its definition.",
        "https://fluxcd.io/flux/components/kustomize/kustomizations/#dependencies",
        Traits(evidence=(Evidence.GUESS,)),
        check=defined_too_late,
    ),
)
