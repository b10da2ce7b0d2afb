"""The calls of `LockService`. Each is a `Stream`, because it can last long and has to end when its server is left."""

from __future__ import annotations

import math

from quorate_client.calls import Context
from quorate_client.errors import QuorateError
from quorate_client.messages import Message, Method
from quorate_client.stream import Stream


async def first_reply(
    stream: Stream, request: Message, patience: float, deadline: float = math.inf, *, wait: float = 0
) -> Message:
    """Sends the only request of a stream. Leaves the server if it is silent for `patience` seconds after `wait`."""
    stream.send(request, is_last=True)
    try:
        return await stream.receive_within(patience, deadline, wait=wait)
    except QuorateError as error:
        if error.reason != "UNIMPLEMENTED" or "HTTP API" in error.message:
            raise
    raise QuorateError("UNIMPLEMENTED", "a proxy has no route to LockService: let it pass quorate.v1.LockService on")


async def call(context: Context, method: Method, request: Message, wait: float = 0) -> Message:
    """Sends a request once. `wait` is the time in seconds for which it asks the server to wait."""
    stream = await Stream.open(context, method, context.timeout)
    try:
        if wait == 0:
            stream.record_call()
        return await first_reply(stream, request, context.stall_timeout, wait=wait)
    finally:
        stream.close()
