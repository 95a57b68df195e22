"""Encrypted files as they lie in repositories: what can be taken as it is, and what nobody can read without the key.

SOPS encrypts values in their places and adds ``sops:`` (https://getsops.io/docs/); Flux, plug-ins of Argo CD and helm-secrets decrypt them before
they are applied. Others encrypt the whole file.
"""

from __future__ import annotations

import base64
import re
from typing import Any

from kchaos.models.api.tree import Obj

SOPS = "sops"
_VALUE = re.compile(r"ENC\[AES256_GCM,.*?(?:type:(\w+))?\]$", re.DOTALL)
_WHOLE = (
    (b"\0GITCRYPT\0", "git-crypt", "git-crypt unlock"),
    (b"$ANSIBLE_VAULT;", "ansible-vault", "ansible-vault view FILE"),
    (b"age-encryption.org/", "age", "age --decrypt"),
    (b"-----BEGIN AGE ENCRYPTED FILE-----", "age", "age --decrypt"),
    (b"-----BEGIN PGP MESSAGE-----", "PGP", "gpg --decrypt"),
)


def tool_of(data: bytes) -> tuple[str, str]:
    """Return what encrypted a whole file, and the command that decrypts it; empty if nothing did."""
    head = data[:64].lstrip()
    return next(((tool, command) for mark, tool, command in _WHOLE if head.startswith(mark)), ("", ""))


def is_sealed(value: Any) -> bool:
    """Tell whether SOPS encrypted a value."""
    return isinstance(value, str) and value.startswith("ENC[") and _VALUE.match(value) is not None


def is_closed(obj: Obj) -> bool:
    """Tell whether nobody can tell what an object is: its kind or its name is encrypted, or it is no object but encrypted data."""
    meta = obj.get("metadata")
    name = meta.get("name") if isinstance(meta, dict) else meta
    if any(is_sealed(one) for one in (obj.get("apiVersion"), obj.get("kind"), name)):
        return True
    return isinstance(obj.get(SOPS), dict) and set(obj) == {SOPS, "data"}  # encrypted as bytes


def taken(obj: Obj) -> Obj:
    """Return an object as it is after decryption, as far as that can be told: without ``sops``, and with values of the type that they had."""
    plain: Obj = _plain({key: value for key, value in obj.items() if key != SOPS})
    if plain.get("kind") == "Secret" and isinstance(plain.get("data"), dict):
        plain["data"] = {
            key: base64.b64encode(one.encode()).decode() if is_sealed(one) else one
            for key, one in plain["data"].items()
        }
    return plain


def _plain(tree: Any) -> Any:
    """Return a tree without encrypted values that are no text: nobody knows them, and their defaults come nearest."""
    if isinstance(tree, dict):
        return {key: _plain(one) for key, one in tree.items() if not _no_text(one)}
    return [_plain(one) for one in tree if not _no_text(one)] if isinstance(tree, list) else tree


def _no_text(value: Any) -> bool:
    return is_sealed(value) and (_VALUE.match(value) or [""])[1] in ("int", "float", "bool")
