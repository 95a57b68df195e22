"""Which alerts are judged, and for how long a failure is held."""

import pytest

from kchaos.engine.modes.alerts.rule_files import Rule
from kchaos.engine.modes.alerts.scope import Offer, scope_of
from kchaos.errors import Location

OFFER = Offer({"kube_a", "seconds", "usage"}, [{"job": "kubelet", "instance": "n"}], {"usage"})
RECORDS = [
    Rule(name, False, expr, Location(""))
    for name, expr in {
        "good": "rate(seconds_bucket[10m])",
        "better": "good or better offset 1m",
        "bad": "kube_a * node_load1",
        "unused": "kube_a[30d]",
    }.items()
]


def scope(expr, **more):
    return scope_of([Rule("A", True, expr, Location(""), **more), *RECORDS], OFFER)


@pytest.mark.parametrize(
    ("expr", "why"),
    [
        ("absent(http_requests_total)", "reads http_requests_total"),
        ("kube_a unless bad", "reads node_load1"),
        ('absent(up{job="shop"})', 'reads up{job="shop"}'),
        ('absent(up{app="shop"})', 'reads up{app="shop"}'),
        ('seconds_count{job=~"shop.*", code="500"}', 'reads seconds_count{job=~"shop.*"}'),
        ('{__name__=~"node_.*"}', 'reads {__name__=~"node_.*"}'),
        ("usage > 1e9", "reads usage, which needs a load in kchaos.yaml"),
        ("ALERTS", "reads other alerts"),
        ("kube_a and on() hour() > 8", "depends on the hour or the date"),
        ("avg_over_time(good[2h])", "looks back 2.2 h, and the limit is 60 min"),
    ],
)
def test_what_is_not_judged(expr, why):
    found = scope(expr)
    assert (found.judged, found.left_out) == ((), {0: why})


def test_a_long_wait_is_not_judged():
    assert scope("kube_a", for_s=3 * 3600).left_out == {0: "waits 3 h, and the limit is 60 min"}


def test_only_what_an_alert_needs_is_recorded_and_written():
    (alert,) = scope('better and up{job="kubelet"}').judged
    assert (alert.records, [str(one) for one in alert.selectors]) == ({1, 2}, ['up{job="kubelet"}', "seconds_bucket"])


@pytest.mark.parametrize(
    ("expr", "for_min", "history_min", "hold_min"),
    [("kube_a", 0, 5, 15), ("kube_a", 15, 5, 30), ("good offset 5m", 10, 15, 40), ("rate(kube_a[1h])", 2, 60, 75)],
)
def test_times_follow_from_the_rules(expr, for_min, history_min, hold_min):
    found = scope(expr, for_s=for_min * 60)
    assert (found.history_s, found.hold_s) == (history_min * 60, hold_min * 60)


@pytest.mark.parametrize(("intervals", "round_s"), [([0, 10], 60), ([45, 300], 900), ([1800, 61, 120], 1800)])
def test_the_fault_waits_for_an_evaluation_of_each_group(intervals, round_s):
    rules = [Rule("A", True, "kube_a", Location(""), interval_s=one) for one in intervals]
    assert scope_of(rules, OFFER).round_s == round_s
