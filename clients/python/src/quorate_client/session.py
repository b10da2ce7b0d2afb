"""`Session`: a session that keeps itself alive across connections and servers."""

from __future__ import annotations

import logging
import math
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from quorate_client import messages, retry
from quorate_client.calls import CLOSE_TIMEOUT, Calls, Context
from quorate_client.errors import QuorateError, SessionExpired
from quorate_client.future import Future
from quorate_client.keep_alives import KeepAlives, touch
from quorate_client.messages import Message
from quorate_client.recipes.election import work_until_lost
from quorate_client.recipes.held_locks import HeldLocks
from quorate_client.recipes.lock import Contender, Lock, acquire
from quorate_client.recipes.reader import Reader
from quorate_client.recipes.roll_call import RollCall
from quorate_client.resource import Opening
from quorate_client.retry import Attempts
from quorate_client.session_state import SessionState, State, now
from quorate_client.signals import Signal
from quorate_client.silence import RESUME_DELAY_MAX
from quorate_client.stream import GoneAwayError, Stream
from quorate_client.znodes import Znodes

T = TypeVar("T")

log = logging.getLogger("quorate_client")


async def open_session(calls: Calls, timeout: float) -> Session:
    """Opens a session. `calls` are those of its client."""
    deadline = time.monotonic() + calls.context.timeout
    while True:
        sent_at = now()
        remaining = deadline - time.monotonic()
        opened = await calls.manage_session(messages.OPEN_SESSION, timeout_ms=round(timeout * 1000), timeout=remaining)
        interval = opened.timeout_ms / 1000 / 3
        try:
            if now() - sent_at >= interval:
                # The call took long, so the session may be about to expire.
                sent_at = await _confirm(calls.context, _credential(opened), interval, deadline)
            return Session(calls, opened, sent_at)
        except SessionExpired as error:
            log.debug("opening another session error=%s", error)


async def _confirm(context: Context, credential: Message, interval: float, deadline: float) -> float:
    """Keeps a session alive once. Returns the time at which that request was sent."""

    async def attempt(wait: float) -> float:
        stream = await Stream.open(context, messages.KEEP_ALIVE, deadline - time.monotonic(), wait=wait)
        try:
            return await KeepAlives(stream, credential, interval).next_reply()
        finally:
            stream.close()

    attempts = Attempts(is_write=False, is_repeatable=True, fail_fast=context.fail_fast)
    return await context.repeat(attempts, deadline, attempt)


def _credential(opened: Message) -> Message:
    return messages.SessionCredential(session_id=opened.session_id, secret=opened.secret)


class Session(Znodes):
    """The calls of a client in a session, whose ephemeral znodes exist as long as the session: see `Client.session`.

    The session keeps itself alive until it is closed. It continues on another server when its connection breaks. Its
    writes take effect in the order in which they are awaited.
    """

    def __init__(self, calls: Calls, opened: Message, sent_at: float) -> None:
        self.id: int = opened.session_id
        """The `ephemeral_owner` in the stat of its ephemeral znodes."""
        self.timeout: float = opened.timeout_ms / 1000
        """The granted timeout in seconds."""
        self._credential = _credential(opened)
        self._state = SessionState(self.timeout, sent_at, self._log_loss)
        super().__init__(calls.in_session(self._credential, self._state))
        self._changed = Signal()
        self._lock = threading.RLock()  # a signal handler can close the session while its thread does
        self._closing: Future[None] | None = None
        self._roll_call = RollCall(self)
        self._held_locks = HeldLocks()
        self._keep_alives: KeepAlives | None = None
        self._keeper = self.runtime.spawn(self._stay_alive())
        calls.context.sessions.add(self)

    @property
    def state(self) -> State:
        """`"CONNECTED"`, `"SUSPENDED"`, `"RECONNECTED"` or `"LOST"`."""
        return self._state.state if self.runtime.is_open else "LOST"

    @property
    def remaining(self) -> float:
        """Time in seconds within which the session cannot expire; 0 if it is `"LOST"`."""
        return self._state.remaining if self.runtime.is_open else 0

    @property
    def has_ended(self) -> bool:
        """Whether the session has ended for certain. One that is only `"LOST"` can turn out to be alive."""
        return self._state.end is not None

    async def states(self) -> AsyncIterator[State]:
        """Iterates over the states, from the present one to the end of the session.

        A slow reader gets only the latest state, but always notices an interruption.
        """
        seen = None
        while True:
            changed = self._changed.next()
            present = self.state, self._state.reconnections
            if present != seen:
                seen = present
                yield present[0]
            elif self._state.end is not None:
                return
            else:
                limit = min(self._state.remaining or RESUME_DELAY_MAX, RESUME_DELAY_MAX)
                await self.runtime.wait_any(changed, timeout=limit)

    async def ephemerals(self, prefix: str = "", *, timeout: float | None = None) -> list[str]:
        """Returns the paths of the session's ephemeral znodes that begin with `prefix`."""
        reply = await self._calls.read(messages.GET_EPHEMERALS, prefix=prefix, timeout=timeout)
        return list(reply.paths)

    def lock(self, path: str, *, timeout: float | None = None, data: bytes | None = None) -> Opening[Lock]:
        """Waits for a lock, and holds it during `with`.

        If others hold it for longer than `timeout` seconds, the call fails with `Timeout`; `timeout=0` takes the lock
        only if it is free. Others can read `data` with `Client.leader`. The lock is not reentrant.
        """
        return Opening(acquire(self, Contender(self, path), path, timeout, data))

    def shared_lock(self, path: str, *, timeout: float | None = None, data: bytes | None = None) -> Opening[Lock]:
        """As `lock`, but many can hold it at once, though none together with a holder of `lock` on the same path.

        It also waits for callers of `lock` that asked earlier, so these do not starve.
        """
        return Opening(acquire(self, Reader(self._calls, path), path, timeout, data))

    async def lead(self, path: str, work: Callable[[Lock], Awaitable[T]], *, data: bytes | None = None) -> T:
        """Waits for leadership, runs `work(leadership)`, and gives leadership up. Returns the result of `work`.

        `work` is cancelled when leadership is lost. The call then fails with the reason.
        """
        async with self.lock(path, data=data) as leadership:
            return await work_until_lost(leadership, work)

    def ensure_alive(self) -> None:
        """Raises the reason if the session has ended or may have ended."""
        loss = self._state.loss()
        if loss is not None:
            raise loss
        self.runtime.ensure_open()

    async def while_alive(self, work: Coroutine[Any, Any, T], timeout: float | None = None) -> T:
        """Runs `work` in the background until it is done. Cancels it when the session is lost, or after the timeout."""
        deadline = time.monotonic() + timeout if timeout is not None else math.inf
        task = self.runtime.spawn(work)
        try:
            while True:
                changed = self._changed.next()
                self.ensure_alive()
                remaining = deadline - time.monotonic()
                if task.is_done:
                    return task.result()
                if remaining <= 0:
                    raise QuorateError("TIMEOUT", f"not done after {timeout} s")
                limit = min(self._state.remaining, remaining, RESUME_DELAY_MAX)
                await self.runtime.wait_any(task, changed, timeout=limit)
        finally:
            task.cancel()

    async def close(self) -> None:
        """Closes the session, and deletes its ephemeral znodes. If no server replies, the session expires later."""
        if self.runtime.is_open:
            with suppress(QuorateError):  # `CLOSED`: the client was closed meanwhile
                await self.runtime.wait_any(self.start_closing(time.monotonic() + CLOSE_TIMEOUT), timeout=CLOSE_TIMEOUT)

    def start_closing(self, deadline: float) -> Future[None]:
        """Closes the session in the background, so that it is also closed if the caller is cancelled."""
        with self._lock:
            if self._closing is None:
                has_ended = self._state.end is not None
                # The state is `LOST` from now on: work under a lock has to stop before another session gets the lock.
                self._end(QuorateError("CLOSED", "the session is closed: open another one"))
                self._closing = self.runtime.spawn(self._close(has_ended, deadline), is_brief=True)
            return self._closing

    async def _close(self, has_ended: bool, deadline: float) -> None:
        self._keeper.cancel()
        try:
            if not has_ended:
                method, credential = messages.CLOSE_SESSION, self._credential
                await self._calls.manage_session(method, session=credential, timeout=deadline - time.monotonic())
        except QuorateError as error:
            if error.reason != "SESSION_EXPIRED":
                log.warning("session not closed, it expires later session=%#x error=%s", self.id, error)
        finally:
            self._calls.context.sessions.discard(self)

    async def _stay_alive(self) -> None:
        """Sends keep-alives until the session has ended, on one stream after another."""
        context, interval, failures = self._calls.context, self.timeout / 3, 0
        backoff = retry.RETRY
        stop_clock_checks = self.runtime.start_timer(self._check_clock, context.connections.reactor)
        try:
            while self._state.end is None:
                try:
                    wait = backoff.random_wait(failures)
                    failures += 1
                    stream = await Stream.open(context, messages.KEEP_ALIVE, wait + interval, wait=wait)
                    stream.on_failure = self._state.on_failure
                    self._keep_alives = KeepAlives(stream, self._credential, interval, self._on_queued)
                    try:
                        while self._state.end is None:
                            sent_at = await self._keep_alives.next_reply()
                            failures = 0
                            self._on_reply(sent_at)
                    finally:
                        stream.close()
                except QuorateError as error:
                    log.debug("keep-alive failed session=%#x error=%s", self.id, error)
                    self._state.on_failure(error)
                    if error.reason in ("SESSION_EXPIRED", "SESSION_MOVED", "CLOSED"):
                        self._end(error)
                        context.sessions.discard(self)
                    elif failures or not isinstance(error, GoneAwayError):
                        backoff = retry.RETRY if error.is_retryable or self._state.remaining else retry.REJECTED
                        self._state.on_break()
                        self._changed.notify()
        finally:
            stop_clock_checks()
            self._roll_call.stop()
            self._end(QuorateError("CLOSED", "the session is not kept alive any more: open another one"))

    def _check_clock(self) -> float:
        """Returns the time until the next check."""
        if self._keep_alives is not None:
            self._keep_alives.notice_suspension()
        return self._state.check_clock()

    def _on_queued(self) -> None:
        self.runtime.spawn(self._bypass_queue())

    async def _bypass_queue(self) -> None:
        """Sends a keep-alive on a second connection. On the first, its reply could wait until the session is lost."""
        context, interval = self._calls.context, self.timeout / 3
        try:
            self._on_reply(await touch(context, self._credential, interval))
        except QuorateError as error:
            log.debug("keep-alive on a second connection failed session=%#x error=%s", self.id, error)
            self._state.on_failure(error)
            if error.reason == "SESSION_EXPIRED" and not self.has_ended:
                self._end(error)
                context.sessions.discard(self)
            elif self._state.remaining <= interval:
                self._state.on_break()
                self._changed.notify()

    def _on_reply(self, sent_at: float) -> None:
        self._state.notice_timeout()  # logs outside of the lock, which a signal handler may need
        with self._lock:  # replies come on two connections
            self._state.on_reply(sent_at)
        self._changed.notify()

    def _end(self, error: QuorateError) -> None:
        self._state.on_end(error)
        self._changed.notify()

    def _log_loss(self, cause: str) -> None:
        if self.runtime.is_open:  # in a forked process, the session belongs to the parent
            log.warning("session lost: %s session=%#x", cause, self.id)
