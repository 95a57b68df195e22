"""--budget reads a time as every other option does."""

import pytest

from kchaos.errors import InvalidScenario
from kchaos.harness.budget import BudgetOption
from kchaos.harness.durations import seconds_of


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("10s", 10), ("2M", 120), (" .5m ", 30), ("1e2s", 100), ("10 s", 10), ("1h30m", 5400), ("500ms", 0.5)],
)
def test_times(text, seconds):
    assert BudgetOption.of(text) == BudgetOption(seconds=seconds)
    assert seconds_of(text, "--for") == seconds


def test_a_plain_number_counts_examples():
    assert BudgetOption.of("200") == BudgetOption(examples=200)


@pytest.mark.parametrize("text", ["", "0", "-3", "0s", "-1s", "1.5", "infs", "nans", "1e999s", "soon", "3d"])
def test_refused(text):
    with pytest.raises(InvalidScenario, match="not a budget"):
        BudgetOption.of(text)
