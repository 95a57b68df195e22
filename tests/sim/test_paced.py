"""The clock of a world that talks to real servers."""

import math

import pytest

from kchaos.sim.paced import PacedLoop


class Outside:
    def __init__(self):
        self.real_s = 0.0
        self.answer_s = math.inf
        self.answers = []

    def now(self):
        return self.real_s

    def wait(self, seconds):
        self.real_s = min(self.real_s + max(seconds, 0.0001), self.answer_s)
        if self.real_s < self.answer_s:
            return []
        self.answer_s = math.inf
        return self.answers

    def latest(self):
        return self.real_s if self.answer_s < math.inf else math.inf


def test_waits_are_shortened_by_the_speed():
    outside, fired = Outside(), []
    loop = PacedLoop(outside, 10, 0.2)
    loop.call_later(30, lambda: fired.extend((loop.time(), outside.real_s)))
    loop.run(50)
    assert [*fired, loop.time(), outside.real_s] == pytest.approx([30, 3, 50, 5], abs=0.01)


def test_a_slow_call_is_not_made_slower():
    outside, answered = Outside(), []
    loop = PacedLoop(outside, 10, 0.2)
    outside.answer_s, outside.answers = 2.0, [lambda: answered.append(loop.time())]
    loop.run(50)
    assert answered == pytest.approx([2.2], abs=0.02)


def test_time_spent_elsewhere_is_not_made_up_in_a_rush():
    outside = Outside()
    loop = PacedLoop(outside, 10, 0.2)
    loop.call_later(1, lambda: None)
    outside.real_s = 100.0
    loop.run(51)
    assert outside.real_s == pytest.approx(105, abs=0.05)
