"""A container's own command, as far as it is made of the commands that simulated containers have."""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple

from kchaos.models.api.tree import Obj
from kchaos.models.containers.endless import never_ends
from kchaos.models.containers.shell import Output, Pause, Read, Shell, Unknown
from kchaos.models.containers.surroundings import Surroundings, with_references

MAX_STEPS, MAX_OUTPUT_BYTES = 10_000, 1024 * 1024


class CommandBehaviour(NamedTuple):
    """What a command does when nobody writes to its stdin."""

    output: list[tuple[float, bytes]]
    """What it prints, with the seconds since its start."""
    seconds: float
    code: int | None
    """Its exit code after ``seconds``, or None if it runs on."""
    known: bool
    """False if it comes to something that only its image could do."""
    reads: bool = False
    """Whether it waits for stdin."""


def command_of(container: Obj, around: Surroundings) -> list[str]:
    """Return a container's command line. Without ``command``, the image is taken to have no entry point."""
    words = [*(container.get("command") or ()), *(container.get("args") or ())]
    if not words and container.get("stdin"):
        return ["sh"]
    return [with_references(word, around.variables) if "$" in word else word for word in words]


def course(container: Obj, around: Surroundings, real_s: Callable[[float], float]) -> CommandBehaviour:
    """Work out a command's course. ``real_s`` gives the real time for seconds since its start."""
    argv = command_of(container, around)
    output: list[tuple[float, bytes]] = []
    seconds, size = 0.0, 0
    if not argv:
        return CommandBehaviour(output, seconds, None, False)
    process = Shell(around, lambda: real_s(seconds)).run(argv)
    try:
        step = next(process)
        for _ in range(MAX_STEPS):
            if isinstance(step, Unknown) or size > MAX_OUTPUT_BYTES:
                break
            if isinstance(step, Read) and container.get("stdin"):
                return CommandBehaviour(output, seconds, None, True, reads=True)
            if isinstance(step, Output):
                output.append((seconds, step.data))
                size += len(step.data)
            elif isinstance(step, Pause):
                seconds += step.seconds
                if seconds > 1e9:
                    return CommandBehaviour(output, seconds, None, True)
            step = process.send(b"")
    except StopIteration as end:
        return CommandBehaviour(output, seconds, end.value, True)
    return CommandBehaviour(output, seconds, None, False)


@lru_cache(maxsize=1024)
def _outcome(words: tuple[str, ...], env: tuple[tuple[str, str], ...], stdin: bool) -> tuple[float, int] | None:
    container = {"command": words, "stdin": stdin, "env": [{"name": name, "value": value} for name, value in env]}
    found = course(container, Surroundings(lambda _: {}, {}, container, lambda _: "", ""), lambda _: 0.0)
    if found.code is not None:
        return found.seconds, found.code
    return (math.inf, 0) if found.known or never_ends(words) else None


def outcome(container: Obj) -> tuple[float, int] | None:
    """Return the seconds after which a container ends by itself and its exit code, if its spec alone tells.

    The seconds are infinite for a command that never ends.
    """
    words = (*(container.get("command") or ()), *(container.get("args") or ()))
    if not words and not container.get("stdin"):
        return None
    variables = container.get("env") or ()
    elsewhere = container.get("envFrom") or any("valueFrom" in one for one in variables)
    if elsewhere and any("printenv" in word for word in words):
        return None
    env = tuple((one["name"], one.get("value") or "") for one in variables if "valueFrom" not in one)
    return _outcome(words, env, bool(container.get("stdin")))
