"""The objects that a test gives, and the names of the files that it leaves."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from os import PathLike, fspath
from pathlib import Path
from typing import NamedTuple

from kchaos.check.verdict import fingerprint
from kchaos.engine.inputs.files import check_namespace
from kchaos.errors import InvalidScenario
from kchaos.models.api.tree import Obj
from kchaos.testing.arguments import json_tree

ObjectSource = str | PathLike[str] | Obj | Sequence[Obj]
LONGEST = 60
"""How many characters of a test's name are used in a file or folder name."""


class Origin(NamedTuple):
    """Where a campaign is declared: its pytest node id, and the folders in which files are looked up."""

    name: str
    folder: Path
    root: Path


def manifests_of(what: Sequence[ObjectSource], namespace: str) -> tuple[str, ...]:
    """Return paths and YAML texts as they are, and dicts as texts. Raises InvalidScenario, also for the namespace."""
    if not isinstance(namespace, str):
        raise InvalidScenario(f"namespace is {namespace!r}", hint="write a namespace's name")
    check_namespace(namespace)
    manifests: list[str] = []
    for one in what:
        if isinstance(one, (str, PathLike)):
            manifests.append(fspath(one))
        elif isinstance(one, Mapping | list | tuple):
            objects = [one] if isinstance(one, Mapping) else one
            manifests += [json.dumps(json_tree("a Kubernetes object", obj)) + "\n" for obj in objects]
        else:
            raise InvalidScenario(
                f"{one!r} is not a Kubernetes object", hint="give a path, YAML text, a dict, or a list of dicts"
            )
    return tuple(manifests)


def stem_of(name: str) -> str:
    """Return a test's name as the name of a file or folder."""
    plain = re.sub(r"[^A-Za-z0-9._]+", "-", name.replace(".py::", "::")).strip("-.")
    return plain if len(plain) <= LONGEST else f"{plain[:LONGEST]}-{fingerprint(name, '')[:8]}"
