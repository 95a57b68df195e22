"""What random scenarios choose from. Unlike the module that draws them, this one does not load Hypothesis."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from kchaos.engine.campaign.examples import Variant
from kchaos.engine.campaign.trigger_sweep import EventPattern
from kchaos.nemesis.arguments import Argument


class SearchSpace(NamedTuple):
    """The choices for random scenarios: each fault's ``targets``, and the events that it causes alone."""

    targets: Mapping[str, Sequence[str]]
    words: Mapping[str, Sequence[EventPattern]]
    variants: Sequence[Variant]
    operations: Sequence[str]
    """The faults that are user operations."""
    arguments: Mapping[str, Sequence[Argument]] = {}
    """Each fault's arguments other than its target."""
