"""Converts between the model's messages and protobuf. Fields correspond by name, whatever their case."""

from __future__ import annotations

from collections.abc import Callable
from enum import IntEnum
from functools import cache
from typing import Any, get_args, get_type_hints

from kchaos.etcd.client import etcd_pb2 as pb
from kchaos.models.etcd import api

_OPS: dict[type, str] = {
    api.RangeRequest: "request_range",
    api.PutRequest: "request_put",
    api.DeleteRangeRequest: "request_delete_range",
    api.TxnRequest: "request_txn",
    api.WatchCreateRequest: "create_request",
    api.WatchCancelRequest: "cancel_request",
    api.WatchProgressRequest: "progress_request",
}
_OPERANDS = "version", "create_revision", "mod_revision", "value", "lease"


def method(request: api.Message) -> tuple[str, Any]:
    """Return the path of a request's call, and the protobuf class of its response."""
    name = type(request).__name__.removesuffix("Request")
    if name in ("Range", "Put", "DeleteRange", "Txn", "Compaction"):
        path = "KV/" + name.removesuffix("ion")
    elif name.startswith("Auth"):
        path = "Auth/" + (name[4:] if name.startswith(("AuthUser", "AuthRole")) else name)
    else:
        service = "Lease" if name.startswith("Lease") else "Cluster" if name.startswith("Member") else "Maintenance"
        path = f"{service}/{name}"
    return "/etcdserverpb." + path, getattr(pb, name + "Response")


def encode(request: api.Message) -> bytes:
    """Return a request as it is sent."""
    kind = type(request)
    if isinstance(request, api.WatchRequest):
        return pb.WatchRequest(**{_OPS[kind]: _fields(request)}).SerializeToString()
    encoded: bytes = getattr(pb, kind.__name__)(**_fields(request)).SerializeToString()
    return encoded


def decode(message: Any) -> Any:
    """Return a response, or a part of one, as the model has it."""
    if type(message) is pb.ResponseOp:
        message = message.ListFields()[0][1]
    theirs: type = type(message)
    kind, readers = _readers(theirs)
    values = {}
    for field, value in message.ListFields():
        name, read = readers[field.name]
        values[name] = read(value) if read else value
    return kind(**values)


def _fields(message: api.Message) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, theirs in _names(type(message)).items():
        value = getattr(message, name)
        if name in ("success", "failure"):
            found[theirs] = [{_OPS[type(op)]: _fields(op)} for op in value]
        elif value and type(value) is tuple:
            found[theirs] = [_fields(one) if isinstance(one, api.Message) else one for one in value]
        elif value:
            found[theirs] = _fields(value) if isinstance(value, api.Message) else value
    if isinstance(message, api.Compare):
        found[_OPERANDS[message.target]] = message.operand
    return found


@cache
def _names(kind: type[api.Message]) -> dict[str, str]:
    """Return protobuf's name for each field."""
    descriptor = (pb.ResponseHeader if kind is api.Header else getattr(pb, kind.__name__)).DESCRIPTOR
    theirs = {field.name.replace("_", "").lower(): field.name for field in descriptor.fields}
    return {name: theirs[name.replace("_", "")] for name in kind.__struct_fields__ if name != "operand"}


@cache
def _readers(message: type) -> tuple[type[api.Message], dict[str, tuple[str, Callable[[Any], Any] | None]]]:
    kind = api.Header if message is pb.ResponseHeader else getattr(api, message.__name__)
    hints = get_type_hints(kind)
    return kind, {theirs: (name, _reader(hints[name])) for name, theirs in _names(kind).items()}


def _reader(hint: Any) -> Callable[[Any], Any] | None:
    if hint in (int, bool, str, bytes):
        return None
    if get_args(hint)[1:] == (...,):
        return tuple if _reader(get_args(hint)[0]) is None else lambda parts: tuple(map(decode, parts))
    return hint if isinstance(hint, type) and issubclass(hint, IntEnum) else decode
