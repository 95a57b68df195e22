"""`kchaos explain` on a rule or a property."""

from __future__ import annotations

import click

from kchaos.check.property import Property
from kchaos.engine.rules import rule_of
from kchaos.errors import InvalidScenario
from kchaos.harness.system.output import terminal_safe
from kchaos.properties.clusters.declared import BY_ID as OF_CLUSTERS
from kchaos.properties.etcd import ETCD
from kchaos.properties.etcd.auth import GRANTED
from kchaos.properties.model_checks import OF_SIMULATED_ETCD
from kchaos.properties.operator.declared import ORACLES
from kchaos.properties.upgrades.declared import BY_ID as OF_UPGRADES


def print_property(prop: Property) -> None:
    """Print what a property claims, and when it is checked."""
    safety = "safety: checked over the whole history" if prop.id in ETCD else "safety: checked at every event"
    safety = "safety: checked on the simulated etcd" if prop.id in OF_SIMULATED_ETCD else safety
    safety = "safety: checked by `kchaos etcd auth`, and on the simulated etcd" if prop is GRANTED else safety
    kind = "liveness: checked after healing" if prop.liveness else safety
    kind += f"; guaranteed {prop.guarantee.value}" if not prop.file else ""
    kind = "checked by `kchaos operator`" if prop.id in ORACLES else kind
    kind = "checked by `kchaos run --clusters`" if prop.id in OF_CLUSTERS else kind
    kind = "checked in an install or an upgrade, as by `kchaos run --from`" if prop.id in OF_UPGRADES else kind
    click.echo(terminal_safe(f"{prop.id} {prop.name}\n\n{prop.claim}\n\n{kind}\nsource: {prop.source}"))


def print_rule(ident: str) -> int:
    """Print a built-in property, or a rule for the input. Raises InvalidScenario."""
    rule = rule_of(ident)
    if isinstance(rule, Property):
        print_property(rule)
        return 0
    if rule is not None:
        click.echo(f"{rule.id} {rule.name}\n\n{rule.claim}\n\nsource: {rule.source}")
        return 0
    raise InvalidScenario(f"no rule {ident}", hint="`kchaos properties` lists them")
