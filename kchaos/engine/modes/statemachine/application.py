"""An application that a test drives step by step. It is loaded and judged by the code of `kchaos run`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

import msgspec

from kchaos.check.property import Property, Severity, Violation
from kchaos.check.verdict import Finding, fingerprints_of
from kchaos.engine.campaign.examples import Case, CaseKind, Example, Variants, example
from kchaos.engine.findings.grouping import accepted
from kchaos.engine.findings.made_up import hedged
from kchaos.engine.inputs.settings.read import Accept
from kchaos.engine.preparation import InputNotes, NothingToRun, prepare, refuse_errors
from kchaos.engine.request import RunRequest
from kchaos.engine.simulation.addons import OPERATORS
from kchaos.engine.simulation.session import FinishedRun
from kchaos.engine.upgrade.rehearsal import Rehearsed, rehearse
from kchaos.errors import InvalidScenario
from kchaos.models.api.tree import Obj
from kchaos.models.api.workloads import pod_spec
from kchaos.models.deploy.release import version_of
from kchaos.models.faults.objects import as_target
from kchaos.models.faults.upgrade import UPGRADE
from kchaos.models.manifests.load import Manifest, load
from kchaos.models.manifests.operated import runs_of
from kchaos.models.manifests.stand_ins import StandIns
from kchaos.properties.user.declared import undecided
from kchaos.scenario import Scenario, Step

Violated = tuple[Property, Violation]


class Judge(NamedTuple):
    """Decides which violations fail a test."""

    fail_on: Severity
    accepts: Sequence[Accept] = ()
    manifests: Mapping[str, Manifest] = {}
    default_nodes: bool = False

    def counts(self, prop: Property, violation: Violation) -> bool:
        """Return whether a violation is severe enough or undecided, and not accepted in kchaos.yaml."""
        finding = hedged(finding_of(prop, violation), self.manifests, self.default_nodes)
        fails = finding.fails(self.fail_on) or undecided(violation)
        return fails and not accepted_by(self.accepts, prop.id, violation)

    def failures(self, violations: Sequence[Violated]) -> list[Violated]:
        """Return the violations of a run that count: the most severe first, and then the earliest."""
        failing = (found for found in violations if self.counts(*found))
        return sorted(failing, key=lambda found: (found[1].severity.rank, found[1].t))


def accepted_by(accepts: Sequence[Accept], ident: str, violation: Violation) -> bool:
    """Return whether kchaos.yaml accepts a violation."""
    return bool(accepted(accepts, ident, fingerprints_of(ident, violation), (violation.object,), violation.formerly))


def finding_of(prop: Property, violation: Violation) -> Finding:
    """Return one violation as a finding."""
    return Finding(
        id=prop.id,
        property=prop.name,
        severity=violation.severity,
        summary=violation.summary,
        diagnosis=violation.diagnosis,
        object=violation.object,
        fingerprint=fingerprints_of(prop.id, violation)[0],
        examples=1,
        t=violation.t,
        figures=dict(violation.figures),
    )


class Undisturbed(NamedTuple):
    """What `kchaos run` finds before its first fault: in the install, and in a run without steps."""

    rehearsed: Rehearsed
    example: Example
    outcome: FinishedRun


class Application:
    """A loaded and booted request. Raises InvalidScenario for a file that cannot be read."""

    def __init__(self, request: RunRequest) -> None:
        self.request = request
        try:
            self.prepared = prepare(request, even_empty=not request.texts)
        except NothingToRun as error:
            refuse_errors(error.notes)
            raise
        loaded, context, nodes, self.system, self.booted, _ = self.prepared
        refuse_errors([*loaded.notes, *context.notes])
        topology = msgspec.to_builtins(self.system.topology)
        self.scenario = Scenario(seed=request.seed, topology=topology, inputs=dict(self.system.inputs))
        """It has no steps, but all inputs, so that it can be saved."""
        manifests = {manifest.id: manifest for manifest in loaded.manifests}
        self.judge = Judge(request.fail_on, request.settings.accept, manifests, nodes.by_default)

    @cached_property
    def notes(self) -> InputNotes:
        """Return what the checks of the files say."""
        return InputNotes(self.request, self.prepared)

    @cached_property
    def undisturbed(self) -> Undisturbed:
        """Return what is wrong without any step. Properties excuse that in a run with faults, so only this shows it."""
        case = Case(CaseKind.LEVEL1, Scenario(seed=self.request.seed), self.system.topology.masters)
        without_steps = example(Variants(self.system, self.booted, self.request.seed), 0, case)
        return Undisturbed(rehearse(self.request, self.prepared, self.notes.at_once), *without_steps)

    def left_out(self, steps: Iterable[Step]) -> Iterator[str]:
        """Yield what does not act on workloads that came after the start."""
        settings, inputs = self.request.settings, self.system.inputs
        for step in (step for step in steps if step.do in ("apply", UPGRADE)):
            objects = (
                version_of("after", step.args["after"]).objects.values()
                if step.do == UPGRADE
                else [step.args["object"]]
            )
            for obj in (obj for obj in objects if pod_spec(obj) and as_target(obj) not in self.judge.manifests):
                key = as_target(obj).partition("/")[2]
                recipe = runs_of([obj]).get(key)
                missing = {
                    "load": key in settings.load,
                    "needs": key in settings.needs and step.do != UPGRADE,
                    "operator": recipe and (recipe.assumes or (recipe.operator and OPERATORS not in inputs)),
                }
                if names := " and ".join(name for name, is_missing in missing.items() if is_missing):
                    yield f"left out: the {names} of {as_target(obj)}, since the cluster did not start with it"


def objects_to_apply(request: RunRequest, stand_ins: StandIns) -> list[Obj]:
    """Return the objects of a request, for a running cluster. Raises InvalidScenario unless all can be applied."""
    loaded = load(request.texts, request.namespace, request.features, stand_ins=stand_ins)
    refuse_errors(loaded.notes)
    if loaded.custom:
        raise InvalidScenario(
            f"a kind that the simulated API server does not know: {loaded.custom[0].id}",
            hint="a custom resource acts only among the objects that the cluster starts with, or in an upgrade",
        )
    if not loaded.manifests:
        raise InvalidScenario("no Kubernetes object to apply", hint="give a path, YAML text, or a dict")
    return [manifest.obj for manifest in loaded.manifests]
