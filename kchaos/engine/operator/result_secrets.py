"""Keeps the values of Secrets out of what is reported, wherever a controller has copied or logged them."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable, Iterator
from typing import Any

from kchaos.engine.operator.outcome import Outcome
from kchaos.history.operator.steps import Obj
from kchaos.models.manifests.stand_ins import MIN_QUOTED, StandIns, is_secret

HIDDEN = "[hidden]"
SHORTEST = 4
"""A value that is shorter than this would hide numbers and words that have nothing to do with it."""


class Hider:
    """Knows the values of all Secrets that a campaign was given or has seen in its reported runs."""

    def __init__(self, outcome: Outcome) -> None:
        given = [*outcome.setup.installed, *(obj for one in outcome.setup.operations for obj in one.objects)]
        traces = [*([outcome.baseline] if outcome.baseline else []), *(one.trace for one in outcome.proofs)]
        commits = [commit for trace in traces for commit in trace.commits]
        stand_ins = StandIns()
        stored = (obj for one in commits if one.resource == "secrets" for obj in (one.obj, one.prev) if obj)
        for secret in (*filter(is_secret, given), *stored):
            stand_ins.secret({part: secret[part] for part in ("data", "stringData") if part in secret})
        # A Secret often holds the name of its Service or namespace, which every report must be able to say.
        names = _names([*given, *(one.obj for one in commits)])
        forms = {form for value in stand_ins.values() for form in _forms(value)} - names
        self._long = _any_of(one for one in forms if len(one) >= MIN_QUOTED)
        self._short = _any_of(
            (one for one in forms if SHORTEST <= len(one) < MIN_QUOTED), r"(?<![^\W_])", r"(?![^\W_])"
        )

    def text(self, text: str, short: bool = True) -> str:
        """Hide the values in a text. With ``short``, also the short ones, where they are whole words."""
        text = self._long.sub(HIDDEN, text)
        return self._short.sub(HIDDEN, text) if short else text

    def tree(self, value: Any, short: bool = True) -> Any:
        """Hide the values in all strings of a JSON tree, apart from its keys."""
        if isinstance(value, str):
            return self.text(value, short)
        if isinstance(value, dict):
            return {key: self.tree(below, short) for key, below in value.items()}
        return [self.tree(below, short) for below in value] if isinstance(value, list | tuple) else value


def _names(objects: Iterable[Obj]) -> set[str]:
    return {str(obj.get("metadata", {}).get(part)) for obj in objects for part in ("name", "namespace")}


def _forms(value: bytes) -> Iterator[str]:
    """Yield a value as programs print it: as text, in base64, in JSON, as Go's bytes, and line by line."""
    text = value.decode(errors="replace").strip()
    if len(text) < SHORTEST:
        return
    yield from (text, base64.b64encode(value).decode(), json.dumps(text)[1:-1], repr(value)[2:-1])
    yield " ".join(map(str, value))
    yield from (line for line in map(str.strip, text.splitlines()) if len(line) >= MIN_QUOTED)


def _any_of(texts: Iterable[str], before: str = "", after: str = "") -> re.Pattern[str]:
    longest_first = sorted(texts, key=lambda one: (-len(one), one))
    return re.compile(f"{before}(?:{'|'.join(map(re.escape, longest_first)) or '(?!)'}){after}")
