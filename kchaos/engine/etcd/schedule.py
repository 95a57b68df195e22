"""Generates the fault schedule from the seed alone, so that it does not depend on the cluster's behaviour.

Fault kinds are dealt like cards: each is used once before any repeats, so a short run covers as many as possible.
Sometimes a second fault overlaps the first. After each fault the cluster gets time to recover. Otherwise later faults
would hit a cluster without quorum, and there would be few acknowledged writes to check.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from typing import Any

import msgspec

from kchaos.nemesis.arguments import Argument
from kchaos.nemesis.etcd.target import SYMBOLS, Target
from kchaos.nemesis.fault import Kind
from kchaos.scenario import At, Step

FIRST_S = 1.0
"""The time before the first fault, so that there is data to lose."""
LASTS_S = (1.0, 4.0)
"""The range of fault durations: shorter and longer than an election (1 to 2 s with etcd's default 1 s timeout)."""
CALM_S = (0.5, 2.5)
TWO_AT_ONCE = 0.25
"""The probability that a second fault overlaps the first.

Two network faults never overlap, because Toxiproxy 2.12 can hang or crash when toxics overlap on a connection.
"""
BLOCKING = ("rolling-restart", "kill-loop")
"""Faults that run until they are finished. They need no undo, and no other fault overlaps them."""
RESTART_S = 0.5
"""The estimated time for a restart, including an occasional election. It only affects when the next fault starts."""
MIN_MEMBERS = {"partition-ring": 5, "partition-bridge": 3}
"""The minimum number of members for these partitions."""


def applicable(kinds: Sequence[Kind[Target]], members: int) -> tuple[Kind[Target], ...]:
    """Return the fault kinds that apply to a cluster of this size. A single member has no peers."""
    return tuple(
        kind
        for kind in kinds
        if members >= MIN_MEMBERS.get(kind.name, 1)
        and (members > 1 or kind.klass != "network")
        and (members > 1 or kind.name != "kill-all")
    )


def random_schedule(
    seed: int, kinds: Sequence[Kind[Target]], members: Sequence[str], chaos_s: float
) -> tuple[Step, ...]:
    """Return the fault steps in order of time. A fault is started only if its duration fits into ``chaos_s``."""
    rng = random.Random(f"{seed}/etcd-faults")
    deck: list[Kind[Target]] = []
    steps: list[Step] = []
    at_s = FIRST_S
    while kinds:
        if not deck:
            deck = list(kinds)
            rng.shuffle(deck)
        kind = deck.pop()
        lasts_s = round(rng.uniform(*LASTS_S), 2)
        step = _fitted(_step(rng, kind, members, at_s, lasts_s), members, chaos_s - at_s)
        lasts_s = estimate_s(step, members) if kind.name in BLOCKING else lasts_s
        if at_s + lasts_s > chaos_s:
            if deck and at_s + LASTS_S[0] < chaos_s:
                continue  # another kind may still fit
            break
        steps.append(step)
        beside = [
            one
            for one in deck
            if one.name not in BLOCKING and one.name != kind.name and "process" in (kind.klass, one.klass)
        ]
        if beside and kind.name not in BLOCKING and rng.random() < TWO_AT_ONCE:
            other = rng.choice(beside)
            deck.remove(other)
            later_s = round(at_s + rng.uniform(0.0, lasts_s / 2), 2)
            steps.append(_step(rng, other, members, later_s, lasts_s))
            lasts_s += later_s - at_s
        at_s = round(at_s + lasts_s + rng.uniform(*CALM_S), 2)
    return tuple(steps)


def _step(rng: random.Random, kind: Kind[Target], members: Sequence[str], at_s: float, lasts_s: float) -> Step:
    who = (
        "cluster" if kind.target == "cluster" else rng.choice([*SYMBOLS, *members] if len(members) > 1 else [*members])
    )
    args: dict[str, Any] = {"target": who, **{one.name: draw_value(rng, one) for one in kind.arguments}}
    return Step(do=kind.name, args=args, when=At(at_s), for_s=None if kind.name in BLOCKING else lasts_s)


def _fitted(step: Step, members: Sequence[str], room_s: float) -> Step:
    """Reduce a loop's repetitions to fit into ``room_s``, to no fewer than one. Other steps are unchanged."""
    if "times" not in step.args or estimate_s(step, members) <= room_s:
        return step
    turn_s = estimate_s(step, members) / step.args["times"]
    return msgspec.structs.replace(step, args={**step.args, "times": max(1, int(room_s / turn_s))})


def estimate_s(step: Step, members: Sequence[str]) -> float:
    """Return the estimated duration of a blocking fault, in seconds."""
    if step.do == "rolling-restart":
        return RESTART_S * len(members)
    return round(float(step.args["times"]) * (RESTART_S + float(step.args["serving_ms"]) / 1000), 2)


def draw_value(rng: random.Random, one: Argument) -> float | int | str:
    """Return a usual value of an argument."""
    if one.choices:
        return rng.choice(one.choices)
    low, high = one.drawn
    return rng.randint(int(low), int(high)) if one.whole else round(rng.uniform(low, high), 2)
