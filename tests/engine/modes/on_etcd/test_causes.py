"""A violation is told on both levels."""

from types import SimpleNamespace

from kchaos.check.property import Violation
from kchaos.engine.modes.on_etcd.causes import with_causes
from kchaos.history.record import Header, Mark, Run
from kchaos.properties import store
from kchaos.properties.catalog import CATALOG
from kchaos.properties.etcd import ETCD
from kchaos.reports.rules import ON_ETCD

FAULT = {"step": 0, "name": "etcd-isolate", "args": {"target": "m2"}}
RUN = Run(Header(), [Mark(t, "fault", {**FAULT, "action": it}) for t, it in ((10, "injected"), (30, "healed"))], "")
STALE = store.PROPERTIES[1], Violation(t=20, object="Pod/shop/db-0", summary="m2 served an old read")


def told(t, name):
    twice = CATALOG["KC025"], Violation(t=t, object=f"StatefulSet/shop/{name}", summary="runs twice")
    return with_causes([STALE, twice], RUN, Run(Header(), [], ""), SimpleNamespace(findings=()))[1][1].summary


def test_a_wrong_answer_about_the_same_workload_is_the_cause():
    assert told(35, "db") == "runs twice, because of Pod shop/db-0: m2 served an old read (during etcd-isolate of m2)"


def test_one_about_another_workload_or_long_ago_is_not():
    assert told(35, "d") == "runs twice (5 s after etcd-isolate of m2)"
    assert told(200, "db") == "runs twice"


def test_a_later_wrong_answer_does_not_hide_the_cause():
    times = {19: "earlier", 20.01: "its own", 20.5: "later"}
    wrong = [(STALE[0], Violation(t=t, object="Pod/shop/db-0", summary=text)) for t, text in times.items()]
    reused = CATALOG["KC011"], Violation(t=20, object="Pod/shop/db-0", summary="uid was used before")
    found = with_causes([reused, *wrong], RUN, Run(Header(), [], ""), SimpleNamespace(findings=()))
    assert "because of Pod shop/db-0: its own" in found[0][1].summary


def test_every_finding_can_be_accepted():
    assert set(ON_ETCD) == {*ETCD, *(prop.id for prop in store.PROPERTIES)}
