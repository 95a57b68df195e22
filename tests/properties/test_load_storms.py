"""Retry storms are found where they begin, their advice ends them, and callers are not blamed for callees."""

import re

import pytest

from kchaos.check.property import Severity
from kchaos.models.load.history import total
from kchaos.properties.catalog import CATALOG
from kchaos.scenario import At, Step
from tests.passed_load import API, BRIEF, DB, SPIKE, WEB, application, run, site
from tests.properties.planted import Cases
from tests.support import step

CASES = Cases()
POD = {"concurrency": 5, "latency_s": 0.05}
"""Serves 100 requests/s."""
RETRIES = {"timeout_s": 1, "retries": 3}


def shop(*steps, db=POD, pods=3, rate=100, **call):
    load = {"requests_per_s": rate, "spike": BRIEF, "passes_to": {"default/db": {"per_request": 2, **call}}}
    return run(application(web=2, db=pods), {"default/web": load, **({"default/db": db} if db else {})}, *steps)


def advised(violation):
    return float(re.search(r"retry_budget: ([\d.]+)", violation.advice)[1])


@CASES.bug("KC229", DB, Severity.ERROR)
def retries_without_a_budget(bad, patch):
    found = shop(SPIKE, **RETRIES, **({} if bad else {"retry_budget": 0.2}))[0]
    return [(CATALOG[rule], one) for (rule, _), one in found.items() if rule == "KC229"]


def test_a_storm_names_its_chain_and_each_advice_ends_it():
    found, spans = shop(SPIKE, **RETRIES)
    storm = found["KC229", DB]
    assert "200 requests/s into 800" in storm.summary and "default/web to default/db (4 tries)" in storm.summary
    assert storm.figures["endless"] and len(spans[DB]) < 40 and "overload: refused" in storm.advice
    for found, spans in (
        shop(SPIKE, **RETRIES, retry_budget=advised(storm)),
        shop(SPIKE, **RETRIES, db=POD | {"overload": "refused"}),
    ):
        assert ("KC229", DB) not in found and not spans[WEB][-1].state.failed


def test_the_caller_names_its_callee():
    found = shop(SPIKE, **RETRIES)[0]
    assert set(found) == {("KC222", WEB), ("KC222", DB), ("KC229", DB)}
    assert found["KC222", WEB].figures["cause"] == "callee" and found["KC222", WEB].advice.startswith(f"fix {DB}")
    assert "600 requests/s need 6 pods" in found["KC222", DB].summary


@pytest.mark.parametrize(("pods", "storm"), [(3, True), (5, False)])
def test_a_lost_node_begins_a_storm_only_if_too_little_is_left(pods, storm):
    lost = Step(do="node-power-loss", args={"target": "node-2"}, when=At(0), for_s=60)
    found = shop(lost, pods=pods, rate=115, **RETRIES)[0]
    assert ("KC229", DB) in found if storm else not found


def test_retries_hide_what_a_rollout_loses():
    spans = [shop(step("rollout", DB), db=None, pods=2, retries=count)[1][WEB] for count in (0, 10)]
    without, retried = (total(one, lambda state: state.failed) for one in spans)
    assert without > 10 * retried


def test_layers_multiply_and_the_deepest_is_blamed():
    def layers(**more):
        tries = {"retries": 2, **more}
        load = {
            "default/web": {"requests_per_s": 200, "spike": BRIEF, "clients": {"timeout_s": 10, **tries}}
            | {"passes_to": {"default/api": {"timeout_s": 4, **tries}}},
            "default/api": {"passes_to": {"default/db": {"timeout_s": 1, **tries}}},
            "default/db": POD,
        }
        return run(application(web=2, api=2, db=3), load, SPIKE)[0]

    found = layers()
    assert [key for key in found if key[0] == "KC229"] == [("KC229", DB)]
    assert found["KC229", DB].figures["multiplied"] == 27
    assert DB in found["KC222", WEB].summary and DB in found["KC222", API].summary
    assert ("KC229", DB) not in layers(retry_budget=advised(found["KC229", DB]))


@pytest.mark.parametrize(
    ("call", "causes"),
    [
        ({"per_request": 4, **RETRIES}, {WEB: "callee", DB: "too few"}),
        ({"per_request": 4, "optional": True}, {DB: "too few"}),
        ({"timeout_s": 0.01}, {WEB: "callee", DB: "time-out"}),
        (RETRIES, {}),
    ],
)
def test_at_the_peak(call, causes):
    found = shop(**call)[0]
    assert {key: one.figures["cause"] for key, one in found.items()} == {("KC220", k): v for k, v in causes.items()}


def test_a_callee_needs_no_entry():
    found, spans = shop(SPIKE, db=None, **RETRIES)
    assert not found and {one.state.offered for one in spans[DB]} == {200, 600}


@pytest.mark.parametrize(
    ("ingress", "entry", "storm"),
    [
        (site(proxy_read_timeout="2"), {}, True),
        (site(proxy_read_timeout="2", proxy_next_upstream="error"), {}, False),
        (site(proxy_read_timeout="2"), {"idempotent": False}, False),
        (site(proxy_read_timeout="2", proxy_next_upstream="timeout non_idempotent"), {"idempotent": False}, True),
        (site(), {}, False),
        (site("traefik", proxy_read_timeout="2"), {}, False),
    ],
)
def test_a_proxy_alone_makes_a_storm(ingress, entry, storm):
    load = {"shop.example": {"requests_per_s": 200, "spike": BRIEF, "overload": "slower", **POD, **entry}}
    found = run([*application(web=3), ingress], load, step("load-spike", "shop.example"))[0]
    assert (("KC229", WEB) in found) == storm
    assert not storm or "(proxy-next-upstream: error)" in found["KC229", WEB].advice
