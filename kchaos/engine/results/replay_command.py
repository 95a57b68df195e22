"""The same again, on today's files: what `kchaos replay FILE` takes to read the files, machines and assumptions that a run had."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any

WITH = "--with"
FLAGS = {
    "nodes": "--nodes",
    "zones": "--zones",
    "topology": "--topology",
    "beside": "--context",
    "config": "--config",
    "python": "--properties",
    "version": "--kubernetes",
    "namespace": "--namespace",
    "values": "--values",
    "sets": "--set",
    "release_name": "--release-name",
}
"""The options that say something of an application, beside its paths; each has a value."""
DEFAULTS = {"namespace": "default", "release_name": "release"}


def given(options: Mapping[str, Any]) -> list[str]:
    """Return the names of the options that say something."""
    return [name for name in FLAGS if options.get(name) not in (None, "", (), DEFAULTS.get(name))]


def again(paths: Sequence[str], options: Mapping[str, Any] = MappingProxyType({})) -> str:
    """Return ``--with k8s --nodes 3``; empty if the files have no path: they came from standard input, or are text in a test."""
    if not paths or any(one == "-" or "\n" in one for one in (*paths, *options.get("beside", ()))):
        return ""
    words = [word for path in paths for word in (WITH, path)]
    for name in given(options):
        values = options[name] if isinstance(options[name], tuple) else (options[name],)
        words += [word for value in values for word in (FLAGS[name], str(value))]
    return shlex.join(words)


def replay_command(file: str, asked: str = "") -> str:
    """Return the command that shows a failure again; ``asked``: what :func:`again` has written of the files, or nothing."""
    return f"kchaos replay {shlex.quote(file)} {asked}".rstrip()


def read(text: str) -> dict[str, list[str]]:
    """Return the values of each flag in what :func:`again` has written."""
    words = shlex.split(text)
    found: dict[str, list[str]] = {}
    for flag, value in zip(words[::2], words[1::2], strict=True):
        found.setdefault(flag, []).append(value)
    return found
