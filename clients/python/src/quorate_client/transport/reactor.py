"""`Reactor`: the thread that serves the sockets and timers of one client."""

from __future__ import annotations

import logging
import math
import os
import selectors
import socket
import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Protocol, TypeAlias

Action: TypeAlias = Callable[[], None]

COARSE_STEP = 0.125
"""Coarse timers are due at multiples of this time in seconds, counted from the creation of their reactor."""

log = logging.getLogger("quorate_client")


class Closeable(Protocol):
    def close(self) -> None: ...


class Reactor:
    """`start`, `submit` and `stop` are for any thread, everything else only for the reactor's own."""

    def __init__(self) -> None:
        self.resources: set[Closeable] = set()
        """Closed when the reactor stops."""
        self._process = os.getpid()
        self._inbox: deque[tuple[Callable[..., None], tuple[Any, ...]]] = deque()
        self._deferred: dict[Action, None] = {}
        self._timers: dict[Action, float] = {}
        self._first_due = math.inf  # no timer is due earlier, so most turns need not look at them
        self._created_at = time.monotonic()  # reactors that wake at the same time contend for the interpreter's lock
        self._selector = create_selector()
        self._bell: Bell | None = None
        self._is_sleeping = False
        self._is_stopped = False

    def start(self) -> None:
        """Starts the thread, unless it runs. Raises `OSError`."""
        if self._bell is None and not self._is_stopped:
            self._bell = bell = Bell()
            try:
                start_thread("quorate-io", lambda: self._run(bell))
            except OSError:
                self._bell = None
                raise

    def submit(self, function: Callable[..., None], *arguments: Any) -> None:
        """Calls the function in the reactor's thread, unless the reactor has stopped. Takes no lock."""
        if not self._is_stopped:
            self._inbox.append((function, arguments))
            self._wake()

    def stop(self) -> None:
        """Ends the thread, without waiting for it."""
        self._is_stopped = True
        self._wake()

    def defer(self, action: Action) -> None:
        """Runs the action before the thread sleeps, once for any number of calls."""
        self._deferred[action] = None

    def set_timer(self, action: Action, delay: float) -> None:
        """Runs the action after the delay. Replaces an earlier timer for the same action."""
        due = time.monotonic() + delay
        self._timers[action] = due
        self._first_due = min(self._first_due, due)

    def set_coarse_timer(self, action: Action, delay: float) -> None:
        """Like `set_timer`, but the action may run up to 125 ms earlier. Thousands of these share a few wake-ups."""
        if delay >= 2 * COARSE_STEP:
            delay -= (time.monotonic() + delay - self._created_at) % COARSE_STEP
        self.set_timer(action, delay)

    def cancel_timer(self, action: Action) -> None:
        self._timers.pop(action, None)

    def watch(self, watched: socket.socket, events: int, action: Action) -> None:
        """Runs the action whenever the socket is ready for one of the events. Without events, forgets the socket."""
        with suppress(KeyError):
            self._selector.unregister(watched)
        if events:
            self._selector.register(watched, events, action)

    def _wake(self) -> None:
        if self._is_sleeping and (bell := self._bell) is not None:
            bell.ring()

    def _run(self, bell: Bell) -> None:
        self.watch(bell.receiver, selectors.EVENT_READ, bell.silence)
        while not self._is_stopped:
            try:
                self._turn()
            except Exception:
                log.exception("background work failed")
        if self._process == os.getpid():
            self._release(bell)

    def _turn(self) -> None:
        """Waits for sockets, a timer or submitted work, and does all that is due."""
        now = time.monotonic()
        due = self._first_due
        self._is_sleeping = True  # before the look at the inbox, so that no call of `submit` is missed
        has_work = self._inbox or self._deferred or self._is_stopped
        ready = self._selector.select(0 if has_work else None if due == math.inf else due - now)
        self._is_sleeping = False
        if self._process != os.getpid():  # with gevent, this thread is a greenlet, which continues after a fork
            self._is_stopped = True
            return
        for key, _ in ready:
            key.data()
        self._run_queued()
        # Only timers that were due before the look at the sockets: a reply that came in time wins.
        if due <= now:
            for action in list(self._timers):
                if self._timers.get(action, math.inf) <= now:
                    del self._timers[action]
                    action()
            self._first_due = min(self._timers.values(), default=math.inf)

    def _run_queued(self) -> None:
        for _ in range(len(self._inbox)):
            function, arguments = self._inbox.popleft()
            function(*arguments)
        while self._deferred:
            action = next(iter(self._deferred))
            del self._deferred[action]
            action()

    def _release(self, bell: Bell) -> None:
        for resource in list(self.resources):
            resource.close()
        self.watch(bell.receiver, 0, bell.silence)
        self._bell = None
        self._inbox.clear()
        self._deferred.clear()
        self._timers.clear()


class Bell:
    """Wakes a thread that waits for sockets. It is closed with its last reference: a thread may be ringing it."""

    def __init__(self) -> None:
        self._sockets: tuple[socket.socket, ...] = ()
        self._sender, self.receiver = self._sockets = socket.socketpair()
        for end in self._sockets:
            end.setblocking(False)

    def ring(self) -> None:
        try:
            self._sender.send(b"!")
        except BlockingIOError:  # it has been rung often enough
            return

    def silence(self) -> None:
        try:
            self.receiver.recv(256)
        except BlockingIOError:
            return

    def __del__(self) -> None:
        for end in self._sockets:
            end.close()


def create_selector() -> selectors.BaseSelector:
    """Unlike epoll and kqueue, these selectors have no state in the kernel that a forked process would share."""
    return selectors.PollSelector() if hasattr(selectors, "PollSelector") else selectors.SelectSelector()


def start_thread(name: str, work: Action) -> None:
    """Starts a daemon thread. Raises `OSError` if that is impossible, as in `atexit` functions of Python 3.12."""
    try:
        threading.Thread(target=work, name=name, daemon=True).start()
    except RuntimeError as error:
        raise OSError(f"no thread can be started: {error}") from None
