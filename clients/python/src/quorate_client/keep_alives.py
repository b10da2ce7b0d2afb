"""`KeepAlives`: the keep-alives of a session on one stream, and their replies. `touch` sends one past that stream."""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Callable
from dataclasses import replace

from quorate_client.calls import Context
from quorate_client.errors import QuorateError, Reason
from quorate_client.messages import KEEP_ALIVE, ROLE_LOOKING, TOUCH, Message, enum_name
from quorate_client.session_state import now
from quorate_client.signals import Signal
from quorate_client.silence import RESUME_DELAY_MAX
from quorate_client.stream import Stream

SUSPENSION_MIN = 0.01
"""Seconds by which the clock of sessions has to gain on that of timers to show a suspension, and not mere jitter."""

FINAL_STATES: dict[str, tuple[Reason, str]] = {
    "expired": ("SESSION_EXPIRED", "the session has expired: open another one"),
    # Servers other than the leader can report an expired session as closed.
    "closed": ("SESSION_EXPIRED", "the session has ended: open another one"),
    "moved": ("SESSION_MOVED", "another client has taken over the session"),
}
"""Errors for the final states of a session."""


class KeepAlives:
    """Sends one in each interval, also while replies wait behind a slow transfer: the session would expire without."""

    def __init__(
        self, stream: Stream, credential: Message, interval: float, on_queued: Callable[[], None] = lambda: None
    ) -> None:
        """`interval` is also the time for which the server may be silent while it owes a reply. `on_queued` is called
        twice in each interval while a reply may be queued behind a slow transfer."""
        stream.served_within = min(stream.served_within, interval)
        self._stream = stream
        self._credential = credential
        self._interval = interval
        self._on_queued = on_queued
        self._next_at = -math.inf  # by the clock of sessions
        self._halfway_at = math.inf  # to `_next_at`, unless that has passed
        self._unanswered: deque[float] = deque()  # when each was sent, by the clock of sessions
        self._awaited_since = 0.0  # of the next reply
        self._suspended = _time_suspended()  # when the present wait began
        self._resumed = Signal()

    def notice_suspension(self) -> None:
        """Has to be called at short intervals while no reply is due, in any thread. The timer for the next keep-alive
        stops while the machine is suspended."""
        if _time_suspended() - self._suspended >= SUSPENSION_MIN:
            self._resumed.notify()

    async def next_reply(self) -> float:
        """Sends keep-alives until one has its reply. Returns the time at which that keep-alive was sent."""
        while True:
            resumed = self._resumed.next()
            self._suspended = _time_suspended()
            if now() >= self._next_at:
                self._check_queue()
                self._send()
            elif now() >= self._halfway_at:
                self._halfway_at = math.inf
                self._check_queue()
            # The stream reports the end of the session even without a request.
            reply = await self._stream.receive(self._time_to_wait(), resumed)
            if reply is not None:
                _ensure_alive(reply)
                if self._unanswered:
                    self._awaited_since = time.monotonic()
                    sent_at = self._unanswered.popleft()
                    age = now() - sent_at
                    self._stream.servers.record_answered_keep_alive(time.monotonic() - age, self._interval)
                    return sent_at
            elif self._time_to_stall() <= 0:
                raise await self._stream.fail(QuorateError("CONNECTION_LOST", "the server stopped replying"))

    def _check_queue(self) -> None:
        if self._unanswered and self._stream.transfers.has_moved_within(self._interval):
            self._on_queued()

    def _send(self) -> None:
        if not self._unanswered:
            self._awaited_since = time.monotonic()
        sent_at = now()
        self._unanswered.append(sent_at)
        self._next_at = sent_at + self._interval
        self._halfway_at = sent_at + self._interval / 2
        self._stream.send(KEEP_ALIVE.request(session=self._credential, token=self._stream.newer_token()))

    def _time_to_wait(self) -> float:
        if not self._unanswered:
            return self._next_at - now()
        return min(min(self._halfway_at, self._next_at) - now(), self._time_to_stall(), RESUME_DELAY_MAX)

    def _time_to_stall(self) -> float:
        if not self._unanswered:
            return math.inf
        checked_at = time.monotonic()
        return self._stream.transfers.postpone(self._awaited_since + self._interval, self._interval) - checked_at


async def touch(context: Context, credential: Message, timeout: float) -> float:
    """Sends one keep-alive on the spare connection, where no slow transfer is queued. Returns when it was sent."""
    deadline = time.monotonic() + timeout
    spare = context.connections.lease_spare(timeout)
    connection, token = await replace(context, connections=spare).connect(deadline)
    sent_at = now()
    rpc = connection.open_stream(TOUCH, context.credentials.metadata(connection.address, token))
    try:
        rpc.send(TOUCH.request(session=credential), is_last=True)
        received = rpc.receive()
        if not await context.runtime.wait_any(received, timeout=max(deadline - time.monotonic(), 0)):
            raise QuorateError("CONNECTION_LOST", "the server stopped replying")
        reply = received.result()
        if reply is None:
            raise QuorateError("CONNECTION_LOST", "the server has ended the stream")
    except QuorateError as error:
        if error.is_retryable:
            spare.retire(connection)
        raise
    finally:
        rpc.cancel()
    spare.record_reply(connection, timeout, is_looking=reply.header.role == ROLE_LOOKING)
    return sent_at


def _time_suspended() -> float:
    """Returns by how many seconds the clock of sessions is ahead of that of timers."""
    return now() - time.monotonic()


def _ensure_alive(reply: Message) -> None:
    """Raises the reason if the session has ended. A state that this client does not know is not an end."""
    final = FINAL_STATES.get(enum_name(reply, "state"))
    if final is not None:
        raise QuorateError(*final)
