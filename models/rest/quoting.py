"""The result of a patch, as the real server decodes it, and quotes it when that fails."""

from __future__ import annotations

import json
from typing import Any

from kchaos.models.api.gotypes import members, struct_of
from kchaos.models.api.tree import Obj

_ESCAPES = str.maketrans({character: f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"})


def as_written(patched: Any, current: Obj, merged: bool) -> Any:
    """Return the result of a JSON patch, or of a merge patch, in the order in which Go's library writes it.

    The library takes apart only the objects on the way to a change, and sorts their keys. The rest stays as the
    server had written it, in the order of Go's fields, or as the client had.
    """
    struct = struct_of(current["apiVersion"], current["kind"])
    return _rewritten(patched, _in_go_order(current, f"{struct}{{}}" if struct else ""), merged, True)


def json_text(tree: Any) -> str:
    """Return a tree as Go's JSON, with its keys in their order."""
    return json.dumps(tree, ensure_ascii=False, separators=(",", ":")).translate(_ESCAPES)


def _in_go_order(value: Any, go_type: str) -> Any:
    go_type = go_type.lstrip("*")
    if "=" in go_type and not go_type.startswith(("[]", "map[")):
        go_type = go_type.partition("=")[2]
    if isinstance(value, list):
        return [_in_go_order(item, go_type.removeprefix("[]")) for item in value]
    if not isinstance(value, dict):
        return value
    fields = members(go_type.removesuffix("{}"))
    ordered = {name: _in_go_order(value[name], field.type) for name, field in fields.items() if name in value}
    item_type = go_type.partition("]")[2]
    return ordered | {name: _in_go_order(value[name], item_type) for name in sorted(value) if name not in ordered}


def _rewritten(new: Any, old: Any, merged: bool, opened: bool = False) -> Any:
    if new == old and not opened:
        return old
    if isinstance(new, dict) and (merged or isinstance(old, dict)):
        before = old if isinstance(old, dict) else {}
        return {key: _rewritten(new[key], before.get(key), merged) for key in sorted(new)}
    if isinstance(new, list) and isinstance(old, list) and not merged:
        if len(new) == len(old):
            return [_rewritten(item, was, merged) for item, was in zip(new, old, strict=True)]
        return [old[old.index(item)] if item in old[:100] else item for item in new]
    return new
