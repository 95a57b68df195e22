"""Answers two questions about any moment of a run: what was true, and what the controller had been told."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import msgspec

from kchaos.engine.operator.recording import is_lock, key_of_call
from kchaos.history.operator.steps import Obj
from kchaos.history.operator.trace import ACTOR, WRITES, Call, Problem, Seen, Trace
from kchaos.history.record import Write
from kchaos.models.security.attributes import VIRTUAL

LONGEST_VALUE = 24
"""A longer value is left out, never cut: a part of a Secret's value could not be recognised and hidden."""
_NOISE = frozenset({"resourceVersion", "managedFields", "generation", "deletionGracePeriodSeconds"})


class View(NamedTuple):
    """Some objects of one table by key, and the newest revision that they reflect."""

    revision: int
    objects: dict[str, Obj]


class Past:
    """A trace, indexed by table."""

    def __init__(self, trace: Trace) -> None:
        self.trace = trace
        self.commits: dict[str, dict[str, list[Write]]] = {}
        self.by_revision = {one.rv: one for one in trace.commits}
        self.seen: dict[str, list[Seen]] = {}
        self.watched = {one.resource for one in trace.calls if one.verb == "watch"}
        self._locks = {(one.resource, one.key) for one in trace.commits if is_lock(one.resource, one.obj)}
        self._struck = {id(trace.calls[one.data["call"]]): one.t for one in trace.marks if "call" in one.data}
        for commit in trace.commits:
            self.commits.setdefault(commit.resource, {}).setdefault(commit.key, []).append(commit)
        for one in trace.seen:
            self.seen.setdefault(one.resource, []).append(one)

    def is_write(self, call: Call) -> bool:
        """Return whether a request tries to change something, other than an Event or a leader election."""
        routine = call.resource in ("events", "leases", *VIRTUAL) or (call.resource, key_of_call(call)) in self._locks
        return call.verb in WRITES and not routine

    def when(self, call: Call) -> float:
        """Return when a write took effect or was refused, which is after a fault that strikes as it arrives."""
        commit = self.by_revision.get(call.revision)
        return commit.t if commit is not None else math.nextafter(self._struck.get(id(call), call.t), math.inf)

    def kind(self, table: str) -> str:
        """Return the kind of a table's objects, or the table's plural if none was written."""
        kinds = (history[0].obj.get("kind") for history in self.commits.get(table, {}).values())
        return str(next(kinds, None) or plural(table))

    def name(self, table: str, key: str) -> str:
        """Return ``Pod default/a``."""
        return f"{self.kind(table)} {key}".strip()

    def at(self, table: str, key: str, revision: int) -> Obj | None:
        """Return an object as of a revision, or None if it did not exist."""
        history = self.commits.get(table, {}).get(key, [])
        last = next((one for one in reversed(history) if one.rv <= revision), None)
        if last is None:
            return history[0].prev if history else None
        return None if last.type == "DELETED" else last.obj

    def true(self, table: str, keys: Iterable[str], revision: int) -> View:
        """Return objects as of a revision, with the revision of their last change (0 if there was none)."""
        histories = self.commits.get(table, {})
        since = max((one.rv for key in keys for one in histories.get(key, ()) if one.rv <= revision), default=0)
        return View(since, {key: obj for key in keys if (obj := self.at(table, key, revision)) is not None})

    def told(self, table: str, keys: Iterable[str], process: int, t: float) -> View | None:
        """Return what a process had been told of objects before a time, or None if it had not read their table."""
        seen = [one for one in self.seen.get(table, ()) if one.process == process and one.t < t]
        if not seen:
            return None
        whole = max((one.revision for one in seen if one.how != "GET"), default=0)
        single = [(one.key, one.revision) for one in seen if one.how == "GET"]
        if table not in self.watched:  # it has no cache, so the answers to its writes are part of its view
            calls = (one for one in self.trace.calls if one.resource == table and one.process == process)
            single += [
                (key_of_call(one), one.revision) for one in calls if self.when(one) < t and 200 <= one.code < 300
            ]
        revisions = {key: max([whole, *(revision for of, revision in single if of == key)]) for key in keys}
        objects = {key: obj for key, revision in revisions.items() if (obj := self.at(table, key, revision))}
        return View(max(revisions.values(), default=whole), objects)

    def related(self, problem: Problem) -> dict[str, list[str]]:
        """Return the keys that matter by table: the problem's object, and what the controller and the user wrote."""
        key = problem_key(problem)
        return {
            table: keys
            for table, histories in self.commits.items()
            if (
                keys := [
                    one
                    for one, history in histories.items()
                    if (table, one) not in self._locks
                    and ((table, one) == (problem.resource, key) or any(c.actor in (ACTOR, "user") for c in history))
                ]
            )
        }

    def did(self, call: Call) -> str:
        """Describe a write: ``update Cache default/a (spec.size: 4)``."""
        name = self.name(call.resource, key_of_call(call))
        text = f"{call.verb} {f'the {call.subresource} of ' if call.subresource else ''}{name}"
        commit = self.by_revision.get(call.revision)
        if commit is None or commit.prev is None or call.verb not in ("update", "patch"):
            return text
        what = difference(call.resource, commit.prev, commit.obj, 2)
        return f"{text} ({what})" if what else text


def plural(table: str) -> str:
    """Return ``caches`` for ``caches.example.com``."""
    return table.partition(".")[0]


def number(count: int, table: str, kind: str) -> str:
    """Return ``1 pod`` or ``3 pods``."""
    return f"{count} {kind.lower() if count == 1 else plural(table)}"


def problem_key(problem: Problem) -> str:
    """Return the key of a problem's object."""
    return problem.object.partition("/")[2].strip("/")


def changes(before: Any, after: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the path and the new value of each field that differs; None for one that is gone."""
    if before == after:
        return
    if isinstance(after, dict) and after and isinstance(before, dict | None):
        for name in {**after, **(before or {})}:
            if not (path == "metadata" and name in _NOISE):
                yield from changes((before or {}).get(name), after.get(name), f"{path}.{name}" if path else name)
    elif isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        for index, (old, new) in enumerate(zip(before, after, strict=True)):
            yield from changes(old, new, f"{path}[{index}]")
    else:
        yield path, after


def field(table: str, path: str, value: Any) -> str:
    """Return ``spec.size: 4``, or only the path if the value is long or a Secret's."""
    if value is None:
        return f"no {path}"
    text = value if isinstance(value, str) and value else msgspec.json.encode(value).decode()
    return path if table == "secrets" or len(text) > LONGEST_VALUE else f"{path}: {text}"


def telling(before: Obj, after: Obj) -> list[tuple[str, Any]]:
    """Return the changes of an object, those first that say most: its deletion, then what is wanted, then status."""
    order = ("metadata.deletionTimestamp", "spec", "data", "metadata.finalizers", "")
    return sorted(
        changes(before, after),
        key=lambda one: (next(n for n, start in enumerate(order) if one[0].startswith(start)), "[" in one[0]),
    )


def difference(table: str, before: Obj, after: Obj, most: int) -> str:
    """Describe the first fields in which ``after`` differs from ``before``."""
    found = telling(before, after)
    more = f" and {len(found) - most} more" if len(found) > most else ""
    return ", ".join(field(table, path, value) for path, value in found[:most]) + more
