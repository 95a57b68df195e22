"""A fault excuses a late leader or an early end of a lease only as far as it can have caused it."""

import pytest

from kchaos.etcd.checkers.events import Event, Log
from kchaos.etcd.raft_checkers import answers, leading
from kchaos.history.record import Mark


def mark(t, what, **data):
    return Mark(t=t, what=what, data=data)


def fault(name, began_s, healed_s, **args):
    return (
        mark(began_s, "fault", step=0, name=name, action="injected", args=args),
        mark(healed_s, "fault", step=0, name=name, action="healed"),
    )


def in_order(*marks):
    return sorted(marks, key=lambda one: one.t)


@pytest.mark.parametrize(("pause", "late"), [((1, 2), True), ((12, 18), False), ((14, 18), True), ((30, 31), True)])
def test_a_pause_excuses_a_leader_only_if_it_began_in_time(pause, late):
    roles = (0, "a", "leader", 2), (10, "b", "leader", 3), (20, "a", "follower", 3)
    marks = [mark(t, "raft-role", member=name, role=role, term=term) for t, name, role, term in roles]
    assert bool(list(leading.steps_down(in_order(*marks, *fault("pause", *pause)), 1.0))) == late


@pytest.mark.parametrize(
    ("drift", "args", "early"),
    [
        ((9, 20), {"rate": 2.5}, False),
        ((9, 20), {}, False),
        ((9, 20), {"rate": 1.5}, True),
        ((9, 20), {"rate": 0.5}, True),
        ((1, 9), {"rate": 2.5}, True),
        ((16, 20), {"rate": 2.5}, True),
    ],
)
def test_a_lease_ends_only_as_much_earlier_as_a_clock_ran_fast_meanwhile(drift, args, early):
    granted = mark(10.1, "lease", event="granted", key="k", lease=7, ttl=10, call_s=10.0)
    marks = in_order(granted, mark(15, "raft-apply", member="a", revision=3), *fault("clock-drift", *drift, **args))
    log = Log("a", 3, 3, {3: (Event("k", None, 3),)})
    assert bool(list(answers.leases(marks, log))) == early
