"""The runtime of `quorate_client`: threads, or the greenlets that gevent puts in their place."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from typing import Any, TypeVar

from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.runtime import Runtime, Task
from quorate_client.transport.reactor import Reactor, start_thread

T = TypeVar("T")


def run(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine whose waits block instead of suspending it."""
    try:
        work.send(None)
    except StopIteration as done:
        return done.value  # type: ignore[no-any-return]
    raise RuntimeError("a coroutine waited outside of its runtime")


class Threads(Runtime):
    """Blocks the calling threads, and runs background work in daemon threads."""

    def spawn(self, work: Coroutine[Any, Any, T], *, is_brief: bool = False) -> Task[T]:
        task = ThreadTask(work)
        try:
            start_thread("quorate", task.run)
        except OSError as error:
            if is_brief:
                task.run()
            else:
                work.close()
                task.fail(QuorateError("CLOSED", str(error)))
        return task

    def start_timer(self, action: Callable[[], float], reactor: Reactor) -> Callable[[], None]:
        def fire() -> None:
            reactor.set_coarse_timer(fire, action())

        reactor.submit(fire)
        return lambda: reactor.submit(reactor.cancel_timer, fire)

    async def wait_any(self, *futures: Future[Any], timeout: float | None = None) -> bool:
        self.ensure_open()
        task = current_task.get()
        waited = (*futures, self._closed) if task is None else (*futures, self._closed, task.cancelling)
        gate = threading.Lock()
        gate.acquire()

        def wake() -> None:
            try:  # noqa: SIM105 (`suppress` is slow, and each call gets here)
                gate.release()
            except RuntimeError:  # another future was done first
                pass

        try:
            for future in waited:
                future.waiters.add(wake)
                if future.is_done:
                    break
            else:
                gate.acquire(timeout=-1 if timeout is None or timeout > threading.TIMEOUT_MAX else max(timeout, 0))
        finally:
            for future in waited:
                future.waiters.discard(wake)
        return self._is_any_done(futures)

    async def let_others_run(self) -> None:
        """Threads are preempted."""

    def blocked_thread(self) -> int:
        return threading.get_ident()

    def ensure_open(self) -> None:
        """Also ends a cancelled task, which otherwise could make further calls without a wait."""
        if not self.is_open:
            super().ensure_open()
        task = current_task.get()
        if task is not None and task.cancelling.is_done:
            task.cancelling = Future()  # so that the task can clean up
            raise asyncio.CancelledError


class ThreadTask(Task[T]):
    def __init__(self, work: Coroutine[Any, Any, T]) -> None:
        super().__init__()
        self._work = work
        self.cancelling: Future[None] = Future()

    def run(self) -> None:
        outer = current_task.set(self)
        try:
            self.set_result(run(self._work))
        except BaseException as error:
            self.fail(error)
        finally:
            current_task.reset(outer)

    def cancel(self) -> None:
        self.cancelling.set_result(None)


current_task: ContextVar[ThreadTask[Any] | None] = ContextVar("quorate_task", default=None)
"""The task that runs in this thread or greenlet; `None` in those of the application."""
