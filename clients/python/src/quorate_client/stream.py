"""`Stream`: a long-lived stream to one server."""

from __future__ import annotations

import math
import time
import weakref
from collections.abc import Callable

from quorate_client.calls import STALL_TOLERANCE, Context
from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.messages import KEEP_ALIVE, OBSERVE, ROLE_LOOKING, STREAM_TREE, WATCH, Message, Method
from quorate_client.transport.connection import Connection

START_CHECK_INTERVAL = 0.25
"""Time in seconds after which a watch that has not started looks again whether it is overdue."""


class EndOfStreamError(QuorateError):
    """The server has ended the stream without an error."""


class GoneAwayError(QuorateError):
    """The stream still worked, but the other end has asked for a new connection."""


class Stream:
    """Closed when it is dropped."""

    def __init__(self, context: Context, connection: Connection, token: str | None, method: Method) -> None:
        self.transfers = connection.transfers
        self.servers = connection.servers
        self.served_within = context.stall_timeout
        """If the stream fails, a balanced connection stays if one of its servers has served within this time."""
        self.on_failure: Callable[[QuorateError], None] = lambda error: None
        """Gets the original error at once. `fail` may wait for a newer token, and then return another error."""
        self._context = context
        self._connection = connection
        self._method = method
        self._first_token = self._newest_token = token
        self._rpc = connection.open_stream(method, context.credentials.metadata(connection.address, token))
        self.close = weakref.finalize(self, self._rpc.cancel)
        self.close.atexit = False  # `atexit` functions may still use the session
        self._message: Future[Message | None] | None = None
        self._awaited_since = 0.0
        self._server_id = 0  # in the last header
        self._given_up: Future[None] = Future()  # that server, on another stream; only for streams that can resume

    @property
    def silence(self) -> float:
        """Time in seconds since a caller began to wait for the next message, even if that caller was cancelled."""
        return 0 if self._message is None else time.monotonic() - self._awaited_since

    @classmethod
    async def open(
        cls,
        context: Context,
        method: Method,
        timeout: float,
        *,
        wait: float = 0,
        interrupts: tuple[Future[None], ...] = (),
    ) -> Stream:
        """Opens a stream on the connection that calls use, after `wait` seconds, which count towards `timeout`."""
        deadline = time.monotonic() + timeout
        return cls(context, *await context.connect(deadline, wait=wait, interrupts=interrupts), method)

    def record_call(self) -> None:
        """Makes the stream count as a call with a small request: a connection that was idle is checked."""
        self._connection.record_call(0, self._context.stall_timeout)

    def send(self, message: Message, *, is_last: bool = False) -> None:
        self._rpc.send(message, is_last=is_last)

    async def receive(self, timeout: float, *interrupts: Future[None]) -> Message | None:
        """Returns the next message; `None` if none arrives before the timeout, or before an interrupt is done.

        If the caller is cancelled, the next call returns the message. After an error the stream has ended.
        """
        message = self._next_message()
        # A tree ends soon, and could not continue on another server.
        retired = () if self._method is STREAM_TREE else (self._connection.retired,)
        await self._context.runtime.wait_any(message, *interrupts, *retired, self._given_up, timeout=max(timeout, 0))
        if message.is_done:
            return await self._take_message(message)
        if any(future.is_done for future in retired):
            kind = GoneAwayError if self._connection.has_gone_away else QuorateError
            raise await self.fail(kind("CONNECTION_LOST", "the client has left the server"))
        if self._given_up.is_done:
            self.close()  # not `fail`: the stall of the other stream has had all its consequences
            raise QuorateError("CONNECTION_LOST", "the server has stalled on another stream")
        return None

    async def receive_unless_silent(self, timeout: float, *interrupts: Future[None]) -> Message | None:
        """As `receive`, but the timeout limits `silence`, unless a slow transfer postpones it."""
        self._next_message()
        due = stalls_at = self._awaited_since + timeout
        while True:
            message = await self.receive(stalls_at - time.monotonic(), *interrupts)
            if message is not None or any(future.is_done for future in interrupts):
                return message
            now = time.monotonic()
            stalls_at = self.transfers.postpone(due, timeout)
            if now >= stalls_at:
                return None

    async def receive_of_watch(self, timeout: float, closed: Future[None]) -> Message | None:
        """As `receive_unless_silent`. On a balanced connection, the first message can be overdue sooner."""
        self._next_message()
        while self._server_id == 0 and self.silence < timeout:
            message = await self.receive(min(timeout - self.silence, START_CHECK_INTERVAL), closed)
            if message is not None or closed.is_done or self._is_start_overdue():
                return message
        return await self.receive_unless_silent(timeout, closed)

    def _is_start_overdue(self) -> bool:
        """Returns whether another stream has stalled, or the first message is due and cannot be queued any more.

        The reply to a later call shows that. A marker would, too. But at a proxy with two servers it would take the
        healthy one's turn, so each new stream would meet the one that hangs.
        """
        if not self.servers.is_balanced:
            return False
        if self.servers.stalled_at > self._awaited_since:
            return True
        stall_timeout = self._context.stall_timeout
        due = self._awaited_since + stall_timeout
        is_overtaken = self.servers.answered_call_sent_at >= due
        return is_overtaken and self.transfers.postpone(due, stall_timeout) <= time.monotonic()

    async def receive_within(self, timeout: float, deadline: float = math.inf, *, wait: float = 0) -> Message:
        """Returns the next message, which is due after `wait` seconds. If the server is then silent for the timeout,
        leaves it. An earlier deadline only ends the wait."""
        due = stalls_at = time.monotonic() + wait + timeout
        while True:
            message = await self.receive(min(stalls_at, deadline) - time.monotonic())
            if message is not None:
                return message
            now = time.monotonic()
            stalls_at = self.transfers.postpone(due, timeout)
            if now >= min(stalls_at, deadline):
                break
        if deadline < stalls_at:
            error = QuorateError("TIMEOUT", "no reply before the deadline")
            raise error if deadline + STALL_TOLERANCE < stalls_at else await self.fail(error)
        raise await self.fail(QuorateError("CONNECTION_LOST", "the server stopped replying"))

    def newer_token(self) -> str | None:
        """Returns the newest token if the stream has not sent it yet: streams end when their last token expires."""
        token = self._context.credentials.latest()
        if token == self._newest_token:
            return None
        self._newest_token = token
        return token

    async def fail(self, error: QuorateError) -> QuorateError:
        """Ends the stream, and leaves the server if the error shows that it cannot serve.

        Returns the error for the caller, which is `CONNECTION_LOST` if another stream can continue with a newer token.
        """
        # Watches that have not started must not end each other.
        has_stalled = self._message is not None and (self._server_id != 0 or self._method is not WATCH)
        self.close()
        self.on_failure(error)
        if await self._context.credentials.try_replace(self._first_token, error, self._context.timeout):
            return QuorateError("CONNECTION_LOST", f"the server rejected a token of the stream: {error}")
        # The server has already waited for a leader, and a session has no time to wait again.
        lacks_leader = error.reason == "UNAVAILABLE" and self._method in (WATCH, KEEP_ALIVE)
        if lacks_leader:
            self._context.connections.leave_server(self._connection, self.served_within)
        elif error.reason in ("CONNECTION_LOST", "TIMEOUT", "UNAVAILABLE"):
            self._context.connections.record_failure(self._connection, error, self.served_within)
        if has_stalled and not self._connection.retired.is_done:
            self.servers.give_up(self._server_id)
        return error

    def _record_server(self, server_id: int) -> None:
        if server_id and server_id != self._server_id:
            self._server_id = server_id
            if self._method in (WATCH, OBSERVE, KEEP_ALIVE):
                self._given_up = self.servers.given_up(server_id)

    def _next_message(self) -> Future[Message | None]:
        if self._message is None:
            self._message, self._awaited_since = self._rpc.receive(), time.monotonic()
        return self._message

    async def _take_message(self, received: Future[Message | None]) -> Message:
        self._message = None
        if not self.close.alive:
            raise QuorateError("CLOSED", "the stream is closed")
        try:
            message = received.result()
        except QuorateError as failure:
            error = failure
        else:
            if message is not None:
                self._record_server(message.header.server_id)
                is_looking = message.header.role == ROLE_LOOKING
                self._context.connections.record_reply(self._connection, self.served_within, is_looking=is_looking)
                return message
            error = EndOfStreamError("CONNECTION_LOST", "the server has ended the stream")
            if self._method is STREAM_TREE:
                self.close()
                raise error
        raise await self.fail(error)
