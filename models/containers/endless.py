"""Recognises the usual ways to keep a container running, also in scripts that the simulated shell cannot run."""

from __future__ import annotations

import posixpath
import re
import shlex
from collections.abc import Sequence
from itertools import dropwhile

from kchaos.models.containers.shell import SHELLS

_WRAPPERS = ("exec", "env", "tini", "dumb-init", "--")
_FOLLOWS = re.compile(r"-[a-zA-Z0-9]*[fF]|--follow")
_COMMENT = re.compile(r"(?<!\S)#.*")
_JOINT = re.compile(r"(&&|\|\||[;\n]|(?<!>)&)")
_ALWAYS = re.compile(r"while (true|/bin/true|:|\[\[? (1|true) \]\]?|sleep \S+)|until false")
_OPENS, _CLOSES = ("if", "for", "while", "until", "case", "{"), ("fi", "done", "esac", "}")


def never_ends(argv: Sequence[str], nested: bool = False) -> bool:
    """Return whether a command line plainly runs for ever, provided that what comes first in it succeeds."""
    first, *args = list(dropwhile(lambda word: posixpath.basename(word) in _WRAPPERS, argv)) or [""]
    program = posixpath.basename(first)
    if program in SHELLS and not nested:
        script = next((one for one in args if one[:1] != "-" and one != "pipefail"), "")
        return _script_never_ends(script)
    if program == "sleep":
        return any(one.lower() in ("inf", "infinity") for one in args)
    if program == "tail":
        return any(map(_FOLLOWS.match, args)) and not any("|" in one or one.startswith("--pid") for one in args)
    return program == "pause"


def _words(command: str) -> list[str]:
    try:
        return shlex.split(command)
    except ValueError:  # a joint stood in quotes
        return command.split()


def _script_never_ends(script: str) -> bool:
    """Look for an endless command or loop that depends on no condition, and that nothing before it can avoid."""
    parts = ["", *_JOINT.split(_COMMENT.sub("", script)), ""]
    depth, in_endless_loop, in_background = 0, False, False
    for before, command, after in zip(parts[:-1:2], parts[1::2], parts[2::2], strict=True):
        words = list(dropwhile(("do", "then", "else").__contains__, _words(command)))
        if not words:
            continue
        if words[0] == "exit":
            return False
        endless = False
        if words[0] in _OPENS or words[-1] == "{":
            if not depth:
                in_endless_loop = before != "||" and after != "&&" and bool(_ALWAYS.fullmatch(" ".join(words)))
            depth += 1
        elif words[0] in _CLOSES:
            depth -= 1
            endless = in_endless_loop and not depth
        elif words[0] == "break":
            in_endless_loop = False
        elif not depth and before != "||":
            endless = never_ends(words, nested=True) or (in_background and words[0] == "wait")
        if endless and after != "&":
            return True
        in_background = in_background or endless
    return False
