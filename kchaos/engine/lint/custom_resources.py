"""Report custom resources whose pods are not in the input."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from kchaos.models.api.tree import get
from kchaos.models.manifests.custom_resources import pod_creator
from kchaos.models.manifests.load import Manifest
from kchaos.models.manifests.notes import Note

OPERATOR = "its operator creates pods that are not in these files, so their behaviour is not known"
DEPLOYED = "what it deploys is not in these files, so its behaviour is not known"


def operators(unknown: Iterable[Manifest]) -> Iterator[Note]:
    """Yield an "unknown" note for each custom resource whose pods cannot be tested."""
    for one in (each for each in unknown if each.pods):
        kind, name = one.obj["kind"], get(one.obj, "metadata", "name", default="")
        known = pod_creator(one.obj["apiVersion"], kind)
        deploys = known is not None and known.deploys
        give = (
            "pass that too (a folder, or the output of `helm template`)"
            if deploys
            else "pass the objects that the operator creates"
        )
        hint = f"{give}, or accept KC311 in kchaos.yaml"
        yield Note(
            "KC311", "unknown", one.file, one.line, f"{kind} {name}: {DEPLOYED if deploys else OPERATOR}", hint, one.id
        )
