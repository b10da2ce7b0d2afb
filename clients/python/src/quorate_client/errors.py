"""`QuorateError`: why a call failed, and whether a write may have taken effect."""

from __future__ import annotations

import re
from typing import Any, Literal, TypeAlias, get_args

from quorate_client.messages import Message, ReplyHeader, enum_name
from quorate_client.observed_state import ObservedState
from quorate_client.transport.status import Code, Status

ServerReason: TypeAlias = Literal[
    "INVALID_PATH",
    "BAD_ARGUMENTS",
    "INVALID_ACL",
    "NO_NODE",
    "NO_PARENT",
    "NODE_EXISTS",
    "BAD_VERSION",
    "NOT_EMPTY",
    "NO_CHILDREN_FOR_EPHEMERALS",
    "NO_AUTH",
    "AUTH_FAILED",
    "SESSION_EXPIRED",
    "SESSION_MOVED",
    "SESSION_REQUIRED",
    "TOO_LARGE",
    "QUOTA_EXCEEDED",
    "THROTTLED",
    "DISK_FULL",
    "UNAVAILABLE",
    "DEADLINE_EXCEEDED",
    "COMPACTED",
    "LAGGED",
    "NO_WATCHER",
    "TOO_MANY",
    "REQUEST_ID_REUSED",
    "REQUEST_ID_FORGOTTEN",
    "ZXID_UNKNOWN",
    "NOT_APPLIED",
    "UNIMPLEMENTED",
    "DIGEST_MISMATCH",
    "INTERNAL",
    "RECONFIG_IN_PROGRESS",
    "SERVERS_NOT_READY",
    "NO_SERVER",
    "RESTORE_IN_PROGRESS",
]
"""The reasons of the servers: see `docs/reference/errors.md` in the repository."""

ClientReason: TypeAlias = Literal["UNREACHABLE", "CONNECTION_LOST", "TIMEOUT", "CLOSED", "PROTOCOL"]
"""The reasons of this client:

- `UNREACHABLE`: no server can be reached.
- `CONNECTION_LOST`: the connection broke during the call.
- `TIMEOUT`: no reply in time.
- `CLOSED`: the client or the session is closed.
- `PROTOCOL`: the reply violates the protocol.
"""

Reason: TypeAlias = ServerReason | ClientReason

SERVER_REASONS: frozenset[str] = frozenset(get_args(ServerReason))

RETRYABLE: frozenset[Reason] = frozenset(
    {"THROTTLED", "UNAVAILABLE", "DEADLINE_EXCEEDED", "LAGGED", "UNREACHABLE", "CONNECTION_LOST", "TIMEOUT"}
)
"""The same call may succeed later without any other change."""


class QuorateError(Exception):
    """A failed call. `QuorateError("NO_NODE", ..)` creates a `NoNode`, and so on.

    - `reason`: for programs, for example `"NO_NODE"`.
    - `name`: the server's name for the failure if it is more specific than the reason, for example `TOKEN_EXPIRED`.
    - `message`: what failed, and what to do.
    - `path`: the znode that the error is about, if any.
    - `zxid`: the state in which the server found the failure. For `COMPACTED` of a watch: the oldest possible `after`.
    - `retry_after`: seconds to wait before another attempt, if the server sent them. `None` if the write may have taken
      effect.
    - `maybe_applied`: whether the write may have taken effect although the call failed, or may still do so. It can be
      true with any reason, also with `NODE_EXISTS`: an earlier attempt may be delayed on another server.
    """

    def __new__(cls, reason: Reason, *args: Any, **fields: Any) -> QuorateError:
        kind = _CLASSES.get(reason, cls) if cls is QuorateError else cls
        return super(QuorateError, kind).__new__(kind, reason, *args)

    def __init__(
        self,
        reason: Reason,
        message: str,
        *,
        path: str | None = None,
        zxid: int | None = None,
        retry_after: float | None = None,
        maybe_applied: bool = False,
        name: str | None = None,
    ) -> None:
        super().__init__(reason, message)
        self.reason: Reason = reason
        self.message = message
        self.path = path
        self.zxid = zxid
        self.retry_after = retry_after
        self.maybe_applied = maybe_applied
        self.name = name
        self.stated_maybe_applied: bool | None = None
        """What the server states about `maybe_applied`, or `False` if the call was not sent; otherwise `None`."""
        self.is_from_proxy = False
        """Whether a proxy has answered in place of a server."""

    def __str__(self) -> str:
        subject = f"{self.name or self.reason} {self.path}" if self.path else self.name or self.reason
        return f"{subject}: {self.message}"

    @property
    def is_retryable(self) -> bool:
        """Whether the same call may succeed a short time later, because the servers were busy or not reachable."""
        return self.reason in RETRYABLE


class NoNode(QuorateError):
    """The znode does not exist."""


class NodeExists(QuorateError):
    """The znode exists already."""


class BadVersion(QuorateError):
    """The znode has changed: its version or `mzxid` is not the expected one."""


class NotEmpty(QuorateError):
    """The znode has children."""


class NoAuth(QuorateError):
    """The ACL or the scopes of the caller do not allow the request."""


class SessionExpired(QuorateError):
    """The session has ended, or may have ended because no server replied for its timeout."""


class Timeout(QuorateError, TimeoutError):
    """There was no reply in time, or the lock was not free in time."""


_CLASSES: dict[str, type[QuorateError]] = {
    "NO_NODE": NoNode,
    "NODE_EXISTS": NodeExists,
    "BAD_VERSION": BadVersion,
    "NOT_EMPTY": NotEmpty,
    "NO_AUTH": NoAuth,
    "SESSION_EXPIRED": SessionExpired,
    "TIMEOUT": Timeout,
    "DEADLINE_EXCEEDED": Timeout,
}

_REASONS_BY_STATUS: dict[Code, tuple[Reason, Reason]] = {
    Code.OK: ("CONNECTION_LOST", "CONNECTION_LOST"),  # the stream has ended without a reply
    Code.INVALID_ARGUMENT: ("BAD_ARGUMENTS", "BAD_ARGUMENTS"),
    Code.NOT_FOUND: ("PROTOCOL", "NO_NODE"),
    Code.ALREADY_EXISTS: ("PROTOCOL", "NODE_EXISTS"),
    Code.PERMISSION_DENIED: ("NO_AUTH", "NO_AUTH"),
    Code.UNAUTHENTICATED: ("AUTH_FAILED", "AUTH_FAILED"),
    Code.RESOURCE_EXHAUSTED: ("THROTTLED", "QUOTA_EXCEEDED"),
    Code.FAILED_PRECONDITION: ("PROTOCOL", "SERVERS_NOT_READY"),
    Code.ABORTED: ("CONNECTION_LOST", "BAD_VERSION"),
    Code.OUT_OF_RANGE: ("TOO_LARGE", "ZXID_UNKNOWN"),
    Code.UNIMPLEMENTED: ("UNIMPLEMENTED", "UNIMPLEMENTED"),
    Code.DEADLINE_EXCEEDED: ("DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED"),
    Code.UNAVAILABLE: ("CONNECTION_LOST", "UNAVAILABLE"),
    Code.DATA_LOSS: ("PROTOCOL", "DIGEST_MISMATCH"),
    Code.INTERNAL: ("CONNECTION_LOST", "INTERNAL"),
    Code.UNKNOWN: ("CONNECTION_LOST", "INTERNAL"),
    Code.CANCELLED: ("DEADLINE_EXCEEDED", "PROTOCOL"),
}
"""Two reasons for each status. The first is for a status that has no reason, because it is from the transport or a
proxy. The second is for a status whose reason this client does not know, because the server is newer."""


def from_status(status: Status, observed: ObservedState) -> QuorateError:
    """Converts the status of a failed RPC. If it contains the state of the server, records that in `observed`."""
    details, metadata = status.details, status.details.metadata
    foreign, unknown = _REASONS_BY_STATUS[status.code]
    if "cluster_id" in metadata:
        state = {key: _number(metadata.get(key)) or 0 for key in ("cluster_id", "timeline_id", "zxid")}
        observed.record(ReplyHeader(**state))
    error = QuorateError(
        foreign if details.reason is None else _known(details.reason, unknown),
        "the server has ended the stream" if status.code is Code.OK else status.message,
        path=metadata.get("path"),
        zxid=_number(metadata.get("zxid")),
        retry_after=details.retry_after,
        name=metadata.get("name"),
    )
    error.is_from_proxy = status.is_from_proxy
    if status.is_unsent:
        error.stated_maybe_applied = False
    elif "maybe_applied" in metadata:
        error.stated_maybe_applied = metadata["maybe_applied"] == "true"
    elif details.reason is None and error.reason == "THROTTLED":
        error.stated_maybe_applied = True  # a busy proxy may have passed the request on
    return error


def from_message(message: Message) -> QuorateError:
    """Converts the error of an operation on a Channel or in a transaction, or of a watch."""
    error = QuorateError(
        _known(enum_name(message, "reason").upper(), "PROTOCOL"),
        message.message,
        path=message.path if message.HasField("path") else None,
        retry_after=message.retry_after_ms / 1000 if message.HasField("retry_after_ms") else None,
        name=message.name if message.HasField("name") else None,
    )
    if message.HasField("maybe_applied"):
        error.stated_maybe_applied = message.maybe_applied
    return error


def _number(text: str | None) -> int | None:
    """Parses a hexadecimal number of 64 bits."""
    return int(text, 16) if text is not None and re.fullmatch("(0x)?[0-9a-fA-F]{1,16}", text) else None


def _known(reason: str, otherwise: Reason) -> Reason:
    return reason if reason in SERVER_REASONS else otherwise  # type: ignore[return-value]
