"""Reads the data files that tools/openapi.py generates."""

from __future__ import annotations

import zlib
from importlib import resources
from typing import Any

import msgspec


def read(name: str) -> Any:
    """Return the content of ``NAME.json.gz``. Callers cache it."""
    packed = resources.files(__package__).joinpath(f"{name}.json.gz").read_bytes()
    return msgspec.json.decode(zlib.decompress(packed, wbits=zlib.MAX_WBITS | 16))
