"""Authentication by client certificate or by static, bootstrap or service account token, and anonymous access.

Sources: staging/src/k8s.io/apiserver/pkg/authentication/{request/x509,group,user},
plugin/pkg/auth/authenticator/token/bootstrap, pkg/serviceaccount/{claims,legacy}.go. Inside a simulation a credential
simply names its issuer. Tokens from outside are text, and signed.
"""

from __future__ import annotations

import binascii
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING

from kchaos.models.api.errors import ApiError
from kchaos.models.api.request import Identity
from kchaos.models.api.times import parse
from kchaos.models.api.tree import Obj
from kchaos.models.api.validation.names import dns_label, dns_subdomain
from kchaos.models.security.rbac import SERVICE_ACCOUNT, Tables
from kchaos.models.security.rules import quoted

if TYPE_CHECKING:
    from kchaos.models.security.jwt import Signer

AUTHENTICATED, UNAUTHENTICATED = "system:authenticated", "system:unauthenticated"
ANONYMOUS = Identity("system:anonymous", (UNAUTHENTICATED,), "anonymous")
ISSUER = "https://kubernetes.default.svc"
LEGACY_ISSUER = "kubernetes/serviceaccount"
LEGACY_CLAIM = "kubernetes.io/serviceaccount/"
LEEWAY_S = 60.0
"""How long a token still counts after its expiry, or after the deletion timestamp of what it is bound to."""
CLUSTER_CA = "kubernetes"
BOOTSTRAP_GROUP = "system:bootstrappers"
_EXTRA_PREFIX = "authentication.kubernetes.io/"
_CLIENT_USAGES = frozenset({"client auth", "any"})
Extra = tuple[tuple[str, tuple[str, ...]], ...]


@dataclass(frozen=True, slots=True)
class Certificate:
    """A client certificate: subject, issuer, validity (seconds on the wall clock) and extended key usages."""

    common_name: str
    organizations: tuple[str, ...] = ()
    issuer: str = CLUSTER_CA
    not_before: float = 0.0
    not_after: float = float("inf")
    usages: tuple[str, ...] = ("client auth",)


@dataclass(frozen=True, slots=True)
class Bearer:
    """A bearer token as text: static (--token-auth-file), bootstrap (``abcdef.0123456789abcdef``) or signed."""

    token: str


@dataclass(frozen=True, slots=True)
class ServiceAccountToken:
    """The claims of a service account's token. It may be bound to a ``pod``, ``secret`` or ``node``: (name, uid)."""

    namespace: str
    name: str
    uid: str
    jti: str = ""
    issuer: str = ISSUER
    audiences: tuple[str, ...] = (ISSUER,)
    not_before: float = 0.0
    expires: float = float("inf")
    pod: tuple[str, str] | None = None
    secret: tuple[str, str] | None = None
    node: tuple[str, str] | None = None


Credential = Certificate | Bearer | ServiceAccountToken | None

UNAUTHORIZED = "Unauthorized"


class Unauthorized(ApiError):
    """A 401. Only a TokenReview says ``why``."""

    def __init__(self, why: str = "") -> None:
        super().__init__(UNAUTHORIZED, UNAUTHORIZED)
        self.why = why


@lru_cache(maxsize=1024)
def with_groups(identity: Identity) -> Identity:
    """Return the identity with system:authenticated added (authentication/group/authenticated_group_adder.go)."""
    if AUTHENTICATED in identity.groups or UNAUTHENTICATED in identity.groups:
        return identity
    return Identity(identity.user, (*identity.groups, AUTHENTICATED), identity.actor, identity.uid, identity.extra)


def service_account_groups(user: str) -> tuple[str, ...]:
    """Return the groups of a service account by its user name, none for another user."""
    if not user.startswith(SERVICE_ACCOUNT):
        return ()
    space, _, name = user.removeprefix(SERVICE_ACCOUNT).partition(":")
    valid = not dns_label(space) and not dns_subdomain(name)
    return ("system:serviceaccounts", f"system:serviceaccounts:{space}") if valid else ()


@lru_cache(maxsize=1024)
def _of_subject(user: str, groups: tuple[str, ...]) -> Identity:
    return with_groups(Identity(user, groups, user))


def of_certificate(certificate: Certificate, now_s: float, authorities: Sequence[str] = (CLUSTER_CA,)) -> Identity:
    """Return a certificate's identity: CN is the user and O the groups.

    Raises 401 if its validity period, usage or authority is wrong.
    """
    valid = certificate.issuer in authorities and certificate.not_before <= now_s <= certificate.not_after
    if not valid or _CLIENT_USAGES.isdisjoint(certificate.usages) or not certificate.common_name:
        raise Unauthorized
    return _of_subject(certificate.common_name, certificate.organizations)


def _common_audiences(held: Sequence[str], wanted: Sequence[str]) -> tuple[str, ...]:
    good = tuple(one for one in wanted if one in held)
    if not good:
        raise Unauthorized(f"token audiences {quoted(held)} is invalid for the target audiences {quoted(wanted)}")
    return good


def _deleted(obj: Obj, now_s: float) -> bool:
    gone = obj["metadata"].get("deletionTimestamp")
    return bool(gone) and now_s > parse(gone) + LEEWAY_S


def _check_owners(token: ServiceAccountToken, now_s: float, tables: Tables) -> None:
    """Raise 401 unless the account and the bound object are still the ones that the token was issued for."""
    account = tables("serviceaccounts").get(f"{token.namespace}/{token.name}")
    if account is None:
        raise Unauthorized(f'serviceaccounts "{token.name}" not found')
    if (uid := account["metadata"].get("uid")) != token.uid:
        raise Unauthorized(f"service account UID ({uid}) does not match claim ({token.uid})")
    if _deleted(account, now_s):
        raise Unauthorized(f"service account {token.namespace}/{token.name} has been deleted")
    # The node of a pod's token is for information only.
    for what, ref in (("secret", token.secret), ("pod", token.pod), ("node", None if token.pod else token.node)):
        if ref is None:
            continue
        found = tables(f"{what}s").get(ref[0] if what == "node" else f"{token.namespace}/{ref[0]}")
        if found is not None and (uid := found["metadata"].get("uid")) != ref[1]:
            raise Unauthorized(f"{what} UID ({uid}) does not match service account {what} ref claim ({ref[1]})")
        if found is None or _deleted(found, now_s):
            raise Unauthorized("service account token has been invalidated")


def of_service_account(
    token: ServiceAccountToken, now_s: float, tables: Tables, audiences: Sequence[str] = (ISSUER,)
) -> tuple[Identity, tuple[str, ...]]:
    """Return a service account token's identity, and the ``audiences`` for which it is valid.

    Raises 401 unless the issuer, audience and time are valid, and the account and bound object still have the same uid.
    """
    if token.issuer != ISSUER:
        raise Unauthorized
    good = _common_audiences(token.audiences, audiences)
    if not token.not_before <= now_s < token.expires:
        raise Unauthorized(f"service account token {'is not valid yet' if now_s < token.expires else 'has expired'}")
    _check_owners(token, now_s, tables)
    user = f"{SERVICE_ACCOUNT}{token.namespace}:{token.name}"
    extra: list[tuple[str, tuple[str, ...]]] = (
        [(_EXTRA_PREFIX + "credential-id", (f"JTI={token.jti}",))] if token.jti else []
    )
    if token.pod is not None:
        extra += [(_EXTRA_PREFIX + "pod-name", (token.pod[0],)), (_EXTRA_PREFIX + "pod-uid", (token.pod[1],))]
    if token.node is not None:
        parts = zip(("node-name", "node-uid"), token.node, strict=True)
        extra += [(_EXTRA_PREFIX + key, (value,)) for key, value in parts if value]
    return with_groups(Identity(user, service_account_groups(user), user, token.uid, tuple(extra))), good


def secret_text(secret: Obj, key: str) -> str:
    """Return one value of a Secret as text, or an empty string. A simulation leaves values in ``stringData``."""
    plain = (secret.get("stringData") or {}).get(key)
    if plain is not None:
        return str(plain)
    try:
        return binascii.a2b_base64((secret.get("data") or {}).get(key) or "").decode(errors="replace")
    except ValueError:
        return ""


def _of_claims(claims: Obj, ahead_s: float) -> ServiceAccountToken:
    """Return a signed token's claims, with times on the cluster's clock, which is ``ahead_s`` ahead of real time."""
    own = claims["kubernetes.io"]
    refs = {key: (own[key]["name"], own[key]["uid"]) for key in ("pod", "secret", "node") if key in own}
    return ServiceAccountToken(
        own["namespace"],
        own["serviceaccount"]["name"],
        own["serviceaccount"]["uid"],
        claims["jti"],
        claims["iss"],
        tuple(claims["aud"]),
        claims["nbf"] + ahead_s - LEEWAY_S,
        claims["exp"] + ahead_s + LEEWAY_S,
        **refs,
    )


def _of_legacy_claims(token: str, claims: Obj, tables: Tables) -> ServiceAccountToken:
    """Return what a token from a Secret stands for. It never expires, but counts only while the Secret holds it."""
    space, name, uid, secret_name = (
        claims[LEGACY_CLAIM + key]
        for key in ("namespace", "service-account.name", "service-account.uid", "secret.name")
    )
    secret = tables("secrets").get(f"{space}/{secret_name}")
    if secret is None or secret["metadata"].get("deletionTimestamp"):
        raise Unauthorized("Token has been invalidated")
    if secret_text(secret, "token") != token:
        raise Unauthorized("Token does not match server's copy")
    return ServiceAccountToken(space, name, uid)


def _expired(expiration: str, now_s: float) -> bool:
    try:
        return bool(expiration) and parse(expiration) <= now_s
    except ValueError:
        return True


def of_bootstrap(token: str, now_s: float, tables: Tables) -> Identity:
    """Return a bootstrap token's identity, using the Secret ``kube-system/bootstrap-token-ID``. Raises 401."""
    ident, _, secret = token.partition(".")
    found = tables("secrets").get(f"kube-system/bootstrap-token-{ident}")
    if (
        found is None
        or found.get("type") != "bootstrap.kubernetes.io/token"
        or found["metadata"].get("deletionTimestamp")
    ):
        raise Unauthorized
    fits = bool(secret) and secret_text(found, "token-secret") == secret and secret_text(found, "token-id") == ident
    usable = secret_text(found, "usage-bootstrap-authentication") == "true"
    if not fits or not usable or _expired(secret_text(found, "expiration"), now_s):
        raise Unauthorized
    groups = [
        one for one in secret_text(found, "auth-extra-groups").split(",") if one.startswith(BOOTSTRAP_GROUP + ":")
    ]
    user = f"system:bootstrap:{ident}"
    return with_groups(Identity(user, (BOOTSTRAP_GROUP, *sorted(set(groups))), user))


@dataclass(slots=True)
class Keys:
    """What all API servers of a control plane check bearer tokens with."""

    static: dict[str, Identity]
    signer: Signer | None = None


class Authenticator:
    """Passes each credential to the authentication method for its type."""

    def __init__(
        self, tables: Tables, static: Mapping[str, Identity] | None = None, authorities: Sequence[str] = (CLUSTER_CA,)
    ) -> None:
        self.tables = tables
        self.keys = Keys(dict(static or {}))
        self.authorities = tuple(authorities)

    @property
    def static(self) -> dict[str, Identity]:
        """The identities of static tokens."""
        return self.keys.static

    @static.setter
    def static(self, tokens: dict[str, Identity]) -> None:
        self.keys.static = tokens

    @property
    def signer(self) -> Signer | None:
        """The key of service account tokens. Without one, none is issued or accepted as text."""
        return self.keys.signer

    @signer.setter
    def signer(self, signer: Signer | None) -> None:
        self.keys.signer = signer

    def authenticate(self, credential: Credential, now_s: float) -> Identity:
        """Return the identity for ``credential``. None is anonymous, but an invalid credential raises 401."""
        if credential is None:
            return ANONYMOUS
        if isinstance(credential, Certificate):
            return of_certificate(credential, now_s, self.authorities)
        if isinstance(credential, ServiceAccountToken):
            return of_service_account(credential, now_s, self.tables)[0]
        return self.of_bearer(credential.token, now_s)[0]

    def of_bearer(
        self, token: str, now_s: float, audiences: Sequence[str] = (ISSUER,)
    ) -> tuple[Identity, tuple[str, ...]]:
        """Return a token's identity, and the ``audiences`` for which it is valid. Raises Unauthorized."""
        known, signer = self.keys.static.get(token), self.keys.signer
        real_s = signer.real_time(now_s) if signer is not None else now_s
        if known is None and signer is not None and (claims := signer.claims(token)) is not None:
            legacy = claims["iss"] == LEGACY_ISSUER
            parsed = _of_legacy_claims(token, claims, self.tables) if legacy else _of_claims(claims, now_s - real_s)
            return of_service_account(parsed, now_s, self.tables, audiences)
        if ISSUER not in audiences:
            raise Unauthorized
        return with_groups(known) if known is not None else of_bootstrap(token, real_s, self.tables), (ISSUER,)
