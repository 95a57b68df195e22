"""Judges a custom resource as it is written, without a server."""

from __future__ import annotations

from kchaos.models.api.defaults import with_defaults
from kchaos.models.api.ids import given_name
from kchaos.models.api.tree import Obj
from kchaos.models.api.validation.field import Errors, invalid, unsupported
from kchaos.models.crd.kinds import kind_of
from kchaos.models.crd.strategy import NOT_CHECKED, CustomStrategy
from kchaos.models.openapi.typed import DecodeError, decode_typed


def judge(definition: Obj, obj: Obj, old: Obj | None) -> tuple[Errors, list[str]]:
    """Return the errors and unknown fields of a creation or an update, outside the metadata. The CRD must be valid."""
    crd = with_defaults(decode_typed(definition["apiVersion"], definition["kind"], definition)[0])
    served = {f"{crd['spec']['group']}/{one['name']}": one for one in crd["spec"]["versions"] if one.get("served")}
    if obj["apiVersion"] not in served:
        return [unsupported("apiVersion", obj["apiVersion"], list(served))], []
    strategy = CustomStrategy(kind_of(crd, served[obj["apiVersion"]]))

    def prepared(tree: Obj) -> tuple[Obj, list[str]]:
        decoded, unknown = strategy.decode({**tree, "metadata": {"name": str(given_name(tree))}})
        decoded["metadata"] |= {"resourceVersion": "1", "namespace": "default" * strategy.kind.resource.namespaced}
        return strategy.prepare_create(strategy.default(decoded), 0.0), unknown

    try:
        new, unknown = prepared(obj)
        errors = strategy.validate_update(new, prepared(old)[0], "") if old else strategy.validate_create(new)
    except DecodeError as error:
        return [invalid("spec", "object", str(error))], []
    return [one for one in errors if one.detail != NOT_CHECKED and not one.path.startswith("metadata")], unknown
