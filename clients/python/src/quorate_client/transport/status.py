"""`Status`: how a gRPC stream has ended."""

from __future__ import annotations

import base64
from contextlib import suppress
from dataclasses import dataclass, field
from enum import IntEnum
from urllib.parse import unquote

from google.protobuf.message import DecodeError

from quorate_client.transport import frames, status_details
from quorate_client.transport.status_details import StatusDetails


class Code(IntEnum):
    """The status codes of gRPC."""

    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


_CODES = {b"%d" % code: code for code in Code}

_CODES_BY_HTTP_STATUS = {
    b"400": Code.INTERNAL,
    b"401": Code.UNAUTHENTICATED,
    b"403": Code.PERMISSION_DENIED,
    b"404": Code.UNIMPLEMENTED,
    b"429": Code.UNAVAILABLE,
    b"502": Code.UNAVAILABLE,
    b"503": Code.UNAVAILABLE,
    b"504": Code.UNAVAILABLE,
}
"""As in gRPC's specification."""

_CODES_BY_RESET = {
    frames.REFUSED_STREAM: Code.UNAVAILABLE,
    frames.CANCEL: Code.UNAVAILABLE,
    frames.ENHANCE_YOUR_CALM: Code.RESOURCE_EXHAUSTED,
    frames.INADEQUATE_SECURITY: Code.PERMISSION_DENIED,
}
"""As in gRPC's specification, except for `CANCEL`. The status `CANCELLED` would count as an exceeded deadline, and a
read that a proxy has cut would not be sent again."""


@dataclass(frozen=True)
class Status:
    code: Code
    message: str
    details: StatusDetails = field(default_factory=StatusDetails)
    is_unsent: bool = False
    """The server has certainly processed nothing of the stream."""
    is_disconnected: bool = False
    """The stream has ended because its connection has, or because the connection takes no more streams."""
    is_from_proxy: bool = False
    """A proxy has answered in place of a server."""
    is_violation: bool = False
    """The client has ended the stream, because the response violates the protocol."""

    @classmethod
    def of_headers(cls, headers: dict[bytes, bytes]) -> Status:
        """Returns the status in the last headers of a response."""
        if b"grpc-status" not in headers:
            http_status = headers.get(b":status", b"200")
            text = f"the response has no gRPC status, and the HTTP status {http_status.decode(errors='replace')}"
            return cls(_CODES_BY_HTTP_STATUS.get(http_status, Code.UNKNOWN), text, is_from_proxy=b"server" in headers)
        code, details = _CODES.get(headers[b"grpc-status"], Code.UNKNOWN), StatusDetails()
        with suppress(ValueError, DecodeError):  # the code is still of use
            details = status_details.parse(base64.b64decode(headers.get(b"grpc-status-details-bin", b"") + b"=="))
        text = unquote(headers.get(b"grpc-message", b"").decode(errors="replace")) or code.name
        return cls(code, text, details, is_from_proxy=b"server" in headers and details.reason is None)

    @classmethod
    def of_reset(cls, error_code: int) -> Status:
        """Returns the status of a stream that the peer has reset."""
        text = f"the stream was reset with the HTTP/2 error {error_code}"
        is_unsent = error_code == frames.REFUSED_STREAM
        return cls(_CODES_BY_RESET.get(error_code, Code.INTERNAL), text, is_unsent=is_unsent)

    @classmethod
    def of_violation(cls, text: str) -> Status:
        """Returns the status for a response that violates the protocol. Callers get the reason `PROTOCOL`."""
        return cls(Code.DATA_LOSS, text, is_violation=True)

    @classmethod
    def of_disconnection(cls, text: str, *, is_unsent: bool) -> Status:
        return cls(Code.UNAVAILABLE, text, is_unsent=is_unsent, is_disconnected=True)
