"""`kchaos verify` confirms the findings of the samples on a real cluster, and not those of their fixed twins."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.engine.upgrade.cases import CASES
from tests.real_cluster.cluster import needs, start
from tests.real_cluster.verifying import power_switch, scenario_of, verify

pytestmark = [pytest.mark.soak, pytest.mark.needs(*needs("1.34"), "helm")]
SITUATIONS = Path(__file__).parents[2] / "fixtures" / "situations"
FINDINGS = [
    ("packed-on-one-node", "node-power-loss", "KC202"),
    ("stuck-after-bad-template", "rollback", "KC204"),
    ("budget-blocks-drain", "drain", "KC203"),
    ("quota-blocks-surge", "rollout", "KC204"),
    ("endpoint-race", "rollout", "KC205"),
    ("endpoint-race", "drain", "KC205"),
    ("endpoint-race", "scale-down", "KC205"),
    ("one-replica", "pod-kill", "KC202"),
    ("one-replica", "container-kill", "KC202"),
    ("one-replica", "image-pull-failure", "KC202"),
    ("one-replica", "slow-start", "KC202"),
    ("dead-node-keeps-pod", "rollout", "KC202"),
    ("zonal-volume", "rollout", "KC202"),
    ("packed-on-one-node", "drain", "KC205"),
    ("webhook-deadlock", "drain", "KC202"),
]
UPGRADES = [
    "hook-needs-new-secret",
    "job-with-new-image",
    "recreate-over-default",
    "replicas-left-to-autoscaler",
    "service-selects-version",
    "settings-become-hook",
    "surge-over-quota",
    "target-port-moves",
    "version-joins-selector",
]


@pytest.fixture(scope="module")
def cluster():
    with start("1.34") as found:
        yield found


def both(cluster, folder, scenario, twin, *options):
    found = verify(cluster, folder, "finding", scenario, *options)
    fixed = verify(cluster, folder, "twin", scenario, "--with", twin, *options)
    assert (found.verdict, fixed.verdict) == ("confirmed", "not confirmed")
    assert "kchaos" not in cluster.kubectl("get", "namespaces,configmaps,nodes", "--show-labels")


@pytest.mark.parametrize(("sample", "fault", "rule"), FINDINGS)
def test_a_finding_is_confirmed_and_its_twin_is_not(cluster, tmp_path, sample, fault, rule):
    scenario = scenario_of(cluster, tmp_path, rule, SITUATIONS / f"{sample}.yaml", "--faults", fault, "--budget=4")
    with power_switch(cluster) as commands:
        both(cluster, tmp_path, scenario, SITUATIONS / f"{sample}.healthy.yaml", *commands)


@pytest.mark.parametrize("name", UPGRADES)
def test_a_broken_upgrade_is_confirmed_and_its_twin_is_not(cluster, tmp_path, name):
    case = CASES[name]
    old, new, twin = (case.write(side, tmp_path) for side in ("old", "new", "twin"))
    scenario = scenario_of(cluster, tmp_path, "KC25", new, "--from", old, "--deployer", case.deployer, "--faults=none")
    both(cluster, tmp_path, scenario, twin)
