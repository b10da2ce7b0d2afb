"""Reading a tree as it was at a point in the past."""

from __future__ import annotations

from datetime import datetime, timedelta, timezone

from quorate_client.errors import QuorateError
from quorate_client.messages import Message
from quorate_client.stream import EndOfStreamError, Stream

_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def point_in_past(at_zxid: int | None, at_time: datetime | None) -> dict[str, int]:
    """Returns the field of a `StreamTree` request for these arguments of `tree`; no field for the present."""
    if at_zxid is not None and at_time is not None:
        raise ValueError("only one of these can be given: at_zxid, at_time")
    if at_zxid is not None:
        return {"at_zxid": at_zxid}
    if at_time is None:
        return {}
    if not isinstance(at_time, datetime):
        raise TypeError(f"at_time must be a datetime, not {type(at_time).__name__}")
    if at_time.utcoffset() is None:
        raise ValueError("at_time needs a time zone: use tzinfo=timezone.utc, or astimezone() for the local one")
    # The float of `timestamp()` could be rounded down to the millisecond before.
    time_ms = (at_time - _EPOCH) // timedelta(milliseconds=1)
    return {"at_time_ms": time_ms}


async def receive_root(stream: Stream, timeout: float) -> Message:
    """Returns the first response that has znodes.

    Responses without znodes can come first: while the server makes progress, and before `NO_NODE`.
    """
    try:
        while True:
            response = await stream.receive_within(timeout)
            if response.nodes:
                return response
    except EndOfStreamError:
        raise QuorateError("PROTOCOL", "the server has sent a tree without its root") from None
