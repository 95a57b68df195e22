"""What a plugin knows about a request. Source: staging/src/k8s.io/apiserver/pkg/admission/{attributes,errors}.go."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from kchaos.models.api.errors import ApiError, forbidden
from kchaos.models.api.request import Request
from kchaos.models.api.tree import Obj
from kchaos.models.apiserver.admission import shown_name
from kchaos.models.apiserver.store import StoreView
from kchaos.models.openapi.kind import Kind
from kchaos.models.security.request_stages import Security
from kchaos.runtime import Runtime


@dataclass(slots=True)
class Attempt:
    """A write that waits for admission. For a subresource, ``kind`` is the parent's."""

    store: StoreView
    request: Request
    kind: Kind
    old: Obj | None
    operation: str
    security: Security
    rt: Runtime

    def refusal(self, obj: Obj, why: str) -> ApiError:
        """Return 403."""
        resource = self.kind.resource
        return forbidden(resource.group, resource.plural, self.request.name or shown_name(obj), why)


Mutator = Callable[[Attempt, Obj], Obj]
"""Returns the object, changed or not. Its types are right, but it is not validated yet. Raises ApiError."""
Validator = Callable[[Attempt, Obj], object]
"""Raises ApiError to refuse a valid object."""
