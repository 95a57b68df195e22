"""On a real cluster a no-op fault never gets evidence, whatever faults come before, after or at the same time."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import pytest

from kchaos.engine.etcd import driver as driving
from kchaos.engine.etcd.driver import Load, drive
from kchaos.nemesis.etcd.catalog import catalog
from kchaos.nemesis.etcd.evidence import EvidenceCollector
from kchaos.nemesis.etcd.target import Target
from kchaos.nemesis.fault import Active, Catalog, Evidence, Kind
from kchaos.nemesis.shapes import isolate
from kchaos.real.cluster import Cluster
from kchaos.real.processes import ProcessCluster
from kchaos.scenario import At, Budget, Scenario, Step
from tests.conftest import tool
from tests.marks import soak

pytestmark = pytest.mark.needs("etcd", "toxiproxy")
MEMBERS = ("m1", "m2", "m3")
GAP_S = 0.5
ENOUGH = 3
"""The minimum number of no-op faults for a meaningful test. On a slow machine, waiting for calm uses up the time."""


class NoOpFault:
    """A fault that collects evidence like a network fault but changes nothing."""

    def __init__(self, target: Target, member: str, slowed: bool) -> None:
        self._traces = EvidenceCollector(target, isolate(member, target.cluster.members), slowed, (member,))

    def undo(self) -> None:
        self._traces.close()

    def evidence(self) -> Evidence:
        return self._traces.so_far()


def with_nothing() -> Catalog[Target]:
    known = catalog()
    for name, slowed in (("nothing", False), ("nothing-slow", True)):

        def inject(target: Target, args: dict[str, Any], slowed: bool = slowed) -> Active:
            return NoOpFault(target, args["target"], slowed)

        known.add(Kind(name=name, summary="nothing", klass="network", target="member", inject=inject))
    return known


@pytest.fixture(params=["etcd", pytest.param("etcd-3.4", marks=[pytest.mark.soak, pytest.mark.needs("etcd-3.4")])])
def cluster(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """Start three members of one etcd version, and add the no-op faults to the driver's catalog."""
    monkeypatch.setattr(driving, "catalog", with_nothing)
    with ProcessCluster(3, str(tool(request.param)), toxiproxy=str(tool("toxiproxy"))) as made:
        yield made


def step(name: str, who: str, at_s: float, for_s: float, **args: Any) -> Step:
    return Step(do=name, args={"target": who, **args}, when=At(round(at_s, 2)), for_s=for_s)


def evidence(cluster: Cluster, steps: Sequence[Step], chaos_s: float) -> list[tuple[str, str, dict[str, Any]]]:
    """Run steps under load, and return the name, status and non-zero evidence of each."""
    budget = Budget(chaos_s=chaos_s, chaos_at_least_s=chaos_s, settle_s=30.0)
    scenario = Scenario(
        name="etcd",
        system="etcd",
        seed=1,
        topology={"backend": "process", "members": list(MEMBERS)},
        inputs={"faults": []},
        steps=tuple(steps),
        budget=budget,
    )
    run = drive(cluster, scenario, Load(8, 300.0))
    return [
        (one.data["name"], one.data["status"], {k: v for k, v in one.data["evidence"].items() if v})
        for one in run.marks("evidence")
    ]


BEFORE = (
    ("kill", "leader()"),
    ("isolate", "leader()"),
    ("pause", "leader()"),
    ("reset", "leader()"),
    ("kill-all", "cluster"),
    ("one-way-from", "leader()"),
)


@pytest.mark.parametrize("waits", [True, *soak(False)])
def test_a_no_op_right_after_a_fault_is_inert(cluster: Cluster, waits: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """The no-op starts half a second after the undo, with or without waiting for a calm cluster."""
    if not waits:
        monkeypatch.setattr(Target, "await_calm", lambda target: False)
    began_alone, watch = [], Target.watch

    def recording(target: Target, collector: EvidenceCollector) -> bool:
        began_alone.append(watch(target, collector))
        return began_alone[-1]

    monkeypatch.setattr(Target, "watch", recording)
    steps, at_s = [], 1.0
    for index, (name, who) in enumerate(BEFORE):
        steps.append(step(name, who, at_s, 1.3))
        steps.append(
            step(
                ("nothing", "nothing-slow")[index % 2],
                "follower()" if index % 3 else "leader()",
                at_s + 1.3 + GAP_S,
                2.0,
            )
        )
        at_s += 1.3 + GAP_S + 2.0 + GAP_S
    found = evidence(cluster, steps, at_s + (12.0 if waits else 1.0))
    done = [one for one in found if one[0].startswith("nothing")]
    assert [one for one in done if one[1] == "bit"] == []
    assert len([one for one in done if one[1] == "inert"]) >= ENOUGH
    if waits:
        # Under load an injection can take longer than the gap. The next fault then overlaps it, and may be inert.
        real = [one for one, alone in zip(found, began_alone, strict=False) if alone and one not in done]
        assert real and [one for one in real if one[1] == "inert"] == []


@pytest.mark.parametrize("first", [True, *soak(False)])
def test_a_no_op_during_a_process_fault_is_inert(cluster: Cluster, first: bool) -> None:
    """Meanwhile its own member or another, leader or follower, is killed or paused. Either fault may start first."""
    steps, at_s = [], 1.0
    for index, (name, who) in enumerate(
        (("pause", "m2"), ("kill", "m1"), ("pause", "leader()"), ("kill", "leader()"), ("kill-all", "cluster"))
    ):
        early, late = (at_s, at_s + 0.7)
        steps.append(step(name, who, late if first else early, 2.0))
        steps.append(step(("nothing-slow", "nothing")[index % 2], "m2", early if first else late, 4.0))
        at_s += 6.0
    found = evidence(cluster, steps, at_s + 5.0)
    done = [one for one in found if one[0].startswith("nothing")]
    assert [one for one in done if one[1] == "bit"] == []
    assert len([one for one in done if one[1] == "inert"]) >= ENOUGH
