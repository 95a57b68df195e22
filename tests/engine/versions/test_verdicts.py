"""Each change that can alter a verdict does so, from the version on that has it, and its gate switches it."""

from pathlib import Path

import pytest

from kchaos.check.property import Severity
from kchaos.engine.inputs.settings.read import Settings
from kchaos.models.api.changes import changes, switchable
from kchaos.models.api.versions import SUPPORTED, gates
from tests.support import ask

SLOW_RISE = {"default/web": {"requests_per_s": 240, "cpu_per_request_s": 0.01, "spike": {"times": 4, "within_s": 900}}}
CASES = {
    # gate: faults, load, and the rules of the errors without the gate and with it
    "MaxUnavailableStatefulSet": ("rollout", {}, [], ["KC202"]),
    "ContainerRestartRules": ("container-kill", {}, [], ["KC069"]),
    "RestartAllContainersOnContainerExits": ("none", {}, ["KC309"], []),
    "HPAConfigurableTolerance": ("load-spike", SLOW_RISE, [], ["KC220"]),
    "HPAScaleToZero": ("none", {}, ["KC309"], []),
    "RelaxedServiceNameValidation": ("none", {}, ["KC309"], []),
    "StrictIPCIDRValidation": ("none", {}, [], ["KC309"]),
    "MutatingAdmissionPolicy": ("none", {}, ["KC303"], []),
}


def errors(gate, minor, **switched):
    faults, load, *_ = CASES[gate]
    settings = Settings(load=load, feature_gates=switched)
    file = Path(__file__).with_name(f"{gate}.yaml")
    result = ask([file], faults=faults, budget="3", kubernetes=f"1.{minor}", settings=settings).result
    return sorted({finding.id for finding in result.findings if finding.severity is Severity.ERROR})


@pytest.mark.parametrize("gate", switchable())
def test_the_verdict_differs(gate):
    since, (*_, before, after) = gates()[gate].on, CASES[gate]
    assert (errors(gate, since - 1), errors(gate, since)) == (before, after)
    assert errors(gate, since, **{gate: False}) == before


def test_every_gate_is_accounted_for_once():
    table = changes()
    listed = [change.gate for change in (*table.verdicts, *table.followed) if change.gate]
    listed += [gate for names in table.left_out.values() for gate in names]
    assert sorted(listed) == sorted(gates())
    assert max(gate.on for gate in gates().values()) == int(SUPPORTED[-1][2:])
