"""What a campaign says of the properties of users beside their findings: objects that are not there, what was never put to the test."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from kchaos.check.property import Property, Severity
from kchaos.check.verdict import Finding
from kchaos.engine.campaign.examples import Example
from kchaos.engine.results.result import PropertyResult
from kchaos.models.manifests.notes import Note
from kchaos.properties.user.declared import UNDECIDED


def never_exercised(properties: Iterable[Property], examples: Sequence[Example]) -> Iterator[Note]:
    """Say which properties no example put to the test: that they hold says nothing."""
    met = dict.fromkeys(ident for one in examples for ident in one.exercised)
    undecided = dict.fromkeys(
        ident for one in examples for ident, violation in one.violations if violation.figures.get(UNDECIDED)
    )
    for prop in properties:
        if prop.id not in met and prop.id not in undecided and examples:
            text = f"{prop.id} was never exercised: in no example was there a moment to judge it ({prop.claim})"
            yield Note(
                "KC331",
                "warning",
                prop.file,
                prop.line,
                text,
                "widen `when`, or choose faults that bring it about",
                f"property/{prop.id}",
            )


def undecided_in(findings: Iterable[Finding]) -> list[str]:
    """Return in words what properties of users could not be told."""
    return [f"{one.id}: {one.summary}" for one in findings if one.figures.get(UNDECIDED) and not one.accepted]


def own_properties(properties: Iterable[Property], examples: Sequence[Example]) -> tuple[PropertyResult, ...]:
    """Return the properties of users for the result."""
    counts: dict[str, int] = {}
    broken: dict[str, int] = {}
    for one in examples:
        bad = dict.fromkeys(ident for ident, violation in one.violations if violation.severity is not Severity.INFO)
        for table, idents in ((counts, one.exercised), (broken, tuple(bad))):
            for ident in idents:
                table[ident] = table.get(ident, 0) + 1
    return tuple(
        PropertyResult(
            id=prop.id,
            name=prop.name,
            claim=prop.claim,
            source=prop.source,
            file=prop.file,
            line=prop.line,
            liveness=prop.liveness,
            exercised=counts.get(prop.id, 0),
            violated=broken.get(prop.id, 0),
        )
        for prop in properties
    )
