"""`Watch`: the changes of znodes, each exactly once and in order."""

from __future__ import annotations

import logging
import time
from asyncio import CancelledError
from collections import deque
from contextlib import suppress

from quorate_client import retry
from quorate_client.calls import Calls
from quorate_client.errors import QuorateError, from_message
from quorate_client.future import Future
from quorate_client.health import CHECK_INTERVAL, START_PATIENCE, Health, Upkeep
from quorate_client.messages import WATCH, Message, WatchCreate
from quorate_client.resource import Resource
from quorate_client.signals import Signal, Turns
from quorate_client.stream import Stream
from quorate_client.watch_state import Batch, Event, WatchState

SILENCE_MAX = 30.0
"""Time without a message after which the watch leaves the server, in seconds: servers send one every 10 s."""

PATIENCE = 22.0
"""Seconds without a message after which the watch is stale: two of the server's reports are missing."""

log = logging.getLogger("quorate_client")


class Watch(Resource):
    """An iterator over changes: see `Client.watch`. It continues on another server when its connection breaks.

    The watch starts with the first event that is awaited, or at the beginning of `async with`. It reads from the server
    only as fast as its events are taken. If it has several readers, each event goes to one of them.
    """

    def __init__(self, calls: Calls, request: Message, owner: Upkeep | None = None) -> None:
        """A recipe passes its own upkeep as `owner`. It has to confirm that when it has applied an initial state."""
        self._calls = calls
        self._has_owner = owner is not None
        self._upkeep = owner or calls.context.upkeep(f"the watch of {request.path}")
        self.health: Health = self._upkeep
        """Whether the watch is current."""
        self._state = WatchState(request)
        self._stream: Stream | None = None
        self._is_local = False  # whether the stream accepts a state of any age
        # A stale cache that resumes stays stale until it has applied the changes up to this zxid, which the server had
        # at the start of the stream. `None` if the watch does not catch up.
        self._catch_up_zxid: int | None = None
        self._failures = 0  # streams that broke since the last message
        self._next_start = 0.0  # time of the next stream
        self._batches: deque[Batch] = deque()
        self._events: deque[Event] = deque()
        self._error: QuorateError | None = None
        self._is_closed = False
        self._closed = Signal()
        self._readers = Turns(calls.context.runtime)

    async def __aenter__(self) -> Watch:
        """Returns when a server has started the watch. The watch returns all changes from then on."""
        async with self._readers.next():
            while self._state.started_zxid is None:
                await self._receive()
                self._raise_error()
        return self

    def __aiter__(self) -> Watch:
        return self

    async def __anext__(self) -> Event:
        self._calls.context.runtime.ensure_same_process()
        await self._calls.context.runtime.let_others_run()
        while True:
            with suppress(IndexError):  # other readers and `close` can empty the queue at any time
                return self._events.popleft()
            async with self._readers.next():
                if self._events:
                    continue
                batch = await self._next_batch()
                if batch is not None:
                    self._events.extend(batch.events)
            if batch is None:
                raise StopAsyncIteration

    async def next_batch(self) -> Batch | None:
        """Returns the changes of the next txn together; `None` after `close`."""
        async with self._readers.next():
            return await self._next_batch()

    async def _next_batch(self) -> Batch | None:
        while True:
            with suppress(IndexError):
                return self._batches.popleft()
            self._raise_error()
            if self._is_closed:
                return None
            self._confirm_if_caught_up()
            await self._receive()

    def _confirm_if_caught_up(self) -> None:
        """Runs when the reader asks for more than was received, so it has applied all changes up to the position."""
        position = self._state.position
        if self._catch_up_zxid is not None and position is not None and position[0] >= self._catch_up_zxid:
            self._catch_up_zxid = None
            self._upkeep.confirm()

    async def close(self) -> None:
        """Ends the watch. A task or thread that waits for an event returns."""
        self._is_closed = True
        self._batches.clear()
        self._events.clear()
        self._closed.notify()
        self._close_stream()
        if not self._has_owner:
            self._upkeep.end()

    def _close_stream(self) -> None:
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close()

    def _raise_error(self) -> None:
        """Raises the error that has ended the watch, once."""
        error, self._error = self._error, None
        if error is not None:
            raise error

    async def _receive(self) -> None:
        """Opens a stream or receives a message."""
        closed = self._closed.next()
        if self._is_closed:
            raise QuorateError("CLOSED", "the watch is closed")
        silence = waiting.silence if (waiting := self._stream) else 0
        if self._upkeep.has_worked:
            self._upkeep.expect(PATIENCE, elapsed=min(silence, PATIENCE - CHECK_INTERVAL))
        else:
            self._upkeep.expect(START_PATIENCE)
        try:
            stream = self._stream
            if stream is None:
                await self._open(closed)
                return
            if self._is_local and self._upkeep.has_worked:
                raise await stream.fail(_may_be_old())
            token = stream.newer_token()
            if token is not None:
                stream.send(WATCH.request(token=token))
            message = await stream.receive_of_watch(SILENCE_MAX, closed)
            if message is not None:
                await self._process(message)
            elif not closed.is_done:
                raise await stream.fail(QuorateError("CONNECTION_LOST", "the server sends nothing"))
        except QuorateError as error:
            if not self._is_closed:
                self._on_error(error)
        except CancelledError:
            self._upkeep.stop_waiting()
            raise

    async def _open(self, closed: Future[None]) -> None:
        context, wait = self._calls.context, max(self._next_start - time.monotonic(), 0)
        stream = await Stream.open(context, WATCH, wait + context.timeout, wait=wait, interrupts=(closed,))
        needs_no_leader = self._state.position is not None or self._upkeep.allows_stale_start
        request = self._state.next_request(self._calls.watch_options("session" if needs_no_leader else None))
        request.access.required = self._upkeep.requires_access
        request.access.was_denied = self._upkeep.doubt is not None and self._upkeep.doubt.reason == "NO_AUTH"
        self._is_local = self._upkeep.wants_local_state
        if self._is_local:
            request.options.consistency = "CONSISTENCY_LOCAL"
            request.options.ClearField("min_zxid")
        stream.send(WATCH.request(create=request))
        self._stream = stream
        if closed.is_done:  # `close` found no stream
            self._close_stream()

    async def _process(self, message: Message) -> None:
        was_live = self._state.position is not None
        for item in message.items:
            if item.HasField("canceled"):
                await self._on_canceled(item.canceled)
                return
            self._failures = 0
            if item.HasField("created"):
                self._on_created(item.created)
                resumes_stale_copy = was_live and self._upkeep.keeps_copy and self._upkeep.stale is not None
                self._catch_up_zxid = message.header.zxid if resumes_stale_copy else None
            if item.HasField("progress") and self._catch_up_zxid is not None:
                self._catch_up_zxid = item.progress.zxid  # a server ends the replay with a progress report
            if (was_live or not self._has_owner) and self._catch_up_zxid is None:
                self._upkeep.confirm()
            self._add(self._state.on_item(item, message.header.timeline_id))

    def _on_created(self, created: Message) -> None:
        self._upkeep.doubt = _may_be_old() if self._is_local else None
        if created.denied:
            self._upkeep.doubt = QuorateError("NO_AUTH", "the ACL does not let you read the watched znode")
        elif created.caller_id:
            # From now on, an empty state must not replace what the consumer shows.
            self._upkeep.requires_access = True

    async def _on_canceled(self, canceled: Message) -> None:
        """Prepares another stream. Raises the error if the watch has failed."""
        if not canceled.HasField("error"):
            self._is_closed = True  # by the protocol, the client has canceled the watch
            self._close_stream()
            return
        stream, self._stream, error = self._stream, None, from_message(canceled.error)
        if stream is not None:
            error = await stream.fail(error)
        self._delay_next_start(error)
        self._add(self._state.on_canceled(canceled, error))

    def _on_error(self, error: QuorateError) -> None:
        """Prepares another stream, or ends the watch."""
        self._close_stream()
        backoff = retry.RETRY if error.is_retryable else retry.REJECTED
        if error.reason == "UNIMPLEMENTED" and self._state.started_zxid is not None:
            error = QuorateError("CONNECTION_LOST", f"a proxy has no route to the servers: {error}")
        fails_fast = self._calls.context.fail_fast and self._state.started_zxid is None
        if not error.is_retryable or (fails_fast and error.reason == "UNREACHABLE"):
            self._is_closed, self._error = True, error
            if not self._has_owner:
                self._upkeep.end(error)
            return
        log.debug("watch stream ended error=%s", error)
        self._delay_next_start(error, backoff)
        self._add(self._state.on_break())

    def _delay_next_start(self, error: QuorateError, backoff: retry.Backoff = retry.RETRY) -> None:
        self._upkeep.interrupt(error)
        self._catch_up_zxid = None
        self._failures += 1
        self._next_start = time.monotonic() + backoff.random_wait(self._failures)

    def _add(self, batch: Batch | None) -> None:
        if batch is not None:
            self._batches.append(batch)


def _may_be_old() -> QuorateError:
    return QuorateError("UNAVAILABLE", "it has started from a state that may be old")


def recipe_watch(calls: Calls, owner: Upkeep, path: str, kind: str, *, data: bool = False) -> Watch:
    """Returns the watch of a recipe, which begins with the present state."""
    request = WatchCreate(watch_id=1, path=path, kind=f"WATCH_KIND_{kind}", send_initial=True, with_data=data)
    return Watch(calls, request, owner)
