"""`--pull-request` finds the same new errors as the whole campaign."""

from __future__ import annotations

from hypothesis import event, given
from hypothesis import strategies as st
from msgspec.structs import replace

from kchaos import strategies as kst
from kchaos.check.property import Severity
from tests.laws.cases import DEPLOYERS, Case, answer, missing
from tests.laws.test_laws import examples


@st.composite
def changes(draw):
    topology = draw(st.none() | st.none() | st.none() | kst.topologies())
    old = draw(
        kst.applications(
            min_workloads=draw(st.sampled_from([1, 3])),
            topology=topology,
            healthy=topology is None and draw(st.booleans()),
        )
    )
    return Case(draw(kst.edits(old)), None, old, draw(st.sampled_from(DEPLOYERS)), [topology] if topology else ())


@examples(100)
@given(changes())
def test_the_same_new_errors(case):
    results = [answer(case, whole=True, narrow=narrow) for narrow in (False, True)]
    whole, narrow = (
        replace(each, findings=[one for one in each.findings if one.fails(Severity.ERROR)]) for each in results
    )
    event(
        "new errors",
        "under faults" if any(one.steps and one.id < "KC250" for one in whole.findings) else bool(whole.findings),
    )
    event("fewer single faults", narrow.examples.level1 < whole.examples.level1)
    assert not missing(whole, narrow, ["error"]) and not missing(narrow, whole, ["error"])
