"""Lists, removes and adds members through etcd's JSON gateway.

See https://etcd.io/docs/v3.6/op-guide/runtime-configuration/. A change that timed out may still happen, so only the
members' lists tell whether it did.
"""

from __future__ import annotations

import json
import urllib.error
from collections.abc import Sequence
from http.client import HTTPException
from typing import Any, NamedTuple

from kchaos.errors import HarnessError
from kchaos.real.probe import post


class NotNow(HarnessError):
    """A member refused a request or did not answer. It may succeed later."""


class Listed(NamedTuple):
    """One entry of the member list. The name is empty until the member has started."""

    id: int
    name: str
    peer_urls: tuple[str, ...]


def listed(endpoint: str) -> list[Listed]:
    """Return the members that the member at ``endpoint`` knows. Raises NotNow."""
    members = _ask(endpoint, "list")["members"]
    return [Listed(int(one["ID"]), one.get("name", ""), tuple(one["peerURLs"])) for one in members]


def remove(endpoint: str, member_id: int) -> None:
    """Remove a member from the cluster. Raises NotNow."""
    _ask(endpoint, "remove", ID=str(member_id))


def add(endpoint: str, peer_urls: Sequence[str]) -> None:
    """Add a voting member. Raises NotNow, for one until ``endpoint`` has been connected to all its peers for 5 s."""
    _ask(endpoint, "add", peerURLs=peer_urls)


def _ask(endpoint: str, verb: str, **body: Any) -> Any:
    try:
        try:
            return post(endpoint, f"cluster/member/{verb}", body)
        except urllib.error.HTTPError as error:
            with error:
                raise NotNow(f"{endpoint} refused `member {verb}`: {json.load(error).get('message')}") from error
    except (OSError, HTTPException, ValueError) as error:
        raise NotNow(f"{endpoint} did not answer `member {verb}`: {error}") from error
