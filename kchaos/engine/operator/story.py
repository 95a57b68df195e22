"""Tells how a finding came about, in a few numbered sentences. It needs only the traces."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from kchaos.engine.operator.outcome import Proof
from kchaos.engine.operator.recording import key_of_call
from kchaos.engine.operator.story_views import Past, View, difference, number, plural, problem_key
from kchaos.engine.support.words import counted, listed
from kchaos.history.operator.steps import Obj
from kchaos.history.operator.trace import Call, Problem, Trace
from kchaos.history.record import Mark

MOST = 10
"""Sentences of a story."""


class _Sentence(NamedTuple):
    """``spare`` is higher for a sentence that a long story can better do without."""

    t: float
    text: str
    spare: int = 0


def story(proof: Proof, control: Trace | None) -> tuple[str, ...]:
    """Return the story. ``control`` is a run of the same operations without faults, if there is one."""
    past, problem = Past(proof.trace), proof.problem
    write = the_write(past, problem)
    timed = [*_operations(past, problem), *_marks(past, problem, write), *_writes(past, problem, write)]
    timed.sort(key=lambda one: one.t)
    ending = [_damage(proof), *_instead(past, problem, control)]
    while len(timed) + len(ending) > MOST:
        timed.remove(max(timed, key=lambda one: one.spare))
    texts = [*(one.text for one in timed), *ending]
    return tuple(f"{index}. {text.rstrip('.')}." for index, text in enumerate(texts, 1))


def first_operation(trace: Trace, problem: Problem) -> int:
    """Return the operation with which the story begins."""
    return min([problem.operation, *(one.operation for one in trace.faults)])


def the_write(past: Past, problem: Problem) -> Call | None:
    """Return the request that did the damage: the oracle's, else the last write of the object since the fault."""
    if problem.call is not None:
        return past.trace.calls[problem.call]
    since = next((one.t for one in past.trace.marks if one.what == "fault"), 0.0)
    own = (
        one
        for one in reversed(_changes(past, problem))
        if one.t > since and (one.resource, key_of_call(one)) == (problem.resource, problem_key(problem))
    )
    return next(own, None)


def _changes(past: Past, problem: Problem) -> list[Call]:
    """Return the controller's writes that changed something, in the operations of the story."""
    first = first_operation(past.trace, problem)
    return [
        one
        for one in past.trace.calls
        if past.is_write(one) and one.revision and first <= one.operation <= problem.operation
    ]


def _operations(past: Past, problem: Problem) -> Iterator[_Sentence]:
    trace = past.trace
    first = first_operation(trace, problem)
    if earlier := [one.title for one in trace.operations[1:first]]:
        yield _Sentence(-1.0, f"So far, without a fault: {listed(earlier, 3, '; ')}", 3)
    for index in range(first, min(problem.operation + 1, len(trace.operations))):
        one = trace.operations[index]
        text = f"The user's operation: {one.title}" if index else "The controller starts"
        began = trace.stages[index].began_s if index < len(trace.stages) else ended_s(trace, index - 1)
        yield _Sentence(
            began, text + (f" ({one.place})" if one.place else ""), 0 if index in (first, problem.operation) else 2
        )


def ended_s(trace: Trace, operation: int) -> float:
    """Return when an operation, or the last that has a stage, had come to rest."""
    return max((one.ended_s for one in trace.stages[: operation + 1]), default=0.0)


def marks_of(trace: Trace, problem: Problem) -> list[Mark]:
    """Return the marks of the story's operations, without the first start."""
    return [
        one
        for one in trace.marks
        if first_operation(trace, problem) <= one.data["operation"] <= problem.operation
        and (one.what, one.data.get("process")) != ("started", 1)
    ]


def mark_words(mark: Mark) -> str:
    """Describe a mark."""
    if mark.what in ("fault", "healed"):
        return f"{'Fault' if mark.what == 'fault' else 'End of'} {mark.data['kind']}: {mark.data['text']}"
    if mark.what == "exited":
        return f"The controller exits with code {mark.data['code']}"
    return "The controller is killed" if mark.what == "killed" else "The controller is started again"


def _marks(past: Past, problem: Problem, write: Call | None) -> Iterator[_Sentence]:
    for mark in marks_of(past.trace, problem):
        if mark.what == "fault":
            yield _Sentence(mark.t, mark_words(mark))
        elif mark.what in ("started", "exited", "healed"):
            yield _Sentence(mark.t, mark_words(mark), 4 if write is not None and mark.t > write.t else 1)


def _writes(past: Past, problem: Problem, write: Call | None) -> Iterator[_Sentence]:
    """Yield what the controller wrote before the fault, and then the write that did the damage, or the lack of one."""
    faults = [one for one in marks_of(past.trace, problem) if one.what == "fault"]
    until = min([*(one.t for one in faults), *([write.t] if write is not None else [])], default=float("inf"))
    changes = _changes(past, problem)
    if before := [one for one in changes if past.when(one) < until]:
        yield _Sentence(before[0].t, f"The controller writes: {_several(past, before, last=True)}", 2)
    if write is not None:
        if between := [one for one in changes if until <= past.when(one) < past.when(write)]:
            yield _Sentence(past.when(between[-1]), f"It writes: {_several(past, between, last=True)}", 2)
        yield from _decisive(past, problem, write)
    elif faults:
        after = [one for one in changes if past.when(one) >= until]
        what = f"After the fault it writes: {_several(past, after)}" if after else "After the fault it changes nothing"
        end = max(ended_s(past.trace, problem.operation), problem.t)
        yield _Sentence(end, what + _refusals(past, problem, until))
        yield from _knowledge(past, problem)


def _several(past: Past, calls: list[Call], last: bool = False) -> str:
    texts = [past.did(one) for one in calls]
    if last and len(texts) > 3:
        return f"{counted(len(texts) - 2, 'earlier change')}, then {'; '.join(texts[-2:])}"
    return listed(texts, 2, "; ")


def _refusals(past: Past, problem: Problem, since: float) -> str:
    """Describe the last of the writes that were refused for no fault. A controller that is stuck repeats that one."""
    refused = [
        one
        for one in past.trace.calls
        if past.is_write(one)
        and one.code >= 400
        and not one.fault
        and one.t > since
        and one.operation <= problem.operation
    ]
    if not refused:
        return ""
    last = refused[-1]
    times = sum((one.verb, one.resource, one.code) == (last.verb, last.resource, last.code) for one in refused)
    often = f" {times} times" if times > 1 else ""
    return f"; its request to {past.did(last)} is refused{often} with {last.code}: {last.message}"


def _decisive(past: Past, problem: Problem, write: Call) -> Iterator[_Sentence]:
    t = past.when(write)
    if write.code >= 400 and not write.revision:
        yield _Sentence(t, f"Its request to {past.did(write)} is refused with {write.code}: {write.message}")
        return
    at = f", at revision {write.revision}" if write.revision else ""
    yield _Sentence(t, f"The write that matters: {past.did(write)}{at}")
    related = past.related(problem)
    hit = [one.resource or (one.at.resource if one.at else "") for one in past.trace.faults]
    views = [
        (table, told, past.true(table, related[table], write.before))
        for table in dict.fromkeys([*hit, write.resource, *related])
        if table in related and (told := past.told(table, related[table], write.process, write.t)) is not None
    ]
    for table, told, true in views:
        if (both := _contrast(past, table, told, true, key_of_call(write), table in hit)) is not None:
            since = past.true(table, both.keys, write.before).revision
            yield _Sentence(t, f"By then its view of {plural(table)} was at revision {told.revision}: {both.told}")
            yield _Sentence(t, f"What was true: {both.true}, since revision {since}")
            return
    own = next((true for table, _, true in views if table == write.resource), None)
    if own is not None and write.verb == "create" and own.objects:
        there = (
            f"{number(len(own.objects), write.resource, past.kind(write.resource))} ({listed(list(own.objects), 2)})"
        )
        yield _Sentence(t, f"Its view of {plural(write.resource)} was not behind: it had been told of {there}")
    elif write.resource in related and write.resource not in past.seen:
        yield _Sentence(t, f"It had never read {plural(write.resource)}", 1)
    elif views:
        yield _Sentence(t, f"Its view of {listed([plural(one[0]) for one in views], 3)} was not behind", 1)


class _Contrast(NamedTuple):
    told: str
    true: str
    keys: list[str]


def _contrast(past: Past, table: str, told: View, true: View, written: str, hit: bool) -> _Contrast | None:
    """Say how a view differs from the truth. A status that lags is normal, unless a fault has hit that table."""
    kind = past.kind(table)
    odd = [key for key in {**true.objects, **told.objects} if (key in told.objects) != (key in true.objects)]
    if odd and len(told.objects) != len(true.objects) and max(len(told.objects), len(true.objects)) > 1:
        return _Contrast(number(len(told.objects), table, kind), number(len(true.objects), table, kind), odd)
    for key in sorted({**true.objects, **told.objects}, key=lambda one: (one not in odd, one != written)):
        old, new, name = told.objects.get(key), true.objects.get(key), past.name(table, key)
        if old is None or new is None:
            texts = (f"no {name}", f"{name} existed") if old is None else (f"{name} existed", f"{name} was gone")
            return _Contrast(*texts, [key])
        if old["metadata"].get("uid") != new["metadata"].get("uid"):
            return _Contrast(f"the earlier {name}, which had been deleted", f"a new {name} had its place", [key])
        if not hit and _wanted(old) == _wanted(new):
            continue
        if newer := difference(table, old, new, 2):
            return _Contrast(f"{name} with {difference(table, new, old, 2)}", f"{name} had {newer}", [key])
    return None


def _wanted(obj: Obj) -> tuple[object, ...]:
    meta = obj["metadata"]
    return obj.get("spec"), obj.get("data"), meta.get("deletionTimestamp"), meta.get("finalizers")


def _knowledge(past: Past, problem: Problem) -> Iterator[_Sentence]:
    """Say whether a controller that did nothing about an object knew its state."""
    table, key = problem.resource, problem_key(problem)
    history = past.commits.get(table, {}).get(key)
    if not history or problem.operation >= len(past.trace.stages):
        return
    stage = past.trace.stages[problem.operation]
    process = max((one.process for one in past.trace.calls if one.t <= stage.ended_s), default=1)
    told, true = past.told(table, [key], process, stage.ended_s), past.true(table, [key], stage.revision)
    end = max(stage.ended_s, problem.t)
    both = None if told is None else _contrast(past, table, told, true, key, True)
    if told is not None and both is None:
        yield _Sentence(
            end, f"It had been told of the last change of {past.name(table, key)}, at revision {true.revision}", 1
        )
    elif told is None or both is None:
        yield _Sentence(end, f"It had neither watched nor read {plural(table)}{' since its restart' * (process > 1)}")
    else:
        unwatched = "" if table in past.watched else ", which it does not watch,"
        yield _Sentence(end, f"Its view of {plural(table)}{unwatched} stayed at revision {told.revision}: {both.told}")
        yield _Sentence(end, f"What was true: {both.true}, since revision {true.revision}")


def _damage(proof: Proof) -> str:
    kind, _, key = proof.problem.object.partition("/")
    name = f"{kind} {key.strip('/')}".strip()
    lasting = f"; that had not changed after {proof.waited_s:.0f} s" if proof.waited_s >= 1 else ""
    return f"The damage: {f'{name}: ' if name else ''}{proof.problem.summary.rstrip('.')}{lasting}"


def _instead(past: Past, problem: Problem, control: Trace | None) -> Iterator[str]:
    """Yield what the run without faults has in place of the damage."""
    trace, index, table = past.trace, problem.operation, problem.resource
    if not trace.faults or control is None or control.operations[: index + 1] != trace.operations[: index + 1]:
        return
    if index >= min(len(control.stages), len(trace.stages)):
        return
    wanted, got = (one.stages[index].state.get(table, {}) for one in (control, trace))
    key, kind = problem_key(problem), past.kind(table)
    name = problem.object.partition("/")[0] + f" {key}"
    if problem.call is None and (omitted := _omitted(past, Past(control), problem)):
        yield f"The run without faults goes on to {omitted}, which never comes here"
    elif len(wanted) != len(got) and max(len(wanted), len(got)) > 1:
        yield f"The run without faults has {number(len(wanted), table, kind)} there, not {len(got)}"
    elif len(wanted) != len(got):
        yield f"The run without faults has {'' if wanted else 'no '}{name} there"
    elif problem.call is not None:
        call = trace.calls[problem.call]
        sort = (index, call.verb, call.resource, call.subresource)
        there, here = (
            sum(
                (one.operation, one.verb, one.resource, one.subresource) == sort and one.revision > 0
                for one in run.calls
            )
            for run in (control, trace)
        )
        if there < here:
            same = f"{there or 'no'} {call.verb}{'s' * (there > 1)} of {plural(call.resource)}"
            yield f"The run without faults has {same} in that operation, not {here}"


def _omitted(past: Past, control: Past, problem: Problem) -> str:
    """Describe the first write to the problem's table that the run without faults makes, and this one does not."""

    def changes(run: Past) -> list[Call]:
        own = (one for one in run.trace.calls if (one.operation, one.resource) == (problem.operation, problem.resource))
        return [one for one in own if one.revision]

    made = Counter((one.verb, one.subresource) for one in changes(past))
    for one in changes(control):
        made[one.verb, one.subresource] -= 1
        if made[one.verb, one.subresource] < 0:
            return control.did(one)
    return ""
