"""`Signal` and `Turns`: waiting for other tasks or threads."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.runtime import Runtime


class Signal:
    """Wakes all that wait for the next change of a state."""

    def __init__(self) -> None:
        # At most one entry. Unlike a lock, the atomic methods of `dict` cannot block a signal handler.
        self._next: dict[None, Future[None]] = {}

    def next(self) -> Future[None]:
        """Returns a future for the next call of `notify`. Get it before reading the state: then no change is missed."""
        return self._next.setdefault(None, Future())

    def notify(self) -> None:
        notified = self._next.pop(None, None)
        if notified is not None:
            notified.set_result(None)


class Turns:
    """Lets callers pass one at a time, in the order in which they arrived."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._lock = threading.RLock()
        self._callers: dict[Future[None], int | None] = {}  # in order; the first one has its turn

    @asynccontextmanager
    async def next(self, deadline: float = math.inf) -> AsyncIterator[None]:
        """Waits until all earlier callers have left this block.

        A signal handler passes at once if its thread is an earlier caller, which cannot leave before the handler does.
        """
        turn: Future[None] = Future()
        caller = self._runtime.blocked_thread()
        with self._lock:
            can_pass = not self._callers or (caller is not None and caller in self._callers.values())
            self._callers[turn] = caller
        try:
            if not can_pass and not await self._runtime.wait_any(turn, timeout=max(deadline - time.monotonic(), 0)):
                message = "the write was not sent, because an earlier write of the session is still in flight"
                raise QuorateError("TIMEOUT", message)
            yield
        finally:
            with self._lock:
                had_turn = next(iter(self._callers)) is turn
                del self._callers[turn]
                following = next(iter(self._callers), None) if had_turn else None
            if following is not None:
                following.set_result(None)
