"""Faults that etcd has fixed. They only add a pointer to a finding; no schedule or check depends on them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from kchaos.real.launch import minor, numbers


class Known(NamedTuple):
    """The words that a finding's summary has, the releases with the fix, and the number of etcd's pull request."""

    sign: str
    fixed_in: tuple[str, ...]
    pull: int


KNOWN = {
    "promoted-unasked": Known("after a change of address", ("3.5.31", "3.6.12"), 21737),
    "extra-member": Known("after --force-new-cluster", ("3.5.25", "3.6.6"), 20896),
    "demoted": Known("", ("3.5.24",), 20797),
    "database-gone": Known("", ("3.5.23", "3.6.5"), 20653),
}
"""By the root of a finding."""


def with_pointer(summary: str, root: str, versions: Mapping[str, str]) -> str:
    """Add to a summary where its fault is fixed, if the run had a version without that fix."""
    known = KNOWN.get(root)
    if known is None or known.sign not in summary:
        return summary
    used = (versions.get("etcd", ""), *versions.get("upgrade", "").split(".."))
    if not any(minor(one) == minor(fix) and numbers(one) < numbers(fix) for one in used for fix in known.fixed_in):
        return summary
    return (
        f"{summary} (etcd fixed such a fault in {' and '.join(known.fixed_in)}: "
        f"https://github.com/etcd-io/etcd/pull/{known.pull})"
    )
