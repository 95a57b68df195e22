"""Which claims bind Kubernetes itself: broken by the models as they are shipped, they accuse kchaos and never the application.

Controllers, scheduler, kubelets and API servers are models here. Properties hold them to their rules, so that a change of a model that
breaks one is found. Whoever runs kchaos on manifests can't change them: such a violation is told as a remark to report, with its replay.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

import msgspec

from kchaos.check.property import Property, Severity, Violation
from kchaos.models.faults import objects
from kchaos.properties.released import unaltered
from kchaos.scenario import Step

OF_KUBERNETES = (
    "KC004",
    "KC005",
    "KC006",
    "KC008",
    "KC011",
    "KC012",
    "KC112",
    "KC013",
    "KC014",
    "KC114",
    "KC015",
    "KC016",
    "KC017",
    "KC117",
    "KC018",
    "KC020",
    "KC021",
    "KC022",
    "KC023",
    "KC024",
    "KC131",
    "KC025",
    "KC026",
    "KC027",
    "KC028",
    "KC029",
    "KC032",
    "KC033",
    "KC034",
    "KC037",
    "KC137",
    "KC038",
    "KC138",
    "KC039",
    "KC040",
    "KC140",
    "KC041",
    "KC045",
    "KC145",
    "KC245",
    "KC042",
    "KC142",
    "KC043",
    "KC143",
    "KC044",
    "KC047",
    "KC147",
    "KC048",
    "KC049",
    "KC050",
    "KC051",
    "KC052",
    "KC054",
    "KC055",
    "KC056",
    "KC057",
    "KC058",
)
"""What no manifest can bring about. Claims of applications (the others) are broken by what they ask for."""
BY_ROOT = {"KC031": ("two per node",)}
"""Claims of applications of which single breaches are Kubernetes' own: by their root."""
PLEASE_REPORT = "kchaos broke a rule of Kubernetes itself: its mistake, not your application's, and it decides nothing"
"""What reports say above these."""
BY_USERS = tuple(kind.name for kind in objects.KINDS)
"""What users do to single objects: it may break any rule."""


def binds_kubernetes(prop: Property, violation: Violation) -> bool:
    """Tell whether only Kubernetes can have broken a claim so. What has advice can be changed by who is advised."""
    return not violation.advice and (prop.id in OF_KUBERNETES or violation.root in BY_ROOT.get(prop.id, ()))


def remarked(
    found: Iterable[tuple[Property, Violation]], steps: Sequence[Step] = (), shipped: Callable[[], bool] = unaltered
) -> list[tuple[Property, Violation]]:
    """Return the violations of a scenario with these steps, those that only a mistake of kchaos explains as remarks to report.

    All stay as they are where the models were altered, which is to be caught, or where a step does what users do to single objects.
    ``shipped`` tells whether the models are those that kchaos ships; it is asked only if that matters.
    """
    all_ = list(found)
    ours = [binds_kubernetes(prop, one) for prop, one in all_]
    if not any(ours) or any(step.do in BY_USERS for step in steps) or not shipped():
        return all_
    return [
        (prop, msgspec.structs.replace(one, severity=Severity.INFO, please_report=True) if mine else one)
        for (prop, one), mine in zip(all_, ours, strict=True)
    ]
