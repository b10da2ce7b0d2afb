"""`Calls`: makes the calls of a client or of a session, and repeats them where that is harmless and can succeed."""

from __future__ import annotations

import logging
import math
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any, Literal, TypeAlias, TypeVar

from quorate_client.connections import SERVER_FAULTS, Connections
from quorate_client.credentials import Credentials
from quorate_client.errors import QuorateError, Timeout
from quorate_client.future import Future
from quorate_client.health import Upkeep
from quorate_client.messages import CONSISTENCY_LOCAL, MULTI, SYNC, Message, Method, RequestOptions
from quorate_client.observed_state import Freshness, ObservedState
from quorate_client.request_ids import RequestIds
from quorate_client.retry import Attempts
from quorate_client.runtime import Runtime
from quorate_client.session_state import SessionState
from quorate_client.session_state import now as session_now
from quorate_client.signals import Turns
from quorate_client.transport.call import Call, Kind
from quorate_client.transport.channel import SHARED_BYTES_MAX
from quorate_client.transport.connection import Connection

if TYPE_CHECKING:
    from quorate_client.session import Session

T = TypeVar("T")

Consistency: TypeAlias = Literal["local", "session", "linearizable"]
"""The writes that a read has to include:

- `local`: none in particular.
- `session`: those that this client knows of, and all that are older than 5 s.
- `linearizable`: all that were acknowledged to any client before the read.
"""

DEFAULT_TIMEOUT = 10.0
"""Default time limit of calls in seconds."""

STALL_TIMEOUT_MIN = 1.0
"""Minimum `stall_timeout` in seconds. A healthy server may be silent for almost as long, during a slow disk write or an
election."""

STALL_TOLERANCE = 0.1
"""Seconds by which a wait may be shorter than the `stall_timeout` and still count as one. With one address, both are
the time limit of calls, of which a little has passed when a call is sent."""

LARGE_WRITE_PATIENCE = 4
"""Factor of the `stall_timeout` for a large write that is sent again. The links between the servers may be thin, and
each attempt at another server would begin anew."""

CLOSE_TIMEOUT = 2.0
"""Time limit for closing a session or a client, in seconds. A healthy ensemble replies much sooner, and without a reply
the session expires."""

log = logging.getLogger("quorate_client")


@dataclass(frozen=True)
class Context:
    """What a client, its sessions and its watches share."""

    runtime: Runtime
    connections: Connections
    credentials: Credentials
    observed: ObservedState
    timeout: float
    fail_fast: bool
    allow_stale_start: bool = False
    require_access: bool = True
    sessions: set[Session] = field(default_factory=set)
    """The sessions that have not ended."""

    @cached_property
    def stall_timeout(self) -> float:
        """Time without a reply after which a repeatable call is sent to another server. Replies to earlier calls on
        its Channel restart this time, and slow transfers on its connection can postpone its end."""
        # A client whose calls have no time limit also has to leave a stopped server.
        timeout = DEFAULT_TIMEOUT if self.timeout == math.inf else self.timeout
        return max(timeout / len(self.connections), STALL_TIMEOUT_MIN)

    def upkeep(self, subject: str | None) -> Upkeep:
        return Upkeep(self.runtime, self.connections.watchdog, subject)

    async def connect(
        self, deadline: float, *, wait: float = 0, interrupts: tuple[Future[None], ...] = ()
    ) -> tuple[Connection, str | None]:
        """Returns the connection and the token for a call, after a wait. Errors state that the call was not sent."""
        try:
            if wait > 0 and await self.runtime.wait_any(*interrupts, timeout=wait):
                raise QuorateError("CLOSED", "closed before the call")
            connection = await self.connections.get(deadline - time.monotonic(), *interrupts)
            return connection, await self.credentials.token(deadline - time.monotonic())
        except QuorateError as error:
            error.stated_maybe_applied = False
            raise

    async def repeat(self, attempts: Attempts, deadline: float, attempt: Callable[[float], Awaitable[T]]) -> T:
        """Makes attempts until one succeeds or fails permanently.

        `attempt` has to wait before it sends, for as many seconds as its argument says.
        """
        wait = 0.0
        while True:
            try:
                return await attempt(wait)
            except QuorateError as error:
                next_wait = attempts.wait_after(error, deadline - time.monotonic())
                if next_wait is None:
                    raise
                log.debug("retrying call error=%s", error)
                wait = next_wait

    async def close(self) -> None:
        """Closes all sessions, and ends everything else."""
        if not self.runtime.is_open:
            return
        deadline = time.monotonic() + CLOSE_TIMEOUT
        try:
            for closing in [session.start_closing(deadline) for session in list(self.sessions)]:
                await self.runtime.wait_any(closing, timeout=deadline - time.monotonic())
        except QuorateError:
            pass  # `CLOSED`: another caller, such as a signal handler, has closed the client meanwhile
        finally:
            self.runtime.close()
            self.connections.close()


@dataclass(slots=True)
class Request:
    """A request with the rules for sending it."""

    method: Method
    message: Message
    deadline: float
    kind: Kind
    is_repeatable: bool
    """Sending it twice has the same effect as once."""
    freshness: Freshness | None = None
    """For reads."""
    began: float | None = None
    """For writes without a session. By the clock of sessions."""
    is_spared: bool = False
    """By the idle check. For writes of a session, and writes without a request id."""


class Calls:
    def __init__(
        self,
        context: Context,
        options: Message = None,
        *,
        has_request_ids: bool = True,
        session: SessionState | None = None,
    ) -> None:
        """`options`: the `RequestOptions` of all calls."""
        self.context = context
        self._options = options or RequestOptions()
        self._session = session
        self._reads: dict[Consistency, tuple[Message, Kind]] = {}  # options and kind
        is_session = self._options.HasField("session")
        client_id = b"" if is_session else os.urandom(16)
        self._ids = RequestIds(context.runtime, client_id) if has_request_ids else None
        # A session sends each write when the earlier ones have ended. So repeated writes do not change the order.
        self._turns = Turns(context.runtime) if is_session else None

    def in_session(self, credential: Message, state: SessionState) -> Calls:
        """Returns the calls of a session. Its writes take effect in the order in which they are awaited."""
        return Calls(self.context, RequestOptions(session=credential), session=state)

    def ensure_open(self) -> None:
        """Raises the reason if the client is closed or the session has ended."""
        self.context.runtime.ensure_open()
        if self._session is not None:
            self._session.ensure_not_ended()

    async def read(
        self, method: Method, *, consistency: Consistency | None = None, timeout: float | None = None, **fields: Any
    ) -> Message:
        """Makes a call that changes nothing. `fields` are those of the request."""
        self.ensure_open()
        consistency = consistency or self._default_consistency()
        options, kind = self._reads.get(consistency) or self._prepare_reads(consistency)
        kind = "read" if method is SYNC else kind
        message, freshness = method.request(options=options, **fields), Freshness(self.context.observed)
        reply = await self._repeat(Request(method, message, self._deadline(timeout), kind, True, freshness))
        if consistency == "linearizable":
            self.context.observed.is_synced = True
        return reply

    def _default_consistency(self) -> Consistency:
        return "session" if self.context.observed.is_synced else "linearizable"

    def _prepare_reads(self, consistency: Consistency) -> tuple[Message, Kind]:
        options = self.read_options(consistency)
        is_local = options.consistency == CONSISTENCY_LOCAL and len(options.ListFields()) == 1
        self._reads[consistency] = options, "local read" if is_local else "read"
        return self._reads[consistency]

    def read_options(self, consistency: Consistency | None) -> Message:
        """Returns the options of a read, to which `Freshness` adds the state that it requires."""
        consistency = consistency or self._default_consistency()
        options = RequestOptions(consistency=f"CONSISTENCY_{consistency.upper()}")
        options.MergeFrom(self._options)
        return options

    def watch_options(self, consistency: Consistency | None) -> Message:
        """Returns the options of a watch. They name no session, so that the watch continues after the session ends."""
        options = self.read_options(consistency)
        Freshness(self.context.observed).add_to(options)
        if self._session is not None:
            options.ClearField("session")
        return options

    async def write(self, method: Method, *, timeout: float | None = None, **fields: Any) -> Message:
        """Makes a call that changes znodes."""
        self.ensure_open()
        deadline = self._deadline(timeout)
        message = method.request(options=self._options, **fields)
        if self._turns is None:
            return await self._write(method, message, deadline)
        async with self._turns.next(deadline):
            return await self._write(method, message, deadline)

    async def _write(self, method: Method, message: Message, deadline: float) -> Message:
        is_in_session = self._turns is not None
        if self._ids is None:
            has_id = self._options.HasField("request_id")
            is_spared = is_in_session or not has_id
            return await self._repeat(Request(method, message, deadline, "write", has_id, is_spared=is_spared))
        sequence = await self._ids.begin(message.options.request_id, deadline)
        began = None if is_in_session else session_now()
        request = Request(method, message, deadline, "write", is_repeatable=True, began=began, is_spared=is_in_session)
        try:
            return await self._repeat(request)
        finally:
            self._ids.finish(sequence)

    @asynccontextmanager
    async def as_write(self, options: Message) -> AsyncIterator[None]:
        """Makes the block one write of the session, which the caller sends itself. Fills in its `options`."""
        assert self._turns is not None
        assert self._ids is not None
        options.MergeFrom(self._options)
        async with self._turns.next():
            sequence = await self._ids.begin(options.request_id, math.inf)
            try:
                yield
            finally:
                self._ids.finish(sequence)

    async def manage_session(self, method: Method, *, timeout: float | None = None, **fields: Any) -> Message:
        """Opens or closes a session. Both can be repeated: if two sessions are opened, the unused one expires."""
        self.context.runtime.ensure_open()
        message, deadline = method.request(**fields), self._deadline(timeout)
        return await self._repeat(Request(method, message, deadline, "write", is_repeatable=True))

    def _deadline(self, timeout: float | None) -> float:
        return time.monotonic() + (self.context.timeout if timeout is None else timeout)

    async def _repeat(self, request: Request) -> Message:
        """Sends the request until it succeeds, fails permanently or reaches its deadline."""
        attempts = Attempts(
            is_write=request.kind == "write",
            is_repeatable=request.is_repeatable,
            fail_fast=self.context.fail_fast,
            freshness=request.freshness,
        )
        reply = await self.context.repeat(attempts, request.deadline, lambda wait: self._send(request, attempts, wait))
        if request.kind == "write":
            self.context.observed.is_synced = True
        if attempts.is_in_doubt and request.method is MULTI:
            for result in reply.results:
                if result.HasField("error"):
                    result.error.maybe_applied = True
        return reply

    async def _send(self, request: Request, attempts: Attempts, wait: float) -> Message:
        """Sends the request once, or twice if the server rejects the token and there is a newer one."""
        credentials = self.context.credentials
        connection, token = self.context.connections.usable(), credentials.latest()
        if wait > 0 or connection is None or (token is None and credentials.has_token):
            connection, token = await self.context.connect(request.deadline, wait=wait)
        try:
            return await self._send_with(token, request, attempts, connection)
        except QuorateError as error:
            # A Channel ends when its token expires, perhaps after the server has applied the write.
            attempts.record_doubt(error)
            if error.maybe_applied and not request.is_repeatable:
                raise
            if not await credentials.try_replace(token, error, request.deadline - time.monotonic()):
                raise
        return await self._send_with(credentials.latest(), request, attempts, connection)

    async def _send_with(
        self, token: str | None, request: Request, attempts: Attempts, connection: Connection
    ) -> Message:
        context = self.context
        if request.freshness is not None:
            request.freshness.add_to(request.message.options)
        if attempts.is_in_doubt and request.began is not None:
            request.message.options.in_doubt_ms = max(int((session_now() - request.began) * 1000), 1)
        metadata = context.credentials.metadata(connection.address, token)
        encoded, stall_timeout = request.method.encode(request.message), context.stall_timeout
        if attempts.is_in_doubt and len(encoded) > SHARED_BYTES_MAX:
            stall_timeout *= LARGE_WRITE_PATIENCE
        call = Call(request.method, encoded, request.kind, metadata, request.deadline, stall_timeout)
        if request.is_spared:
            connection.spared_writes.add(call)
        try:
            has_stalled = await self._exchange(connection, call, is_repeatable=request.is_repeatable)
        finally:
            connection.spared_writes.discard(call)
        if call.is_done and call.error is None:
            connection.servers.record_answered_call(call.owed_since)
            context.connections.record_reply(connection, context.stall_timeout, is_looking=call.is_looking)
            return call.result()
        error = _error_of(call, has_stalled=has_stalled)
        if call.is_sent and error is call.error and error.reason != "CONNECTION_LOST":  # the error is a server's reply
            connection.servers.record_answered_call(call.owed_since)
        self._record_failure(connection, call, error)
        raise error

    async def _exchange(self, connection: Connection, call: Call, *, is_repeatable: bool) -> bool:
        """Sends the call, and waits until it is done, has stalled or reaches its deadline. Returns whether the
        stall came before the deadline. Once it is sent, only a repeatable call stalls, to leave time for other servers.
        """
        now = call.owed_since = time.monotonic()
        stalls_at = now + call.stall_timeout
        if (reply_due := connection.reply_due(call.kind)) <= now:
            # An earlier call has ended before the server could be given up. This one would wait behind it.
            call.owed_since = reply_due - call.stall_timeout
            stalls_at = _stalls_at(connection, call, call.stall_timeout)
        try:
            if now < call.deadline and now < stalls_at:
                connection.record_call(len(call.request), self.context.stall_timeout)
                connection.send(call)
                if not is_repeatable:
                    stalls_at = math.inf
            while now < (waits_until := min(call.deadline, stalls_at)):
                if await self.context.runtime.wait_any(call, timeout=waits_until - now):
                    break
                now = time.monotonic()
                if is_repeatable:
                    stalls_at = _stalls_at(connection, call, call.stall_timeout)
        finally:
            if not call.is_done:
                connection.abandon(call)
        return stalls_at < call.deadline

    def _record_failure(self, connection: Connection, call: Call, error: QuorateError) -> None:
        """Gives up the server of the call if the failure shows that it cannot serve."""
        stall_timeout = self.context.stall_timeout
        if call.is_cut or error.reason not in SERVER_FAULTS:
            return
        # A healthy server may need longer than a short limit.
        if isinstance(error, Timeout) and call.deadline + STALL_TOLERANCE < _stalls_at(connection, call, stall_timeout):
            return
        self.context.connections.record_failure(connection, error, stall_timeout)
        if connection.servers.is_balanced:
            connection.retire_channel(call)


def _stalls_at(connection: Connection, call: Call, stall_timeout: float) -> float:
    """Returns when the call stalls, or has to be checked again. A server that answers earlier calls is only busy."""
    due = max(call.owed_since, connection.replied_at(call.kind)) + stall_timeout
    return connection.transfers.postpone(due, stall_timeout)


def _error_of(call: Call, *, has_stalled: bool) -> QuorateError:
    """Returns why a call has no reply. `has_stalled`: its caller has waited for less than the time to its deadline."""
    error = call.error
    if isinstance(error, QuorateError) and not call.is_abandoned:
        is_explained = error.stated_maybe_applied is not None
        if error.reason != "DEADLINE_EXCEEDED" or is_explained:
            return error
    if has_stalled:
        error = QuorateError("CONNECTION_LOST", "the server stopped replying")
    else:
        error = QuorateError("TIMEOUT", "no reply before the deadline")
    if not call.is_sent:
        error.stated_maybe_applied = False
    return error
