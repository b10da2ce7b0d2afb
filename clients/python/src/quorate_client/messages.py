"""The messages and methods of the gRPC API.

The classes are made from `descriptors.binpb`, in a pool of their own: generated code would work only with some versions
of protobuf, and the default pool may already have another copy of the API.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from importlib import resources
from typing import Any, TypeAlias

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

Message: TypeAlias = Any
"""A protobuf message. Its fields have no static types."""

Metadata: TypeAlias = tuple[tuple[str, str], ...]
"""The headers that a caller adds to a request."""


@dataclass(frozen=True)
class Method:
    """A method of a gRPC service."""

    path: str
    request: Callable[..., Message]
    encode: Callable[[Message], bytes]
    decode: Callable[[bytes], Message]
    operation: str = ""
    """The field of `ChannelOperation` and `ChannelReply` for this method, if there is one."""


def _load_pool() -> descriptor_pool.DescriptorPool:
    pool = descriptor_pool.DescriptorPool()
    encoded = resources.files(__package__).joinpath("descriptors.binpb").read_bytes()
    for file in descriptor_pb2.FileDescriptorSet.FromString(encoded).file:
        pool.AddSerializedFile(file.SerializeToString())
    return pool


_pool = _load_pool()


def _message(name: str) -> Any:
    return message_factory.GetMessageClass(_pool.FindMessageTypeByName(f"quorate.v1.{name}"))


def _method(service: str, name: str) -> Method:
    descriptor = _pool.FindServiceByName(f"quorate.v1.{service}").methods_by_name[name]
    request = message_factory.GetMessageClass(descriptor.input_type)
    reply = message_factory.GetMessageClass(descriptor.output_type)
    path = f"/quorate.v1.{service}/{name}"
    fields = _pool.FindMessageTypeByName("quorate.v1.ChannelOperation").fields
    operation = next((field.name for field in fields if field.message_type == descriptor.input_type), "")
    return Method(path, request, request.SerializeToString, reply.FromString, operation)


def enum_name(message: Message, field: str) -> str:
    """Returns the name of an enum field's value in lower case, without the prefix of the enum: `created`."""
    kind = message.DESCRIPTOR.fields_by_name[field].enum_type
    value = kind.values_by_number.get(getattr(message, field))
    prefix = kind.values_by_number[0].name.removesuffix("UNSPECIFIED")
    return "unspecified" if value is None else value.name.removeprefix(prefix).lower()


CREATE = _method("ZnodeService", "Create")
GET = _method("ZnodeService", "Get")
EXISTS = _method("ZnodeService", "Exists")
SET_DATA = _method("ZnodeService", "SetData")
DELETE = _method("ZnodeService", "Delete")
LIST_CHILDREN = _method("ZnodeService", "ListChildren")
STREAM_TREE = _method("ZnodeService", "StreamTree")
GET_ACL = _method("ZnodeService", "GetAcl")
SET_ACL = _method("ZnodeService", "SetAcl")
MULTI = _method("ZnodeService", "Multi")
MULTI_READ = _method("ZnodeService", "MultiRead")
SYNC = _method("ZnodeService", "Sync")
GET_EPHEMERALS = _method("ZnodeService", "GetEphemerals")
CHECK_ACCESS = _method("ZnodeService", "CheckAccess")
COUNT_DESCENDANTS = _method("ZnodeService", "CountDescendants")
OPEN_SESSION = _method("SessionService", "Open")
KEEP_ALIVE = _method("SessionService", "KeepAlive")
TOUCH = _method("SessionService", "Touch")
CLOSE_SESSION = _method("SessionService", "Close")
LIST_SESSIONS = _method("SessionService", "ListSessions")
END_SESSION = _method("SessionService", "EndSession")
CHANNEL = _method("SessionService", "Channel")
WATCH = _method("WatchService", "Watch")
ACQUIRE = _method("LockService", "Acquire")
RELEASE = _method("LockService", "Release")
OBSERVE = _method("LockService", "Observe")

HEALTH = Method("/grpc.health.v1.Health/Check", bytes, bytes, bytes)
"""Its messages stay encoded: the request is empty, and the client does not read the response."""

ReplyHeader = _message("ReplyHeader")
RequestOptions = _message("RequestOptions")
RequestId = _message("RequestId")
ZxidBound = _message("ZxidBound")
SessionCredential = _message("SessionCredential")
MultiOperation = _message("MultiOperation")
WatchCreate = _message("WatchCreate")

ROLE_LOOKING = ReplyHeader(role="ROLE_LOOKING").role
CONSISTENCY_LOCAL = RequestOptions(consistency="CONSISTENCY_LOCAL").consistency
