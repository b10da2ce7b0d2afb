"""`Point`: the state of the past at which a tree is read.

Servers up to 0.1.5 ignore the point, and answer for the present. So neither znodes nor `NO_NODE` reach the caller
unless the first response of the stream repeats the point.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from typing import Literal

from quorate_client.errors import NoNode, QuorateError
from quorate_client.messages import Message
from quorate_client.stream import EndOfStreamError, Stream

_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


@dataclass(frozen=True)
class Point:
    """A field of the oneof `at`, which the request and the responses of `StreamTree` have."""

    field: Literal["at_zxid", "at_time_ms"]
    value: int

    def is_confirmed_by(self, response: Message) -> bool:
        if response.WhichOneof("at") != self.field:
            return False
        repeated: int = getattr(response, self.field)
        return repeated == self.value


def point_in_past(at_zxid: int | None, at_time: datetime | None) -> Point | None:
    """Returns the point that the arguments of `tree` name; `None` for the present."""
    if at_zxid is not None and at_time is not None:
        raise ValueError("only one of these can be given: at_zxid, at_time")
    if at_zxid is not None:
        return Point("at_zxid", at_zxid)
    if at_time is None:
        return None
    if not isinstance(at_time, datetime):
        raise TypeError(f"at_time must be a datetime, not {type(at_time).__name__}")
    if at_time.utcoffset() is None:
        raise ValueError("at_time needs a time zone: use tzinfo=timezone.utc, or astimezone() for the local one")
    # The float of `timestamp()` could be rounded down to the millisecond before.
    time_ms = (at_time - _EPOCH) // timedelta(milliseconds=1)
    return Point("at_time_ms", time_ms)


async def receive_root(stream: Stream, point: Point, timeout: float) -> Message:
    """Returns the first response that has znodes, if the server confirms the point."""
    try:
        response = await stream.receive_within(timeout)
    except NoNode:
        raise _unconfirmed() from None
    if not point.is_confirmed_by(response):
        raise _unconfirmed()
    try:
        # If the root did not exist then, `NO_NODE` follows a confirmation without znodes.
        while not response.nodes:
            response = await stream.receive_within(timeout)
    except EndOfStreamError:
        raise QuorateError("PROTOCOL", "the server has sent a tree without its root") from None
    return response


def _unconfirmed() -> QuorateError:
    return QuorateError("UNIMPLEMENTED", "this server cannot read the past: update the servers")
