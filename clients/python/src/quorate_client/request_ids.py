"""`RequestIds`: ids by which the servers recognize a write that is sent twice."""

from __future__ import annotations

import threading
import time

from quorate_client.errors import QuorateError
from quorate_client.messages import Message
from quorate_client.runtime import Runtime
from quorate_client.signals import Signal

SPAN_MAX = 256
"""Maximum span of the sequence numbers in flight: the servers store this number of results of a client."""


class RequestIds:
    """The request ids of one client or one session. Sequence numbers begin at 1."""

    def __init__(self, runtime: Runtime, client_id: bytes) -> None:
        """`client_id`: 16 random bytes, or empty for a session."""
        self._runtime = runtime
        self._client_id = client_id
        self._lock = threading.RLock()  # a signal handler can write while its thread holds the lock
        self._last = 0
        self._unfinished: dict[int, None] = {}  # sequence numbers in ascending order
        self._finished = Signal()

    async def begin(self, request_id: Message, deadline: float) -> int:
        """Fills in the id of the next write. Returns its sequence number, which the caller has to `finish`."""
        sequence, acknowledged_through = await self._next(deadline)
        request_id.client_id = self._client_id
        request_id.sequence, request_id.acknowledged_through = sequence, acknowledged_through
        return sequence

    def finish(self, sequence: int) -> None:
        with self._lock:
            del self._unfinished[sequence]
        self._finished.notify()

    async def _next(self, deadline: float) -> tuple[int, int]:
        while True:
            with self._lock:
                # All writes up to this one are finished, so the servers can delete their results.
                acknowledged_through = next(iter(self._unfinished), self._last + 1) - 1
                if self._last - acknowledged_through < SPAN_MAX:
                    self._last = sequence = self._last + 1
                    self._unfinished[sequence] = None
                    return sequence, acknowledged_through
                finished = self._finished.next()
            if not await self._runtime.wait_any(finished, timeout=max(deadline - time.monotonic(), 0)):
                message = f"the write was not sent, because the oldest of the last {SPAN_MAX} writes is still in flight"
                raise QuorateError("TIMEOUT", message)
