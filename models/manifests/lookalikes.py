"""Signs that look like YAML's own and are others: spaces, dashes, quotes and colons of word processors, wikis and chats.

Nobody can see them, so a message names the sign with its code point, where it stands, and what to type.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator
from typing import Any, NamedTuple

SPACES = "\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000"
NOTHING = "\u00ad\u200b\u200c\u200d\u200e\u200f\u2060\ufeff"
"""Signs without a width."""
DASHES = "\u2010\u2011\u2012\u2013\u2014\u2015\u2212\uff0d"
DOUBLE, SINGLE = "\u201c\u201d\u201e\u201f\u00ab\u00bb\uff02", "\u2018\u2019\u201a\u201b\uff07"
COLONS = "\uff1a\ufe55\ua789"
ALL = SPACES + NOTHING + DASHES + DOUBLE + SINGLE + COLONS
ANY = re.compile(f"[{ALL}]")
NEAR = 5
"""A mistake shows in the same line as its sign or soon after it."""
_KEY = r"[A-Za-z0-9_][A-Za-z0-9_./-]*"
_PLACES = (
    re.compile(rf"^[ \t-]*([{SPACES}{NOTHING}{DASHES}])"),  # the indentation, or the dash of a list
    re.compile(rf"^[ \t-]*{_KEY}([{NOTHING}{SPACES}{COLONS}])"),  # within a key, before its colon, or instead of it
    re.compile(rf"^[ \t-]*[\"']?{_KEY}[\"']?:[ \t]*([{ALL}])"),  # where a value begins
    re.compile(rf"^[ \t]*-[ \t]+([{DOUBLE}{SINGLE}])"),
    re.compile(rf"[\[{{,:][ \t]*([{ALL}])"),  # within [ ] and { }
)


class Sign(NamedTuple):
    """A sign and where it stands, in words, and what to type instead."""

    message: str
    hint: str


def name_of(sign: str) -> str:
    """Return a sign's name and code point: ``a no-break space (U+00A0)``."""
    name = "byte order mark" if sign == "\ufeff" else unicodedata.name(sign, "sign").lower()
    return f"{'an' if name[0] in 'aeiou' else 'a'} {name} (U+{ord(sign):04X})"


def instead_of(sign: str) -> str:
    """Return what to type."""
    if sign in SPACES:
        return "type a plain space"
    if sign in NOTHING:
        return "remove it: it has no width, so type the word again"
    return "type " + (
        "a plain -"
        if sign in DASHES
        else 'a plain "'
        if sign in DOUBLE
        else "a plain '"
        if sign in SINGLE
        else "a colon and a space"
    )


def in_row(row: str) -> Sign | None:
    """Return the first sign of a row that stands where YAML wants one of its own."""
    found = [match for place in _PLACES if (match := place.search(row)) is not None]
    if not found:
        return None
    match = min(found, key=lambda one: one.start(1))
    sign, before, after = match[1], row[: match.start(1)], row[match.end(1) :]
    key = re.search(rf"({_KEY}:)[ \t]*$", before)
    if key is not None:
        where = f"after `{key[1]}`"
    elif not before.strip(" \t-") and (behind := re.match(rf"[{ALL} \t-]*({_KEY}:?)", after)) is not None:
        where = f"before `{behind[1]}`"
    else:
        where = (
            "in the indentation"
            if not before.strip(" \t-")
            else f"in `{re.sub(r'^[ -]*', '', before)[-30:]}`"
            if sign in NOTHING
            else ""
        )
    return Sign(f"{name_of(sign)} {where}".rstrip(), instead_of(sign))


def culprit(rows: list[str], line: int) -> tuple[int, Sign] | None:
    """Return the sign that a mistake in a line (1-based) most likely comes from, and its line."""
    for number in range(min(line, len(rows)), max(0, line - NEAR), -1):
        if ANY.search(rows[number - 1]) and (sign := in_row(rows[number - 1])) is not None:
            return number, sign
    return None


def odd_values(tree: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield (path, sign) for what containers are given and the API server takes as it is, though nobody means it: images, commands, variables."""
    if isinstance(tree, dict):
        for key, value in tree.items():
            below = f"{path}.{key}" if path else str(key)
            if isinstance(value, dict | list):
                yield from odd_values(value, below)
            elif key in _GIVEN and isinstance(value, str) and (sign := _hidden_in(value)):
                yield below, sign
    elif isinstance(tree, list):
        for index, value in enumerate(tree):
            below = f"{path}[{index}]"
            if isinstance(value, dict | list):
                yield from odd_values(value, below)
            elif path.endswith((".args", ".command")) and isinstance(value, str) and (sign := _hidden_in(value)):
                yield below, sign


_GIVEN = ("image", "value", "mountPath", "path")


def _hidden_in(value: str) -> str:
    """Return what a value holds that nobody means: a sign without width, an odd space at an end, quotes or a dash of a word processor."""
    if not value or value.isascii() or "\n" in value:
        return ""
    for sign in value:
        if sign in "\u200b\u2060\ufeff\u00ad":
            return sign
    first, last = value[0], value[-1]
    if first in SPACES or last in SPACES:
        return first if first in SPACES else last
    if first in DOUBLE + SINGLE and last in DOUBLE + SINGLE and len(value) > 1 and " " not in value:
        return first
    return first if first in DASHES and re.match(r"[A-Za-z-]", value[1:]) and " " not in value else ""
