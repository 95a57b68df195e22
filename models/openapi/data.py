"""Reads the data files that tools/openapi.py generates."""

from __future__ import annotations

import zlib
from importlib.resources.abc import Traversable
from typing import Any

import msgspec


def read(file: Traversable) -> Any:
    """Return the content of a ``.json.gz`` file. Callers cache it."""
    return msgspec.json.decode(zlib.decompress(file.read_bytes(), wbits=zlib.MAX_WBITS | 16))
