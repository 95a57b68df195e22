"""Alerts are the same on a Dask cluster as on one machine."""

import pytest

from kchaos.engine.modes.alerts.campaign import Rehearsal
from kchaos.engine.modes.alerts.promtool import promtool
from kchaos.engine.modes.alerts.rule_files import read_rules, rule_texts
from kchaos.engine.simulation.boot import boot
from kchaos.harness.pools.dask.connection import connected
from tests.support import ROOT, system_of


@pytest.mark.soak
@pytest.mark.needs("promtool")
def test_the_same_alerts(dask_cluster):
    system = system_of((ROOT / "tests/engine/modes/alerts/shop.yaml").read_text(encoding="utf-8"), nodes=2, zones=1)
    rules = read_rules({"sample": rule_texts(str(ROOT / "fixtures/alerts/rules.yaml"))})
    dask_cluster.add()
    with promtool() as tool, connected(dask_cluster.address, pytest.fail) as pool:
        here, there = (Rehearsal(rules, tool, system, boot(system), 0, "node-pause,masters-apart") for _ in "ab")
        found = list(there.run(there.failures, pool))
        assert found == list(here.run(here.failures)) and found[0].fired
