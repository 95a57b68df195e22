"""Karmada's documented examples, and their table in models/karmada/README.md."""

from pathlib import Path

import pytest
import yaml

from kchaos.models.karmada.fields import remarks
from kchaos.models.karmada.policies import policy_for
from kchaos.models.karmada.schedule import Target, schedule
from tests.models.karmada.objects import nginx, policy

CASES = yaml.safe_load(Path(__file__).with_name("documented.yaml").read_text(encoding="utf-8"))
PAGE = Path(__file__).parents[3] / "models/karmada/README.md"


def placements(case):
    """Return the first placement and, if clusters are lost, the next."""
    clusters = case.get("clusters") or {f"member{number}": {} for number in (1, 2, 3)}
    targets = [Target(name=name, **fields) for name, fields in clusters.items()]
    policies = [policy(f"policy-{index}", **one) for index, one in enumerate(case["policies"])]
    assert [remark for one in policies for remark in remarks(one)] == []
    obj = nginx(case["replicas"])
    winner = policy_for(obj, policies)
    first = schedule(obj, winner, targets)
    if "lost" not in case:
        return [first.replicas]
    left = [one for one in targets if one.name not in case["lost"]]
    return [first.replicas, schedule(obj, winner, left, first.replicas, first.affinity).replicas]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case["name"])
def test_an_example_is_placed_as_documented(case):
    *before, last = placements(case)
    assert before == ([case["first"]] if "lost" in case else [])
    assert last in case["expect"]


def row(number, case):
    placed = ", then ".join(", ".join(f"{name} {count}" for name, count in one.items()) for one in placements(case))
    return f"| [{case['name']}][{number}] | {case['given']} | {case['says']} | {placed} |"


def link(number, case):
    return f"[{number}]: https://karmada.io/docs/userguide/{case['page']}"


def test_the_page_has_these_ten_cases():
    lines = PAGE.read_text(encoding="utf-8").splitlines()
    assert len(CASES) == 10
    assert [one for one in lines if one.startswith("| [")] == [row(*one) for one in enumerate(CASES, 1)]
    assert [link(*one) for one in enumerate(CASES, 1) if link(*one) not in lines] == []
