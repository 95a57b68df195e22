"""Reads a time as people write it on a command line."""

from __future__ import annotations

import re

from kchaos.errors import InvalidScenario

_UNITS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600}
_PART = r"([0-9]{1,6}(?:\.[0-9]+)?)(ms|s|m|h)"


def seconds_of(text: str, option: str) -> float:
    """Return the seconds of ``90``, ``30s`` or ``1h30m``. Raises InvalidScenario."""
    if not re.fullmatch(f"(?:{_PART})+", spelled := text + "s" * text[-1:].isdecimal()):
        raise InvalidScenario(f"{option} {text}: not a time", hint="write for example 30s, 2m or 1h30m")
    return sum(float(number) * _UNITS[unit] for number, unit in re.findall(_PART, spelled))
