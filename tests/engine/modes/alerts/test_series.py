"""Series are written as Prometheus would store them, and promtool reads them so."""

import math

import pytest
import yaml

from kchaos.engine.modes.alerts.promql import quoted, reads
from kchaos.engine.modes.alerts.promtool import Question, promtool
from kchaos.engine.modes.alerts.rule_files import Rule
from kchaos.engine.modes.alerts.series import Scraper
from kchaos.engine.modes.alerts.summary import unmatched
from kchaos.errors import Location
from kchaos.models.exporters.families import Family, Sample, Target
from tests.reports.hostile import NASTY

GONE = object()


def scraped(expression, *scrapes):
    """Each scrape is a list of samples, None if the target is down, or GONE."""
    selectors = reads(expression).selectors
    scraper = Scraper(selectors, ["m"], first=2)
    for samples in scrapes:
        families = None if samples is None else [Family("m", "gauge", "", samples)]
        target = Target("j", "i", lambda wanted, families=families: families, labels={"a": "target"})
        scraper.scrape([] if samples is GONE else [target])
    return scraper.written().lines_for(selectors)


def test_buckets_are_labelled_as_in_prometheus_3():
    buckets = [Sample({"le": one}, 1, "_bucket") for one in ("0.5", "1", "2.592e+06", "+Inf")]
    found = [len(scraped(f'm_bucket{{le="{one}"}}', buckets)) for one in ("0.5", "1.0", "2.592e+06", "+Inf", "1")]
    assert found == [1, 1, 1, 1, 0]
    assert unmatched(*reads('m_bucket{le="1"}').selectors).endswith('Prometheus 3 stores le="1" as le="1.0"')


def test_up_and_staleness():
    one = [Sample({"a": "own", "empty": ""}, 1), Sample({"a": "not read"}, 1)]
    lines = scraped('up or m{a="own"}', one, one, None, None, [Sample({"a": "own"}, 2.5)], [], one, GONE, GONE)
    assert dict(yaml.safe_load(line).values() for line in lines) == {
        'up{a="target",instance="i",job="j"}': "_x2 1.0+0x1 0.0+0x1 1.0+0x2 stale _x1",
        'm{a="own",instance="i",job="j"}': "_x2 1.0+0x1 stale _x1 2.5 stale 1.0 stale _x1",
    }


@pytest.mark.needs("promtool")
def test_hostile_names_and_odd_values_come_back_from_promtool():
    names = [*(one for one in NASTY if one.isprintable()), 'a"} 1, {b="', "\\", "x\ny\x00\x85\u2028😀", " got: ", "# 1"]
    odd = [[Sample({"a": name}, value) for name in names] for value in (math.nan, -math.inf, 1e21, 1e21, -1e-7, 0)]
    rules = {
        0: Rule("a\nb", True, "m > 1e20", Location(""), for_s=30, labels={"b": "{{ $labels.a }}"}),
        1: Rule("one", True, f"-1 < m{{a={quoted(names[-3])}}} < 0", Location(""), for_s=300),
    }
    with promtool() as tool:
        alerts = tool.ask(Question(rules, scraped("m", *odd), 30, 0, 210)).alerts()
    assert {(one.number, one.labels["a"], one.labels.get("b"), one.fired_s, one.pending_s) for one in alerts} == {
        *((0, name, name, 150, 0) for name in names),
        *((0, name, name, None, 30) for name in names),
        (1, names[-3], None, None, 30),
    }
