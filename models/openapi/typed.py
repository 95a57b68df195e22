"""Decoding."""

from __future__ import annotations

from kchaos.models.api.decode import decode_error, without_null_items
from kchaos.models.api.tree import Obj


class DecodeError(Exception):
    """Go's decoder refuses the object; the text is its message."""


def decode_typed(api_version: str, kind: str, tree: Obj) -> tuple[Obj, list[str]]:
    """Decode."""
    typed = {**tree, "apiVersion": api_version, "kind": kind}
    if message := decode_error(typed):
        raise DecodeError(message)
    return without_null_items(typed), []


def decode_metadata(tree: Obj) -> tuple[Obj, list[str]]:
    """Decode."""
    return decode_typed("v1", "ConfigMap", {"metadata": tree})[0]["metadata"], []
