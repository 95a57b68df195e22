"""Chooses what the drawing of a finding shows: a few events in their order, and the objects between them.

The clock is no use as an axis: what matters often happens within milliseconds of a long run.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from kchaos.engine.operator.recording import key_of_call
from kchaos.engine.operator.story import ended_s, first_operation, mark_words, marks_of, the_write
from kchaos.engine.operator.story_views import Past, View, field, number, plural, problem_key, telling
from kchaos.history.operator.trace import ACTOR, STRANGER, Call, Problem, Trace
from kchaos.history.record import Write

EVENTS, LANES = 14, 4
NOT_RUNNING, NOT_READ = "not running", "not read"


class ChartEvent(msgspec.Struct, frozen=True, kw_only=True):
    """One event of a drawing."""

    t: float
    """Real seconds since the run began."""
    sort: str
    """``operation``, ``write``, ``refused``, ``change`` (by somebody else), ``told``, ``fault``, ``healed``,
    ``started``, ``killed`` or ``exited``."""
    word: str
    """A short label, such as the verb of a write."""
    text: str
    """What happened."""
    lane: int | None = None
    """The index of the lane that it concerns."""
    decisive: bool = False
    """Whether it is the write that did the damage."""


class ChartLane(msgspec.Struct, frozen=True, kw_only=True):
    """An object, or several of one kind. Each list has an entry before the first event, and one after each."""

    title: str
    """Which objects."""
    true: tuple[str, ...]
    """Their number, or the object's last change."""
    told: tuple[str, ...]
    """The same, as the controller had been told by the time of the next event."""
    behind: tuple[bool, ...]
    """Whether the two differ."""


class ViewChart(msgspec.Struct, frozen=True, kw_only=True):
    """The controller's view against the truth."""

    events: tuple[ChartEvent, ...]
    """In their order."""
    lanes: tuple[ChartLane, ...]
    """The objects that matter."""
    left_out: int = 0
    """How many further events of these objects are not drawn."""


class _Lane(NamedTuple):
    table: str
    keys: list[str]
    counts: bool
    title: str


class _Moment(NamedTuple):
    """An event, the revision that it committed (or 0), and how easily it is left out."""

    event: ChartEvent
    revision: int
    spare: int


def view_chart(trace: Trace, problem: Problem) -> ViewChart | None:
    """Return the drawing of a finding, or None if no object matters to it."""
    past = Past(trace)
    write = the_write(past, problem)
    first = first_operation(trace, problem)
    began = ended_s(trace, first - 1) if first else 0.0
    end = ended_s(trace, problem.operation) if problem.operation < len(trace.stages) else math.inf
    lanes = _lanes(past, problem, write, began, end)
    moments = sorted(_moments(past, problem, write, lanes, began, end), key=lambda one: one.event.t)
    if not lanes or not moments:
        return None
    focus = next((one.event.t for one in moments if one.event.decisive or one.event.sort == "fault"), end)
    kept = _fewest(moments, write.t if write is not None else focus, EVENTS - len(lanes))
    shown = sorted([*kept, *_news(past, lanes, kept, end)], key=lambda one: one.event.t)
    times = [*(one.event.t for one in shown), end]
    revisions = [_revision_before(past, moment) for moment in shown] + [_revision_at(past, end)]
    return ViewChart(
        events=tuple(msgspec.structs.replace(one.event, t=round(one.event.t, 4)) for one in shown),
        lanes=tuple(_drawn(past, lane, times, revisions) for lane in lanes),
        left_out=len(moments) - len(kept),
    )


def _lanes(past: Past, problem: Problem, write: Call | None, began: float, end: float) -> list[_Lane]:
    """Return the lanes, those first that the problem and the faults name."""
    related = past.related(problem)
    named = [(problem.resource, problem_key(problem)), *([(write.resource, key_of_call(write))] if write else [])]
    struck = [past.trace.calls[one.data["call"]] for one in past.trace.marks if one.data.get("call") is not None]
    named += [(one.resource, key_of_call(one)) for one in struck]
    during = [one for one in past.trace.commits if began < one.t <= end and one.key in related.get(one.resource, ())]
    hit = {one.resource for one in past.trace.faults}
    named += [(table, key) for table in related if table in hit for key in related[table][:1]]
    named += [(one.resource, one.key) for one in sorted(during, key=lambda one: one.actor != "user")]
    lanes: list[_Lane] = []
    if problem.resource and problem_key(problem) not in related.get(problem.resource, ()):  # it was never made
        lanes.append(_Lane(problem.resource, [problem_key(problem)], False, problem.object.replace("/", " ", 1)))
    for table, key in dict.fromkeys(named):
        if key not in related.get(table, ()):
            continue
        own = [one for one in during if one.resource == table]
        comes_or_goes = any(one.key == key and one.type != "MODIFIED" for one in own)
        edited = any(
            one.key == key and one.type == "MODIFIED" and one.actor != "user" and _by_client(one) for one in own
        )
        counts = len(related[table]) > 1 and comes_or_goes and not edited
        lane = (
            _Lane(table, related[table], True, plural(table))
            if counts
            else _Lane(table, [key], False, past.name(table, key))
        )
        if lane not in lanes:
            lanes.append(lane)
    return lanes[:LANES]


def _by_client(commit: Write) -> bool:
    """Return whether the controller or a fault has changed an object, other than by beginning to delete it."""
    return commit.actor in (ACTOR, STRANGER) and not commit.obj["metadata"].get("deletionTimestamp")


def _lane_of(lanes: list[_Lane], table: str, key: str) -> int | None:
    fitting = [index for index, one in enumerate(lanes) if one.table == table and key in one.keys]
    return min(fitting, key=lambda index: lanes[index].counts, default=None)


def _moments(
    past: Past, problem: Problem, write: Call | None, lanes: list[_Lane], began: float, end: float
) -> Iterator[_Moment]:
    trace = past.trace
    for mark in marks_of(trace, problem):
        word = {"started": "restart", "exited": "exit"}.get(mark.what, mark.what)
        yield _Moment(
            ChartEvent(t=mark.t, sort=mark.what, word=word, text=mark_words(mark)), 0, int(mark.what != "fault")
        )
    for call in trace.calls:
        lane = _lane_of(lanes, call.resource, key_of_call(call))
        if call is write or (
            past.is_write(call) and began < call.t <= end and lane is not None and (call.revision or call.code >= 400)
        ):
            refused = call.code >= 400 and not call.revision
            outcome = (
                f"refused with {call.code}"
                if refused
                else f"revision {call.revision}"
                if call.revision
                else "no change"
            )
            text = f"The controller: {past.did(call)}; {outcome}"
            sort = "refused" if refused else "write"
            event = ChartEvent(
                t=past.when(call), sort=sort, word=call.verb, text=text, lane=lane, decisive=call is write
            )
            yield _Moment(event, call.revision, 0 if call is write else 1 if call.fault else 2)
    for commit in trace.commits:
        lane = _lane_of(lanes, commit.resource, commit.key)
        if commit.actor == ACTOR or not began < commit.t <= end or (lane is None and commit.actor != "user"):
            continue
        if lane is not None and lanes[lane].counts and commit.type == "MODIFIED" and commit.actor != "user":
            continue
        who = {"user": "The user", STRANGER: "Another client"}.get(commit.actor, f"The cluster ({commit.actor})")
        verb = {"ADDED": "creates", "MODIFIED": "changes", "DELETED": "removes"}[commit.type]
        what = f" ({_change(commit)})" if commit.type == "MODIFIED" else ""
        text = f"{who} {verb} {past.name(commit.resource, commit.key)}{what}; revision {commit.rv}"
        sort, word = {"user": ("operation", "user"), STRANGER: ("change", "other")}.get(
            commit.actor, ("change", "cluster")
        )
        spare = 1 if commit.actor in ("user", STRANGER) else 3 if commit.type == "MODIFIED" else 2
        yield _Moment(ChartEvent(t=commit.t, sort=sort, word=word, text=text, lane=lane), commit.rv, spare)


def _fewest(moments: list[_Moment], focus: float, most: int) -> list[_Moment]:
    """Keep the events that matter most, and of equals those nearest to the focus, in their order."""
    middle = sum(one.event.t < focus for one in moments)
    best = sorted(range(len(moments)), key=lambda index: (moments[index].spare, abs(index - middle)))
    return [moments[index] for index in sorted(best[:most])]


def _news(past: Past, lanes: list[_Lane], kept: list[_Moment], end: float) -> Iterator[_Moment]:
    """Yield the moment at which each lane's view last caught up, unless the end of a fault or a restart shows it."""
    for index, lane in enumerate(lanes):
        late = [at for at, one in enumerate(kept) if _is_behind(past, lane, one.event.t, _revision_before(past, one))]
        if not late or kept[late[-1]].event.sort in ("healed", "killed", "exited"):
            continue
        since, until = [*(one.event.t for one in kept), end][late[-1] : late[-1] + 2]
        if news := [one for one in past.seen[lane.table] if since < one.t < until]:
            text = f"Its view of {plural(lane.table)} moves on, to revision {news[-1].revision}"
            yield _Moment(ChartEvent(t=news[0].t, sort="told", word="told", text=text, lane=index), 0, 0)


def _revision_at(past: Past, t: float) -> int:
    return max((one.rv for one in past.trace.commits if one.t <= t), default=0)


def _revision_before(past: Past, moment: _Moment) -> int:
    found = _revision_at(past, moment.event.t)
    return min(found, moment.revision - 1) if moment.revision else found


def _process(past: Past, t: float) -> int | None:
    """Return the process that runs just before a time. Of two replicas it is the one that wrote last."""
    trace = past.trace
    alive = {one.data["process"] for one in trace.marks if one.what == "started" and one.t < t}
    alive -= {one.data["process"] for one in trace.marks if one.what in ("killed", "exited") and one.t < t}
    writers = (
        one.process for one in reversed(trace.calls) if one.t <= t and one.process in alive and past.is_write(one)
    )
    return next(writers, max(alive, default=None))


def _told(past: Past, lane: _Lane, t: float) -> View | None:
    process = _process(past, t)
    return None if process is None else past.told(lane.table, lane.keys, process, t)


def _is_behind(past: Past, lane: _Lane, t: float, revision: int) -> bool:
    told = _told(past, lane, t)
    if told is None:
        return False
    true = past.true(lane.table, lane.keys, revision).objects
    return told.objects.keys() != true.keys() if lane.counts else told.objects != true


def _drawn(past: Past, lane: _Lane, times: list[float], revisions: list[int]) -> ChartLane:
    told = [
        NOT_RUNNING
        if _process(past, t) is None
        else NOT_READ
        if (view := _told(past, lane, t)) is None
        else _label(past, lane, view)
        for t in times
    ]
    return ChartLane(
        title=lane.title,
        true=tuple(_label(past, lane, past.true(lane.table, lane.keys, revision)) for revision in revisions),
        told=tuple(told),
        behind=tuple(_is_behind(past, lane, t, revision) for t, revision in zip(times, revisions, strict=True)),
    )


def _label(past: Past, lane: _Lane, view: View) -> str:
    """Return the number of a lane's objects, or the last change of its one object."""
    if lane.counts:
        return number(len(view.objects), lane.table, past.kind(lane.table))
    obj = view.objects.get(lane.keys[0])
    if obj is None:
        return "absent"
    commit = next((one for one in past.commits[lane.table][lane.keys[0]] if one.obj is obj), None)
    return "exists" if commit is None else _change(commit)


def _change(commit: Write) -> str:
    if commit.prev is None:
        return "created"
    found = telling(commit.prev, commit.obj)
    if not found:
        return "touched"
    path, value = found[0]
    if path == "metadata.deletionTimestamp":
        return "being deleted"
    return field(commit.resource, path.removeprefix("metadata."), value)
