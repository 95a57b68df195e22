"""CEL's functions on strings, lists and sets.

Sources: github.com/google/cel-go/ext/{strings,formatting,sets}.go, k8s.io/apiserver/pkg/cel/library/{regex,lists}.go.
"""

from __future__ import annotations

import re
import string
from collections.abc import Callable, Hashable, Iterable
from typing import Any

from kchaos.models.api.gotext import quote
from kchaos.models.cel import regex
from kchaos.models.cel.overloads import Overload, overloads
from kchaos.models.cel.standard import SPAN, TIME, checked_int, text_of
from kchaos.models.cel.tree import Uint
from kchaos.models.cel.values import NO_OVERLOAD, CelError, Duration, Meter, Opaque, Timestamp, Type, equal, frozen

_LOWER = str.maketrans(string.ascii_uppercase, string.ascii_lowercase)
_UPPER = str.maketrans(string.ascii_lowercase, string.ascii_uppercase)
_ESCAPES = str.maketrans({one: "\\" + letter for one, letter in zip('\a\b\f\n\r\t\v\\"', 'abfnrtv\\"', strict=True)})
_CLAUSE = r"(?s)%(?:\.([0-9]{1,3}))?(.?)"


def _within(text: str, at: int) -> int:
    if not 0 <= at <= len(text):
        raise CelError(f"index out of range: {at}")
    return at


def _offset(at: int) -> int:
    return at if at >= 0 else _within("", at)


def _last_index(text: str, part: str, at: int) -> int:
    if not part:
        return min(_offset(at), len(text))
    return text.rfind(part, 0, at + len(part)) if _offset(at) < len(text) else -1


def _substring(text: str, start: int, end: int | None = None) -> str:
    start, end = _within(text, start), _within(text, len(text) if end is None else end)
    if start > end:
        raise CelError(f"invalid substring range. start: {start}, end: {end}")
    return text[start:end]


def _split(text: str, separator: str, limit: int = -1) -> list[str]:
    if limit == 0:
        return []
    if separator:
        return text.split(separator, max(limit - 1, -1))
    return [*text[: limit - 1], text[limit - 1 :]] if 0 < limit < len(text) else list(text)


def _replace(meter: Meter, text: str, old: str, new: str, limit: int = -1) -> str:
    count = text.count(old)
    meter.charge((count if limit < 0 else min(count, limit)) * len(new) // 10)
    return text.replace(old, new, limit)


def _join(meter: Meter, parts: list[Any], separator: str = "") -> str:
    if not all(isinstance(one, str) for one in parts):
        raise CelError(NO_OVERLOAD)
    meter.charge(sum(len(one) + len(separator) + 1 for one in parts) // 10)
    return separator.join(parts)


def _matches(meter: Meter, text: str, pattern: str) -> bool:
    meter.charge(len(text) // 10 * (len(pattern) // 4))
    return regex.matches(pattern, text)


def _find_all(meter: Meter, text: str, pattern: str, limit: int = -1) -> list[str]:
    meter.charge(len(text) // 10 * (len(pattern) // 4))
    try:
        found = regex.find_all(pattern, text, meter.left + 1 if limit < 0 else min(limit, meter.left + 1))
    except ValueError as error:
        raise CelError(f"Illegal regex: {error}") from error
    meter.charge(len(found))
    return found


def _shown(meter: Meter, value: Any, inner: bool = False) -> str:
    """Return a value as ``%s`` prints it. Within a list or a map, it looks like a literal."""
    meter.charge(1 + (len(value) // 10 if isinstance(value, str | bytes) else 0))
    if isinstance(value, list):
        return "[" + ", ".join(_shown(meter, one, True) for one in value) + "]"
    if isinstance(value, dict):
        entries = sorted(f"{_shown(meter, key, True)}:{_shown(meter, one, True)}" for key, one in value.items())
        return "{" + ", ".join(entries) + "}"
    if value is None or isinstance(value, Type):
        return "null" if value is None else value.name
    if not isinstance(value, str | bytes | int | float | Timestamp | Duration):
        raise CelError(
            "error during formatting: string clause can only be used on strings, bools, bytes, ints, doubles, maps, "
            "lists, types, durations, and timestamps"
        )
    text = text_of(value)
    if not inner or isinstance(value, int):
        return text
    if isinstance(value, Opaque):
        return f'{type(value).__name__.lower()}("{text}")'
    if isinstance(value, float):
        return f"{value:.6f}"
    return "b" * isinstance(value, bytes) + quote(text)


def _clause(meter: Meter, value: Any, letter: str, precision: int) -> str:
    if letter == "s":
        return _shown(meter, value)
    if letter in "dboxX" and (type(value) in (int, Uint) or (letter == "b" and isinstance(value, bool))):
        return format(value, letter)
    if letter in "fe" and isinstance(value, float):
        return format(value, f".{precision}{letter}")
    if letter in "xX" and isinstance(value, str | bytes):
        meter.charge(len(value) // 5)
        digits = (value if isinstance(value, bytes) else value.encode("utf-8", "replace")).hex()
        return digits.upper() if letter == "X" else digits
    raise CelError(f"error during formatting: the clause %{letter} cannot be used on this value")


def _format(meter: Meter, template: str, values: list[Any]) -> str:
    used = 0

    def filled(clause: re.Match[str]) -> str:
        nonlocal used
        if clause[2] == "%":
            return "%"
        if not clause[2]:
            raise CelError("unexpected end of string")
        if used == len(values):
            raise CelError(f"index {used} out of range")
        used += 1
        return _clause(meter, values[used - 1], clause[2], int(clause[1] or 6))

    return re.sub(_CLAUSE, filled, template)


def _comparable(meter: Meter, values: list[Any]) -> list[Any]:
    meter.charge(len(values))
    kinds = {int if type(one) in (Uint, float) else type(one) for one in values}
    if len(kinds) > 1 or not kinds <= {bool, int, str, bytes, Timestamp, Duration}:
        raise CelError(NO_OVERLOAD)
    return values


def _extreme(meter: Meter, values: list[Any], choose: Callable[[list[Any]], Any]) -> Any:
    if not values:
        raise CelError(f"{choose.__name__} called on empty list")
    return choose(_comparable(meter, values))


def _sum(meter: Meter, values: list[Any]) -> Any:
    meter.charge(len(values))
    kinds = set(map(type, values)) or {int}
    if kinds == {Duration}:
        return Duration(checked_int(sum(one.ns for one in values)))
    if kinds not in ({int}, {Uint}, {float}):
        raise CelError(NO_OVERLOAD)
    return checked_int(sum(values)) if kinds == {int} else kinds.pop()(sum(values))


def _position(meter: Meter, values: list[Any], wanted: Any, order: Iterable[int]) -> int:
    meter.charge(len(values))
    return next((at for at in order if equal(values[at], wanted, meter)), -1)


def _set(meter: Meter, values: list[Any]) -> set[Hashable]:
    meter.charge(len(values))
    return {frozen(one, meter) for one in values}


def strings() -> list[Overload]:
    """Return the overloads on strings, lists and sets."""
    ordered = f"list<bool|int|uint|double|string|bytes|{TIME}|{SPAN}>"
    plain: dict[str, Callable[..., Any]] = {
        "string:contains(string)": lambda text, part: part in text,
        "string:startsWith(string)": str.startswith,
        "string:endsWith(string)": str.endswith,
        "string:charAt(int)": lambda text, at: text[_within(text, at) : at + 1],
        "string:indexOf(string)": str.find,
        "string:indexOf(string, int)": lambda text, part, at: text.find(part, _offset(at)),
        "string:lastIndexOf(string)": str.rfind,
        "string:lastIndexOf(string, int)": _last_index,
        "string:lowerAscii()": lambda text: text.translate(_LOWER),
        "string:upperAscii()": lambda text: text.translate(_UPPER),
        "string:split(string)": _split,
        "string:split(string, int)": _split,
        "string:substring(int)": _substring,
        "string:substring(int, int)": _substring,
        "string:trim()": str.strip,
        "strings.quote(string)": lambda text: f'"{text.translate(_ESCAPES)}"',
    }
    metered: dict[str, Callable[..., Any]] = {
        "string:replace(string, string)": _replace,
        "string:replace(string, string, int)": _replace,
        "list:join()": _join,
        "list:join(string)": _join,
        "string:format(list)": _format,
        "string:matches(string)": _matches,
        "string:find(string) string": lambda meter, text, pattern: "".join(_find_all(meter, text, pattern, 1)),
        "string:findAll(string) list<string>": _find_all,
        "string:findAll(string, int) list<string>": _find_all,
        f"{ordered}:isSorted() bool": lambda meter, values: sorted(_comparable(meter, values)) == values,
        f"{ordered}:min() T": lambda meter, values: _extreme(meter, values, min),
        f"{ordered}:max() T": lambda meter, values: _extreme(meter, values, max),
        f"list<int|uint|double|{SPAN}>:sum() T": _sum,
        "list<dyn>:indexOf(dyn) int": lambda meter, values, one: _position(meter, values, one, range(len(values))),
        "list<dyn>:lastIndexOf(dyn) int": lambda meter, values, one: _position(
            meter, values, one, reversed(range(len(values)))
        ),
        "sets.contains(list, list)": lambda meter, left, right: _set(meter, left) >= _set(meter, right),
        "sets.equivalent(list, list)": lambda meter, left, right: _set(meter, left) == _set(meter, right),
        "sets.intersects(list, list)": lambda meter, left, right: bool(_set(meter, left) & _set(meter, right)),
    }
    return overloads(plain) + overloads(metered, metered=True)
