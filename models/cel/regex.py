"""Users' regular expressions. They have Go's syntax, and RE2 matches them in linear time, so none can hang us."""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Any

_GO_WORDS = {
    "missing )": "missing closing )",
    "missing ]": "missing closing ]",
    "no argument for repetition operator": "missing argument to repetition operator",
    "bad repetition operator": "invalid nested repetition operator",
    "invalid repetition size": "invalid repeat count",
    "invalid perl operator": "invalid or unsupported Perl syntax",
    "invalid named capture group": "invalid named capture",
    "trailing \\": "trailing backslash at end of expression",
}
_MEMORY_BYTES = 16 << 20


@lru_cache(maxsize=1024)
def compiled(pattern: str) -> Any:
    """Return a pattern for :func:`matches`. Raises ValueError with Go's message."""
    import re2

    options = re2.Options()
    options.log_errors = False
    options.never_capture = True
    options.max_mem = _MEMORY_BYTES
    try:
        return re2.compile(_utf8(pattern), options)
    except re2.error as error:
        what, _, where = error.args[0].decode("utf-8", "replace").partition(": ")
        if what == "invalid perl operator" and where in ("(?<=", "(?<!"):
            what, where = "invalid named capture", pattern[pattern.index(where) :]
        raise ValueError(f"error parsing regexp: {_GO_WORDS.get(what, what)}: `{where}`") from error


def _utf8(text: str) -> bytes:
    return text.encode("utf-8", "replace")


def matches(pattern: str, text: str) -> bool:
    """Return whether the pattern occurs in the text. Raises ValueError for a bad pattern."""
    return compiled(pattern).search(_utf8(text)) is not None


def size(pattern: str) -> int:
    """Return the number of instructions of a pattern. Raises ValueError for a bad one."""
    return int(compiled(pattern).programsize)


def find_all(pattern: str, text: str) -> Iterator[str]:
    """Yield successive matches."""
    data, end = _utf8(text), -1
    for match in compiled(pattern).finditer(data):
        inside = b"\x80" <= data[match.end() : match.end() + 1] < b"\xc0"
        if match.end() != end and not inside:  # Go has no empty match right after another, or within a character
            yield match.group().decode("utf-8", "replace")
        end = match.end()
