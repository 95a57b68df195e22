"""Queues, curves and error windows, against values worked out by hand."""

import itertools
import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kchaos.models.load.curves import DAY_S, Curve, day_stages, spike_stages
from kchaos.models.load.history import Span, State, worst_share
from kchaos.models.load.queue import Server, bear, chance_wait_s
from kchaos.models.load.stated import Load, Spike, is_host


def until_steady(server, rate, backlog=0.0, budget_s=None):
    out = [bear(server, rate, backlog, budget_s)]
    while out[-1].for_s < math.inf:
        assert len(out) < 200
        backlog += out[-1].growth * out[-1].for_s
        out.append(bear(server, rate, backlog, budget_s))
    return out


def test_without_a_queue_the_excess_is_refused_at_once():
    assert bear(Server(100, 0.1, 0), 130, 0)[:4] == (100, 30, 0, 0.1)


def test_a_queue_loses_nothing_until_its_oldest_request_times_out():
    *filling, full = until_steady(Server(100, 0.1, 10), 150, budget_s=0.6)
    assert sum(one.for_s for one in filling) == pytest.approx(30)  # by then, those of 20 s are served
    assert sum(one.for_s for one in filling if one.latency_s <= 0.6) == pytest.approx(1.5)
    assert not any(one.lost for one in filling)
    assert (full.lost, full.latency_s) == pytest.approx((50, 10.1))


def test_a_backlog_drains_at_the_spare_rate():
    assert sum(one.for_s for one in until_steady(Server(100, 0.1, 10), 60, 800)[:-1]) == pytest.approx(20)


@given(st.integers(0, 1000), st.integers(0, 1000), st.integers(0, 10**5), st.sampled_from([0, 0.5, 10, 600]))
def test_every_request_is_served_lost_or_queued(capacity, rate, backlog, timeout_s):
    for one in until_steady(Server(capacity, 0.1, timeout_s), rate, backlog, 0.3):
        assert one.served + one.lost + one.growth == pytest.approx(rate)
        assert one.served <= capacity and one.latency_s <= 0.1 + timeout_s


@pytest.mark.parametrize(("slots", "erlang_c"), [(1, 0.8), (2, 0.7111), (10, 0.4092)])
def test_waiting_is_close_to_erlangs_formula(slots, erlang_c):
    assert chance_wait_s(Server(slots, 1.0, 60), 0.8 * slots) == pytest.approx(erlang_c / (0.2 * slots), rel=0.08)


def test_a_spike_sends_as_many_requests_as_a_straight_rise():
    stages = spike_stages("a", Load(requests_per_s=10, spike=Spike()))
    assert sum(one.rates["a"] * one.for_s for one in stages) == pytest.approx(55 * 60 + 100 * 300)
    assert spike_stages("a", Load(spike=Spike(to=5, within_s=0, for_s=9))) == [({"a": 5}, 9)]


def test_a_day_starts_at_its_peak_and_rises_gently():
    rates = {"6:00": 100, "18:00": 400}
    start_s, stages = day_stages({"a": Load(requests_per_s=rates), "constant": Load(requests_per_s=5)})
    assert (start_s, Curve(rates).at(0), sum(one.for_s for one in stages)) == (18 * 3600, 250, DAY_S)
    assert sum(one.rates["a"] * one.for_s for one in stages) == pytest.approx(250 * DAY_S)
    assert max(after.rates["a"] / before.rates["a"] for before, after in itertools.pairwise(stages)) < 1.06


def test_a_long_quiet_run_does_not_dilute_a_failure():
    state = State(100, *[0] * 11)
    spans = [Span(0, 5000, 0, state), Span(5000, 30, 0, state), Span(5030, 0, 0, state), Span(5030, 5, 0, state)]
    assert worst_share(spans, [0, 2700, 300, 0]) == pytest.approx(0.1)


def test_hosts_and_workloads_are_told_apart():
    assert all(map(is_host, ["a.example", "a.example/cart", "*", "*/v2", "intranet"]))
    assert not is_host("shop/web.v2")
