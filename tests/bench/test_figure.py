"""One run with a wrong reference does not fail `make bench`, and a real miss does."""

import pytest

from tests.bench.figure import Figure, scaled


@pytest.mark.parametrize(
    ("times_s", "judged_s"),
    [([3.0], 1.5), ([6.0, 3.0, 3.6], 1.8), ([6.0, 3.0, 5.0], 2.5)],
    ids=["met at once", "one slow run", "too slow"],
)
def test_a_miss_is_judged_by_the_median(times_s, judged_s):
    left = list(times_s)
    [(figure, measured)] = scaled(lambda: [Figure("time", left.pop(0), 2, "s")], 3, slower=lambda: 2.0)
    assert (figure.value, measured.value, left) == (judged_s, 2 * judged_s, [])
