"""The runtime of `quorate_client.aio`: an asyncio event loop."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar

from quorate_client.future import Future
from quorate_client.runtime import Runtime, Task
from quorate_client.transport.reactor import Reactor

T = TypeVar("T")

TIME_SLICE = 0.01
"""Seconds after which an iterator suspends its reader. Doing so for each item would slow a fast reader down."""


class EventLoop(Runtime):
    """Uses the running event loop, so a client can outlive one. Its background work ends with the loop."""

    def __init__(self) -> None:
        super().__init__()
        self._tasks: set[asyncio.Task[Any]] = set()  # the event loop itself keeps only weak references
        self._slice_ends_at = 0.0

    def spawn(self, work: Coroutine[Any, Any, T], *, is_brief: bool = False) -> Task[T]:
        task = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return LoopTask(task)

    def start_timer(self, action: Callable[[], float], reactor: Reactor) -> Callable[[], None]:
        """Uses the event loop, because the reactor's thread continues while a coroutine blocks the loop."""
        loop = asyncio.get_running_loop()
        timer: asyncio.TimerHandle

        def fire() -> None:
            nonlocal timer
            timer = loop.call_later(action(), fire)

        def stop() -> None:
            timer.cancel()

        timer = loop.call_later(0, fire)
        return stop

    async def wait_any(self, *futures: Future[Any], timeout: float | None = None) -> bool:
        self.ensure_open()
        loop = asyncio.get_running_loop()
        woken: asyncio.Future[None] = loop.create_future()

        def resume() -> None:
            if not woken.done():
                woken.set_result(None)

        def wake() -> None:
            with suppress(RuntimeError):  # the event loop is closed
                loop.call_soon_threadsafe(resume)

        waited = (*futures, self._closed)
        timer = None if timeout is None else loop.call_later(timeout, resume)
        try:
            for future in waited:
                future.waiters.add(wake)
                if future.is_done:
                    loop.call_soon(resume)  # other tasks run first, even if the caller never has to wait
            await woken
        finally:
            for future in waited:
                future.waiters.discard(wake)
            if timer is not None:
                timer.cancel()
        return self._is_any_done(futures)

    async def let_others_run(self) -> None:
        if time.monotonic() >= self._slice_ends_at:
            await asyncio.sleep(0)
            self._slice_ends_at = time.monotonic() + TIME_SLICE

    def blocked_thread(self) -> None:
        return None

    def close(self) -> None:
        super().close()
        for task in self._tasks:
            with suppress(RuntimeError):  # its event loop is closed
                task.cancel()


class LoopTask(Task[T]):
    def __init__(self, task: asyncio.Task[T]) -> None:
        super().__init__()
        self._task = task
        task.add_done_callback(self._on_done)

    def cancel(self) -> None:
        with suppress(RuntimeError):  # its event loop is closed
            self._task.cancel()

    def _on_done(self, task: asyncio.Task[T]) -> None:
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        if error is None:
            self.set_result(task.result())
        else:
            self.fail(error)
