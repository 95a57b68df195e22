"""What is said of custom resources whose pods are not in the files."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from kchaos.models.api.tree import get
from kchaos.models.manifests.custom_resources import maker
from kchaos.models.manifests.load import Manifest
from kchaos.models.manifests.notes import Note

OPERATOR = "its operator makes pods that are not in these files, so what becomes of them is not known"
DEPLOYED = "what it deploys is not in these files, so what becomes of that is not known"


def operators(unknown: Iterable[Manifest]) -> Iterator[Note]:
    """Say of each such object that what becomes of its pods is not known."""
    for one in (each for each in unknown if each.pods):
        kind, name = one.obj["kind"], get(one.obj, "metadata", "name", default="")
        known = maker(one.obj["apiVersion"], kind)
        deploys = known is not None and known.deploys
        give = (
            "give that, too (a folder, or the output of `helm template`)"
            if deploys
            else "give the objects that the operator makes"
        )
        hint = f"{give}, or accept KC311 in kchaos.yaml"
        yield Note(
            "KC311", "unknown", one.file, one.line, f"{kind} {name}: {DEPLOYED if deploys else OPERATOR}", hint, one.id
        )
