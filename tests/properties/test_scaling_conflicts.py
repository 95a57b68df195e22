"""Conflicts of autoscalers that do not fail a request. test_load.py has the samples."""

import pytest

from tests.under_load import played


@pytest.mark.parametrize(("keeps", "found"), [("2", ["KC226"]), ("60%", ["KC226"]), ("50%", []), ("1", [])])
def test_a_budget_is_held_against_the_minimum(keeps, found):
    violations = played("budget-meets-minimum", edits={"minAvailable: 2": f"minAvailable: {keeps}"})[0]
    assert [rule for rule, one in violations.items() if one.severity == "warning"] == found


@pytest.mark.parametrize(
    "edits", [{"Auto\n": '"Off"\n'}, {"Utilization, averageUtilization: 60": "AverageValue, averageValue: 300m"}]
)
def test_autoscalers_that_do_not_share_a_request_agree(edits):
    assert "KC227" not in played("vertical-against-horizontal", edits=edits)[0]


@pytest.mark.slow
def test_scaling_by_a_queue_swings_and_the_run_still_ends():
    stated = {"requests_per_s": 250, "shared_queue": True, "metrics": {"prometheus": "waiting"}}
    found = played("asleep-at-zero.healthy", **stated)[0]
    assert {rule: one.severity for rule, one in found.items()} == {"KC228": "info"}
