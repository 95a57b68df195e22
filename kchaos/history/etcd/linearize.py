"""An exact linearizability check that uses etcd's own revisions and is fast enough for a million operations.

It has three steps:

- Order the answered operations by revision, and compare that order with real time
  (:mod:`kchaos.history.etcd.revision_order`).
- Replay the changes in that order, and compare every response with the replayed state
  (:mod:`kchaos.history.etcd.replay`).
- Where revisions are missing, find the unanswered writes that took them (:mod:`kchaos.history.etcd.search`).

The verdict is "ok" only if an order was replayed to its end, "violation" only if no order is possible, and "unknown" if
the search gave up.
"""

from __future__ import annotations

from collections.abc import Sequence

from kchaos.history.etcd.anomaly import MAX_PER_RULE, Anomaly, Judgement, judgement
from kchaos.history.etcd.events import Log
from kchaos.history.etcd.explain import Explainer
from kchaos.history.etcd.operations import Operation
from kchaos.history.etcd.replay import Replay
from kchaos.history.etcd.revision_order import against_real_time, gaps, place, timed, two_at_one_revision
from kchaos.history.etcd.search import Search

EFFORT = 3_000_000
"""How many operations a search may replay or revisit before it gives up: about five seconds of work."""


def linearizable(operations: Sequence[Operation], log: Log | None = None, effort: int | None = None) -> Judgement:
    """Check a history that started with an empty store at revision 1 and includes every write.

    Serializable reads are skipped because they may be stale (see :mod:`kchaos.history.etcd.serializable`). If ``log``
    is given, it must contain each change with its revision and content, and it shows what unanswered writes did.
    ``effort`` defaults to :data:`EFFORT`.
    """
    effort = EFFORT if effort is None else effort
    placed = place(operations)
    times = timed(operations, placed)
    anomalies = [*two_at_one_revision(operations, placed), *against_real_time(operations, times)]
    omitted = len(placed.doubled) + len(times.inverted) - len(anomalies)
    if placed.doubled:
        return judgement(anomalies, omitted=omitted)  # two changes at one revision can't be replayed
    free, unfillable = gaps(operations, placed, times, log)
    anomalies += unfillable
    if unfillable:
        return judgement(anomalies, omitted=omitted)
    explainer = Explainer(operations, placed, len(free), log)
    if not free:
        return judgement([*anomalies, *_replayed(Replay(operations, placed, log), explainer)], omitted=omitted)
    found = Search(operations, placed, times, free, log, effort).run()
    if found.assigned:
        return judgement(anomalies, omitted=omitted)
    if not found.exhausted:
        reason = (
            f"{len(free)} revisions were taken by some of {len(placed.unknown)} unanswered writes, "
            f"and no assignment was found that explains all responses"
        )
        return judgement(anomalies, f"{reason}; the search stopped after {effort} steps", omitted)
    return judgement(
        [*anomalies, explainer.failure(found.failure) if found.failure is not None else explainer.gap(found.empty_gap)],
        omitted=omitted,
    )


def _replayed(replay: Replay, explainer: Explainer) -> list[Anomaly]:
    """Return the first few anomalies of a history without gaps."""
    out: list[Anomaly] = []
    at = 0
    while len(out) < 4 * MAX_PER_RULE:
        stop = replay.run(at)
        if stop.failure is None:
            assert not stop.gap, "replay found a gap that was not counted"
            break
        out.append(explainer.failure(stop.failure))
        at = stop.at + 1
    return out
