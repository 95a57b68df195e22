"""JSON Web Tokens (RFC 7519) signed with HMAC-SHA256.

The real server signs with RSA or ECDSA, so that others can verify its tokens. Here only the API server does.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable

from kchaos.models.api.tree import Obj


def _unpadded(data: bytes) -> bytes:
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def unpadded_bytes(text: str) -> bytes | None:
    """Decode base64url without padding. Return None if it is malformed."""
    try:
        return base64.b64decode(text + "=" * (-len(text) % 4), b"-_", validate=True)
    except ValueError:
        return None


_HEADER = _unpadded(b'{"alg":"HS256","typ":"JWT"}')


class Signer:
    """Signs and verifies tokens with a secret key.

    Their holders live in real time. ``real_time`` gives it for the wall clock of a cluster that may run faster.
    """

    def __init__(self, key: bytes, real_time: Callable[[float], float] = float) -> None:
        import hmac  # simulations sign nothing, and should not load OpenSSL

        self.real_time = real_time
        self._key = key
        self._digest = hmac.digest
        self._equal = hmac.compare_digest

    def _signature(self, signed: bytes) -> bytes:
        return _unpadded(self._digest(self._key, signed, "sha256"))

    def sign(self, claims: Obj) -> str:
        """Return a token with these claims."""
        signed = _HEADER + b"." + _unpadded(json.dumps(claims, separators=(",", ":")).encode())
        return (signed + b"." + self._signature(signed)).decode()

    def claims(self, token: str) -> Obj | None:
        """Return the claims of a token that this key signed, else None.

        Nothing is parsed before the signature is checked, so a token cannot choose its algorithm.
        """
        signed, _, signature = token.rpartition(".")
        if not token.isascii() or not self._equal(signature.encode(), self._signature(signed.encode())):
            return None
        found: Obj = json.loads(unpadded_bytes(signed.partition(".")[2]) or b"{}")
        return found
