"""`Servers`: which servers reply on a connection.

A connection is *balanced* if a proxy passes its streams to different servers. If one of them fails, the client replaces
only the stream, and after a stall also the others at that server. A new connection would spread all streams over all
servers again, so that another one would fail.

A stall can also come from a *backlog*: more small replies than the link carries, which no stream can overtake. Only a
new connection gets rid of that.
"""

from __future__ import annotations

import math
import time

from quorate_client.future import Future
from quorate_client.messages import ROLE_LOOKING, Message

BACKLOG_PAUSE = 0.5
"""Time in seconds without a reply that shows that the connection has no backlog."""


class Servers:
    """The reactor records the replies, and any thread asks."""

    def __init__(self) -> None:
        self.is_balanced = False
        self.served_at = -math.inf
        """The last time at which a server with a leader has replied."""
        self.answered_call_sent_at = -math.inf
        """The latest time at which a call or a keep-alive was sent that has its reply."""
        self.stalled_at = -math.inf
        """The last time at which a stream has stalled."""
        self._busy_since = -math.inf  # the first reply after the last pause
        self._next_keep_alive_at = -math.inf  # after the last one that has its reply
        self._first_id = 0
        self._given_up: dict[int, Future[None]] = {}

    def has_other(self, within: float) -> bool:
        """Returns whether the connection is balanced, one of its servers has served in these last seconds, and no
        backlog explains the stall of a stream."""
        now = time.monotonic()
        # A reply at the start of the wait may have left a proxy that has died since.
        is_alive = now - self.served_at < within / 2 or now - self.answered_call_sent_at < within * 7 / 8
        return self.is_balanced and now - self.served_at < within and is_alive and not self._has_backlog(within)

    def _has_backlog(self, within: float) -> bool:
        now = time.monotonic()
        is_busy = now - self.served_at < BACKLOG_PAUSE and now - self._busy_since >= within / 2
        return is_busy and now - max(self.answered_call_sent_at, self._next_keep_alive_at) > within

    def given_up(self, server_id: int) -> Future[None]:
        """Returns a future that is done when the client next gives up this server, and keeps the connection."""
        return self._given_up.setdefault(server_id, Future())

    def give_up(self, server_id: int) -> None:
        """Ends the resumable streams and retires the Channels at a server that has stalled. For any thread.

        A quiet watch would take long to notice the fault by itself. `server_id` is 0 if it is unknown.

        An error is no reason for this: a healthy follower replies `UNAVAILABLE` during an election, and the proxy could
        move its streams to the leader that hangs.
        """
        self.stalled_at = time.monotonic()
        if self.is_balanced and server_id and (given_up := self._given_up.pop(server_id, None)) is not None:
            given_up.set_result(None)

    def record_id(self, server_id: int) -> None:
        if server_id != self._first_id and server_id:
            self.is_balanced = self._first_id != 0
            self._first_id = self._first_id or server_id

    def record_answered_call(self, sent_at: float) -> None:
        self.answered_call_sent_at = max(self.answered_call_sent_at, sent_at)

    def record_answered_keep_alive(self, sent_at: float, interval: float) -> None:
        """Until the next keep-alive is sent, the lack of answers is no sign of a backlog."""
        self.record_answered_call(sent_at)
        self._next_keep_alive_at = max(self._next_keep_alive_at, sent_at + interval)

    def record_reply(self, header: Message) -> None:
        self.record_id(header.server_id)
        if header.role != ROLE_LOOKING:
            self.record_service(time.monotonic())

    def record_service(self, now: float) -> None:
        if now - self.served_at >= BACKLOG_PAUSE:
            self._busy_since = now
        self.served_at = now
