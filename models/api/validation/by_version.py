"""Makes of the errors that the checks find those of one version: which of them it has, and how it words them.

Source: the differences between the releases' pkg/apis/*/validation, and the recorded answers of 1.37.
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any, NamedTuple

from kchaos.models.api.validation.field import REQUIRED, Errors, FieldError
from kchaos.models.api.versions import Features


class _Wording(NamedTuple):
    """Since a minor version, an error whose path and detail match has these attributes."""

    since: int
    path: str
    detail: str
    changes: dict[str, Any]


_IMMUTABLE = {"type": "Invalid value", "detail": "field is immutable"}
_WORDINGS = (
    _Wording(36, r"rules\[\d+\]\.verbs", "verbs must contain at least one value", {"detail": ""}),
    _Wording(36, "addressType", "field is immutable", {"value": None}),
    _Wording(37, "roleRef", "cannot change roleRef", _IMMUTABLE),
    _Wording(37, r"metadata\.ownerReferences\[\d+\]\.\w+", "must not be empty", {"type": REQUIRED}),
)


def holds(when: str, features: Features) -> bool:
    """Return whether a version meets a condition: a gate, or a version or later; after ``!``, the opposite."""
    name = when.removeprefix("!")
    met = features.minor >= int(name[2:]) if name.startswith("1.") else name in features
    return met == (name == when)


def in_version(errors: Errors, features: Features) -> Errors:
    """Return the errors that a version has, in its words."""
    kept = [_worded(error, features.minor) for error in errors if all(holds(one, features) for one in error.when)]
    return list({error.message(): error for error in kept}.values()) if features.minor >= 37 else kept


def _worded(error: FieldError, minor: int) -> FieldError:
    detail, path = error.detail, error.path
    if minor >= 35:
        detail = detail.replace("a qualified name must consist", "a valid label key must consist")
    if minor >= 35 and re.search(r"[lL]abels|[sS]elector|annotations|finalizers|\.key$", path):
        detail = re.sub(r"(must be no more than \d+) characters", r"\1 bytes", detail)
    if minor < 37:
        path = re.sub(r"(?<=metadata\.ownerReferences)\[\d+\]", "", path)
    error = replace(error, path=path, detail=detail, when=())
    for wording in _WORDINGS:
        if minor >= wording.since and wording.detail == detail and re.fullmatch(wording.path, path):
            return replace(error, **wording.changes)
    return error
