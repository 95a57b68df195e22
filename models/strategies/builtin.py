"""The strategy of each built-in kind."""

from __future__ import annotations

from kchaos.models.api.defaults import default_object, job_selector
from kchaos.models.api.tree import Obj
from kchaos.models.api.validation import validate_create, validate_update
from kchaos.models.api.validation.field import Errors
from kchaos.models.apiserver.strategy import prepare_create, prepare_update
from kchaos.models.openapi.kind import Kind
from kchaos.models.strategies.base import Strategy


class _Builtin(Strategy):
    def default(self, obj: Obj) -> Obj:
        return default_object(obj)

    def prepare_create(self, obj: Obj, now_s: float) -> Obj:
        obj = prepare_create(self.kind.resource, obj)
        return job_selector(obj) if self.kind.table == "jobs" else obj

    def prepare_update(self, new: Obj, old: Obj, subresource: str, now_s: float) -> Obj:
        return prepare_update(self.kind.resource, new, old, subresource)

    def validate_create(self, obj: Obj) -> Errors:
        return validate_create(obj)

    def validate_update(self, new: Obj, old: Obj, subresource: str) -> Errors:
        return [] if subresource else validate_update(new, old)


def builtin_strategy(kind: Kind) -> Strategy:
    """Return the strategy of a built-in kind."""
    return _Builtin(kind)
