"""How a member is started next, and how versions of etcd compare."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

ADDRESSES = 3
"""How many peer addresses each member can move between."""
SNAPSHOT_EVERY = 200
"""The entries of a short log. With etcd's default (10,000 or more) a run would hardly see a snapshot."""


class Launch(NamedTuple):
    """The settings of a member that an operator changes between two starts."""

    version: str = ""
    """One of the cluster's upgrades, or empty for the etcd that it began with."""
    address: int = 0
    """Which of its peer addresses it has. The others lead nowhere."""
    joins: tuple[str, ...] = ()
    """The members of the running cluster that it joins if it has no data, itself included."""
    force_new: bool = False
    """Whether it drops all other members (--force-new-cluster)."""


class Setup(NamedTuple):
    """What a cluster needs for upgrades and maintenance."""

    upgrades: Mapping[str, str] = {}
    """The binary or image of each later version, oldest first."""
    short_logs: bool = False
    """Whether members take snapshots often."""


def numbers(version: str) -> tuple[int, ...]:
    """Return the major, minor and patch number of a version."""
    return tuple(int(one) for one in re.findall(r"\d+", version)[:3])


def minor(version: str) -> tuple[int, ...]:
    """Return the major and minor number, which decide what may run together."""
    return numbers(version)[:2]


def with_short_log(members: Sequence[str]) -> Sequence[str]:
    """Return the members that get a short log. The last keeps etcd's defaults, so that long logs are replayed too."""
    return members[:-1] or members
