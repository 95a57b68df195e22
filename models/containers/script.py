"""The part of sh's language that simulated containers know: lists of simple commands, with quotes and variables.

Source: https://pubs.opengroup.org/onlinepubs/9799919799/utilities/V3_chap02.html.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple

MAX_TEXT = 256 * 1024
"""The most that the words of one command may expand to, so that variables cannot double without end."""
_TOKEN = re.compile(
    r"""(?P<skip>[ \t\r]+|\\\n|\#[^\n]*)
    |(?P<joint>&&|\|\||[;\n])
    |(?P<redirect>[12]?>[ ]*(?:&[12]|/dev/(?:null|stdout|stderr))(?![^\s;&|]))
    |(?P<word>(?:[^\s;&|<>()`'"\\]|\\.|'[^']*'|"(?:[^"\\`]|\\.)*")+)""",
    re.VERBOSE | re.DOTALL,
)
_PART = re.compile(r"""'([^']*)'|"((?:[^"\\]|\\.)*)"|\\(.)|([^'"\\]+)""", re.DOTALL)
_VARIABLE = re.compile(r"""\\([$"\\`])|\$(\?|\d|[A-Za-z_]\w*)|\$\{(\w+)(?::-([^}$]*))?\}|(\$[({@*#$!])""", re.ASCII)
_KEYWORDS = frozenset({"if", "for", "while", "until", "case", "function", "{", "!"})
_TARGETS = {"&1": 1, "&2": 2, "/dev/stdout": 1, "/dev/stderr": 2, "/dev/null": 0}


class Unsupported(Exception):
    """A script uses more of the language. The argument shows what."""


class Command(NamedTuple):
    """A simple command, whose words still have their quotes."""

    joint: str
    """``&&`` or ``||`` if it depends on the exit code before it."""
    words: list[str]
    targets: dict[int, int]
    """Where the streams 1 and 2 go: to 1, to 2, or with 0 nowhere."""


def parse(text: str) -> list[Command]:
    """Return the commands of a script. Raises Unsupported."""
    commands, at = [Command("", [], {1: 1, 2: 2})], 0
    while at < len(text):
        found = _TOKEN.match(text, at)
        if found is None:
            raise Unsupported(text[at])
        at, last, token = found.end(), commands[-1], found[0]
        if found.lastgroup == "word":
            if not last.words and token in _KEYWORDS:
                raise Unsupported(token)
            last.words.append(token)
        elif found.lastgroup == "redirect":
            source, _, target = token.partition(">")
            last.targets[int(source or 1)] = last.targets.get(_TARGETS[target.strip()], 0)
        elif found.lastgroup == "joint" and last.words:
            commands.append(Command(token if len(token) == 2 else "", [], {1: 1, 2: 2}))
    return [one for one in commands if one.words]


def _substituted(text: str, variables: Mapping[str, str]) -> str:
    size = 0

    def value(found: re.Match[str]) -> str:
        nonlocal size
        if found[5]:
            raise Unsupported(found[5])
        result = found[1] or variables.get(found[2] or found[3]) or found[4] or ""
        size += len(result)
        if size > MAX_TEXT:
            raise Unsupported("so much text")
        return result

    return _VARIABLE.sub(value, text)


def expand(words: list[str], variables: Mapping[str, str], split: bool = True) -> list[str]:
    """Return words with variables replaced and quotes removed. Unquoted values are split at spaces, if wanted."""
    fields: list[str] = []
    size = 0
    for word in words:
        is_open = False
        for part in _PART.finditer(word):
            single, double, escaped, plain = part.groups()
            literal = single if single is not None else escaped
            text = literal if literal is not None else _substituted(plain or double, variables)
            size += len(text)
            if size > MAX_TEXT:
                raise Unsupported("so much text")
            splits = split and plain is not None
            for index, piece in enumerate(re.split(r"\s+", text) if splits else [text]):
                is_open = is_open and not index
                if is_open:
                    fields[-1] += piece
                elif piece or not splits:
                    fields.append(piece)
                    is_open = True
    return fields
