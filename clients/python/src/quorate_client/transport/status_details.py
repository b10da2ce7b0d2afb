"""The details of a gRPC status: `google.rpc.ErrorInfo` and `google.rpc.RetryInfo`.

Only the fields that servers send are defined here, in a pool of their own, so that no other package is needed.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from google.protobuf import any_pb2, descriptor_pool, duration_pb2, message_factory, text_format
from google.protobuf.descriptor_pb2 import FileDescriptorProto

DOMAIN = "quorate"
"""Domain of the reasons of Quorate's servers."""

RETRY_AFTER_MAX = (2**32 - 1) / 1000
"""The range of `retry_after_ms` in the API, in seconds. A longer delay is malformed, and would stop a watch forever."""

_FILE = """
name: "google/rpc/details.proto"  package: "google.rpc"  syntax: "proto3"
dependency: "google/protobuf/any.proto"  dependency: "google/protobuf/duration.proto"
message_type {
  name: "Status"
  field { name: "details" number: 3 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".google.protobuf.Any" }
}
message_type {
  name: "ErrorInfo"
  field { name: "reason" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
  field { name: "domain" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
  field { name: "metadata" number: 3 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".google.rpc.ErrorInfo.Entry" }
  nested_type {
    name: "Entry"
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
    field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_STRING }
  }
}
message_type {
  name: "RetryInfo"
  field { name: "retry_delay" number: 1 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Duration"}
}
"""

_pool = descriptor_pool.DescriptorPool()
for _module in (any_pb2, duration_pb2):
    _pool.AddSerializedFile(_module.DESCRIPTOR.serialized_pb)
_pool.AddSerializedFile(text_format.Parse(_FILE, FileDescriptorProto()).SerializeToString())


def _message(name: str) -> Any:
    return message_factory.GetMessageClass(_pool.FindMessageTypeByName(f"google.rpc.{name}"))


_Status, _ErrorInfo, _RetryInfo = _message("Status"), _message("ErrorInfo"), _message("RetryInfo")


@dataclass(frozen=True)
class StatusDetails:
    """What a server says about a failed call. `reason` is `None` if the status is not from a Quorate server."""

    reason: str | None = None
    metadata: dict[str, str] = field(default_factory=dict)
    retry_after: float | None = None


def parse(encoded: bytes) -> StatusDetails:
    """Parses the trailing metadata `grpc-status-details-bin`."""
    reason, metadata, retry_after = None, {}, None
    for detail in _Status.FromString(encoded).details:
        if detail.type_url.endswith("/google.rpc.ErrorInfo"):
            info = _ErrorInfo.FromString(detail.value)
            if info.domain == DOMAIN:
                reason, metadata = info.reason, {entry.key: entry.value for entry in info.metadata}
        elif detail.type_url.endswith("/google.rpc.RetryInfo"):
            delay = _RetryInfo.FromString(detail.value).retry_delay
            seconds = delay.seconds + delay.nanos / 1e9
            retry_after = seconds if 0 <= seconds <= RETRY_AFTER_MAX else None
    return StatusDetails(reason, metadata, retry_after)
