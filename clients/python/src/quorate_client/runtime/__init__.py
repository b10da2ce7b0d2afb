"""What differs between asyncio and threads.

The rest of this package is written once, as coroutines that wait only in a `Runtime`. With asyncio these waits suspend
the coroutine. With threads they block the thread, so that `threads.run` runs a coroutine like a function.
"""

from __future__ import annotations

import asyncio
import logging
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, TypeVar

from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.transport.reactor import Reactor

T = TypeVar("T")

log = logging.getLogger("quorate_client")


class Task(Future[T], ABC):
    """Background work."""

    @abstractmethod
    def cancel(self) -> None:
        """Raises `CancelledError` in the work, at its next wait."""

    def fail(self, error: BaseException) -> None:
        if not isinstance(error, QuorateError | asyncio.CancelledError):
            log.error("background work failed", exc_info=error)
        self.set_exception(error)


class Runtime(ABC):
    """Runs the coroutines of one client."""

    def __init__(self) -> None:
        self._process = os.getpid()
        self._closed: Future[None] = Future()

    @abstractmethod
    def spawn(self, work: Coroutine[Any, Any, T], *, is_brief: bool = False) -> Task[T]:
        """Runs a coroutine in the background, until it is done or cancelled, or the runtime is closed.

        If no thread can be started for it, brief work is done at once, and other work fails with `CLOSED`.
        """

    @abstractmethod
    def start_timer(self, action: Callable[[], float], reactor: Reactor) -> Callable[[], None]:
        """Calls `action` soon, and again within each delay that it returns. Returns a function that stops the timer.

        The timer needs no thread of its own, and is late whenever background work cannot run. `action` must not wait.
        """

    @abstractmethod
    async def wait_any(self, *futures: Future[Any], timeout: float | None = None) -> bool:
        """Waits until one of the futures is done. Returns whether one is. Without futures, waits for the timeout."""

    @abstractmethod
    async def let_others_run(self) -> None:
        """For iterators that can return many items without a wait. Their reader must not starve the keep-alives."""

    @abstractmethod
    def blocked_thread(self) -> int | None:
        """Identifies the thread that a wait of the caller blocks, if any. Only a signal handler can call from there."""

    def _is_any_done(self, futures: Sequence[Future[Any]]) -> bool:
        """Returns the result of `wait_any`. Raises `CLOSED` if the runtime was closed before a future was done."""
        for future in futures:
            if future.is_done and not isinstance(future.error, asyncio.CancelledError):
                return True
        self.ensure_open()
        return any(future.is_done for future in futures)

    def close(self) -> None:
        """Ends all background work. Later waits fail with `CLOSED`."""
        self._closed.set_result(None)

    @property
    def is_open(self) -> bool:
        return not self._closed.is_done and self._process == os.getpid()

    def ensure_open(self) -> None:
        """Raises `CLOSED` if the runtime is closed or belongs to another process."""
        if self._closed.is_done:
            raise QuorateError("CLOSED", "the client is closed: create another one")
        self.ensure_same_process()

    def ensure_same_process(self) -> None:
        """Raises `CLOSED` in a forked process."""
        if self._process != os.getpid():
            text = "the process has forked since the client was created: create a client in each process"
            raise QuorateError("CLOSED", text)
