"""Finds the variants and clusters that a plain run passes over. With --from they are run if they have changed."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from kchaos.engine.inputs.deploy import charts
from kchaos.engine.inputs.deploy.find import Finder, Part
from kchaos.engine.inputs.deploy.repository import Repository
from kchaos.engine.inputs.deploy.units import Chart, Unit


def other_variants(repository: Repository, usual: Finder, units: Sequence[Unit], has_all: bool) -> Iterator[Part]:
    """Yield the parts besides the ``units`` that are taken. ``has_all``: the finder has passed over no folder."""
    if usual.passed or any(unit.deployed.tool == "helmfile" for unit in units):
        every = Finder(repository, has_all, usual)
        taken = [_identity(unit) for unit in units]
        plain = [part for part in every.parts if part.unit.deployed.tool == "kubectl"]
        yield from (part for part in every.parts if part not in plain and _identity(part.unit) not in taken)
        files = {path for part in plain for path in part.reads}
        for variant, instead in usual.variants.items():
            # Plain files take the place of those of production, beside the files that all variants share.
            own = {path for path in files & usual.passed if path.is_relative_to(variant)}
            beside = (path for path in files - usual.passed if path.is_relative_to(Path(variant).parent))
            shared = {path for path in beside if not path.is_relative_to(instead)}
            for part in every.plain_parts((own | shared).__contains__) if own else ():
                if part.reads & own:
                    yield part if part.place.is_relative_to(variant) else part._replace(place=Path(variant))
    for unit in (unit for unit in units if unit.deployed.tool == "helm"):
        if isinstance(source := unit.sources[0], Chart) and isinstance(source.chart, Path):
            for file in (file for file in charts.stage_values(source.chart, source.root) if file not in source.values):
                name = Path(os.path.relpath(file, source.chart)).as_posix().removeprefix("../")
                if repository.wanted(file):
                    yield usual.part(unit._replace(sources=(source._replace(values=(file,)),), variant=name))


def _identity(unit: Unit) -> Unit:
    """Return a unit without what depends on the way by which it was found."""
    return unit._replace(deployed=unit.deployed._replace(parent=""))
