"""Screening and the copy of the healthy history change no answer."""

from pathlib import Path

import pytest

from kchaos.engine.modes.alerts import evaluation
from kchaos.engine.modes.alerts.campaign import Rehearsal
from kchaos.engine.modes.alerts.promtool import Promtool, promtool
from kchaos.engine.modes.alerts.rule_files import Rule
from kchaos.engine.modes.alerts.screening import queries
from kchaos.engine.simulation.boot import boot
from kchaos.engine.simulation.start_snapshots import StartSnapshots
from kchaos.errors import Location
from tests.support import system_of

RULES = [
    Rule(name, name[0].isupper(), expr, Location(""), for_s=for_s, labels=labels)
    for name, expr, for_s, labels in [
        ("Nested", "sum by (kind) (short:any{})  # why not", 0, {}),
        ("Matched", 'short:pods{kind="set$1"}', 120, {}),
        ("Joined", 'short:pods and on(kind) label_replace(vector(1), "kind", "set$$1", "", "")', 240, {}),
        ("Ranged", "count_over_time(short:pods[2m]) > 0", 0, {}),
        ("Broken", "up * on() (kube_pod_info > 0)", 0, {}),
        ("Never", "short:pods > 9", 0, {}),
        ("Counted", "sum(rate(apiserver_request_total{resource='pods'}[2m])) > 0", 0, {}),
        ("short:pods", "kube_deployment_status_replicas_unavailable > 0", 0, {"kind": "deployment"}),
        ("short:pods", "kube_statefulset_replicas - kube_statefulset_status_replicas_ready > 0", 0, {"kind": "set$1"}),
        ("short:any", "short:pods > 0", 0, {}),
    ]
]


@pytest.mark.needs("promtool")
def test_the_long_way_gives_the_same(monkeypatch):
    system = system_of(Path(__file__).with_name("shop.yaml").read_text(encoding="utf-8"), nodes=2, zones=1)
    booted, asked = boot(system), []
    ask = Promtool.ask
    monkeypatch.setattr(Promtool, "ask", lambda self, question: asked.extend(question.rules) or ask(self, question))

    def rehearsed():
        with promtool() as tool:
            rehearsal = Rehearsal(RULES, tool, system, booted, 0, "slow-start,out-of-service")
            list(rehearsal.run(rehearsal.failures[1:5]))
            return rehearsal.result(), rehearsal._setup.histories

    monkeypatch.setattr(evaluation, "WORTH_SCREENING", 1)
    short, histories = rehearsed()
    assert (histories.refused, histories.restored) == ("", 2) and 5 not in asked
    monkeypatch.setattr(evaluation, "WORTH_SCREENING", 1000)
    monkeypatch.setattr(StartSnapshots, "get", lambda self, key, begin, old, new: begin())
    assert rehearsed()[0] == short and 5 in asked
    assert [one.standing for one in short.rules] == ["fires", "never", "never", "fires", "not judged", "never", "fires"]
    assert {one.rule for failure in short.failures for one in failure.pending} == {1, 2}


def test_queries_cover_the_hold_in_parts_that_promtool_2_takes():
    found = queries("x", series=1000, interval_s=60, begin_s=600, end_s=1200)
    assert [(query.partition("[")[2], at_s) for query, at_s in found] == [
        ("240s:60s]))", 1200),
        ("240s:60s]))", 960),
        ("120s:60s]))", 720),
    ]
