"""The request attributes that authorisers decide on, and the error for a denied request.

Sources: staging/src/k8s.io/apiserver/pkg/endpoints/request/requestinfo.go,
pkg/endpoints/handlers/responsewriters/errors.go.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from kchaos.models.api.errors import ApiError, qualified
from kchaos.models.api.request import Identity, Request
from kchaos.models.api.resources import BY_PLURAL

AUTHORIZATION, AUTHENTICATION = "authorization.k8s.io", "authentication.k8s.io"
VIRTUAL: Mapping[str, str] = {
    "selfsubjectaccessreviews": AUTHORIZATION,
    "subjectaccessreviews": AUTHORIZATION,
    "localsubjectaccessreviews": AUTHORIZATION,
    "selfsubjectrulesreviews": AUTHORIZATION,
    "selfsubjectreviews": AUTHENTICATION,
    "tokenreviews": AUTHENTICATION,
}
"""The review kinds, which are never stored, and their API groups."""
_NAME = re.compile(r"metadata\.name==?([^,=]+)")


@dataclass(frozen=True, slots=True)
class Attributes:
    """The input of an authorisation decision.

    ``path`` is set only for non-resource requests. ``fields`` is the raw field selector.
    """

    identity: Identity
    verb: str
    group: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""
    path: str = ""
    fields: str = ""

    @property
    def combined(self) -> str:
        """Return the resource with its subresource, such as ``pods/log`` or ``pods``."""
        return f"{self.resource}/{self.subresource}" if self.subresource else self.resource


def group_of(plural: str, custom: Mapping[str, str]) -> str:
    """Return the API group of a kind, or an empty string if the kind is unknown."""
    known = BY_PLURAL.get(plural)
    if known is not None:
        return known.group
    return VIRTUAL.get(plural) or custom.get(plural, "")


def attributes_of(identity: Identity, request: Request, custom: Mapping[str, str], verb: str = "") -> Attributes:
    """Return the authorisation attributes of a request.

    A Namespace is in its own namespace; a list or watch that a field selector narrows to one name has that name.
    """
    verb = verb or request.verb
    name, namespace = request.name, request.namespace
    fields = str(request.options.get("field_selector") or "")
    if request.resource == "namespaces" and name:
        namespace = name
    if not name and fields and verb in ("list", "watch", "deletecollection"):
        found = _NAME.search(fields)
        name = found.group(1) if found is not None else ""
    return Attributes(
        identity,
        verb,
        group_of(request.resource, custom),
        request.resource,
        request.subresource,
        namespace,
        name,
        "",
        fields,
    )


def refusal(attrs: Attributes, reason: str = "") -> ApiError:
    """Return a 403 error with the real server's message."""
    more = f": {reason}" if reason else ""
    if attrs.path:
        return ApiError(
            "Forbidden", f'forbidden: User "{attrs.identity.user}" cannot {attrs.verb} path "{attrs.path}"{more}', {}
        )
    scope = f'in the namespace "{attrs.namespace}"' if attrs.namespace else "at the cluster scope"
    text = (
        f'User "{attrs.identity.user}" cannot {attrs.verb} resource "{attrs.combined}" in API group "{attrs.group}" '
        f"{scope}{more}"
    )
    what = qualified(attrs.group, attrs.resource) + (f' "{attrs.name}"' if attrs.name else "")
    details = {"kind": attrs.resource}
    if attrs.name:
        details["name"] = attrs.name
    if attrs.group:
        details["group"] = attrs.group
    return ApiError("Forbidden", f"{what} is forbidden: {text}", details)
