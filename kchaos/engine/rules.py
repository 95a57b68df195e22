"""The one lookup of all built-in rules. Each is declared beside its check, and that module is loaded on demand."""

from __future__ import annotations

import pkgutil
import re
from collections.abc import Iterable, Iterator
from functools import cache
from importlib import import_module
from pathlib import Path

from kchaos.check.property import NO_TRAITS, Property, Traits
from kchaos.models.manifests.load import Loaded
from kchaos.models.manifests.notes import Note, Rule

INPUT = "Input files"
_LINT = [f"engine.lint.{module.name}" for module in pkgutil.iter_modules([str(Path(__file__).with_name("lint"))])]
_OF_SOME_RUNS = ("engine.lint.snapshots", "engine.modes.clusters.inputs.policy_checks")
_OF_EVERY_RUN = (
    "models.manifests.notes",
    "engine.upgrade.drawn",
    "engine.upgrade.declared",
    "engine.upgrade.deployer_options",
    *(name for name in _LINT if name not in _OF_SOME_RUNS),
)
GROUPS = {
    "Kubernetes": ["properties.catalog:CATALOG"],
    "Upgrades": ["properties.upgrades.declared:BY_ID"],
    INPUT: [f"{module}:RULES" for module in (*_OF_EVERY_RUN, *_OF_SOME_RUNS)],
    "Several clusters": ["properties.clusters.declared:BY_ID"],
    "Controllers under test": ["properties.operator.declared:ORACLES"],
    "Kubernetes on etcd": ["properties.store:PROPERTIES"],
    "Real etcd": ["properties.etcd:ETCD", "properties.etcd.auth:GRANTED"],
    "Simulated etcd": ["properties.raft.alone:SIMULATED"],
}
"""Where rules are declared, the most used first."""


def _declared(place: str) -> Iterable[Property | Rule]:
    module, _, name = place.partition(":")
    found = getattr(import_module(f"kchaos.{module}"), name, ())
    return found.values() if isinstance(found, dict) else [found] if isinstance(found, Property) else found


def all_rules(*groups: str) -> Iterator[Property | Rule]:
    """Yield the rules of some groups, by default of all."""
    return (rule for group in groups or GROUPS for place in GROUPS[group] for rule in _declared(place))


@cache
def rule_of(ident: str) -> Property | Rule | None:
    """Return a built-in rule, or None if there is none with this id."""
    return next((rule for rule in all_rules() if rule.id == ident), None) if re.fullmatch(r"KC\d+", ident) else None


def rule_name(ident: str) -> str:
    """Return the name of a built-in rule. Raises KeyError."""
    if (rule := rule_of(ident)) is None:
        raise KeyError(ident)
    return rule.name


def traits_of(ident: str) -> Traits:
    """Return the traits of a rule. A user's own property has none here."""
    return rule.traits if (rule := rule_of(ident)) else NO_TRAITS


def declared_notes(loaded: Loaded) -> Iterator[Note]:
    """Yield the notes of the rules that are declared with a ``check``."""
    for rule in (rule for module in _OF_EVERY_RUN for rule in _declared(f"{module}:RULES")):
        yield from rule.check(loaded) if isinstance(rule, Rule) and rule.check else ()
