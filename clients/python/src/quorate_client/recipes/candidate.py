"""`Candidate`: takes part in one election after another, each with a session of its own."""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

from quorate_client.calls import CLOSE_TIMEOUT, Calls
from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.recipes.election import work_until_lost
from quorate_client.recipes.lock import Lock
from quorate_client.resource import Resource
from quorate_client.session import Session, open_session
from quorate_client.signals import Turns

PAUSE = 1.0
"""Seconds before the next election, so that work that returns at once does not cause a busy loop."""

log = logging.getLogger("quorate_client")


class Candidate(Resource):
    """Leads whenever it is elected, and stands again 1 s after its work has returned or after a loss, also through
    outages. It gives leadership up only when the work has returned."""

    def __init__(self, calls: Calls, path: str, data: bytes | None, timeout: float) -> None:
        self.last_error: QuorateError | None = None
        """Why it last had to stand again; `None` at first, and if its work had returned."""
        self._calls = calls
        self._runtime = calls.context.runtime
        self._path = path
        self._data = data
        self._timeout = timeout
        self._runs = Turns(self._runtime)
        self._closed: Future[None] = Future()
        self._leadership: Lock | None = None
        self._may_pass = {"SESSION_EXPIRED", "SESSION_MOVED", "NO_NODE", "DISK_FULL", "CLOSED"}

    async def run(self, lead: Callable[[Lock], Awaitable[object]]) -> None:
        """Runs `lead(leadership)` after each election, and cancels it when leadership is lost or may be lost.

        Returns after `close`. Raises an exception of `lead` while it still led, or an error that waiting cannot mend.
        """
        await self._run(lambda leadership: work_until_lost(leadership, lead))

    async def close(self) -> None:
        """Tells the work to stop, and waits for the end of `run` for at most 2 s."""
        self._closed.set_result(None)
        if self._leadership is not None:
            self._leadership._revoke(QuorateError("CLOSED", "the candidate is closed"))
        with suppress(QuorateError):
            async with self._runs.next(time.monotonic() + CLOSE_TIMEOUT):
                pass

    async def _run(self, lead: Callable[[Lock], Awaitable[object]]) -> None:
        async with self._runs.next():
            while not self._closed.is_done:
                error = await self._take_part(lead)
                if self._closed.is_done:
                    return
                if error is not None and error.reason == "CLOSED":
                    raise QuorateError("CLOSED", "the client is closed: create another one")
                self.last_error = error
                level = logging.WARNING if error else logging.INFO
                log.log(level, "candidate stands again path=%s reason=%s", self._path, error or "its work has returned")
                with suppress(QuorateError):  # `CLOSED`, which matters only if the candidate is still open
                    await self._runtime.wait_any(self._closed, timeout=PAUSE)

    async def _take_part(self, lead: Callable[[Lock], Awaitable[object]]) -> QuorateError | None:
        """Takes part in one election. Returns why the place or the leadership was lost."""
        standing = self._runtime.spawn(self._stand())
        try:
            await self._runtime.wait_any(standing, self._closed)
            if self._closed.is_done:
                return None
            session, leadership = standing.result()
        except QuorateError as error:
            if not error.is_retryable and error.reason not in self._may_pass:
                raise
            return error
        else:
            return await self._lead(session, leadership, lead)
        finally:
            standing.cancel()
            with suppress(QuorateError):  # `CLOSED`: the client has closed the session
                if not standing.is_done:
                    await self._runtime.wait_any(standing)
                if standing.error is None:
                    session, leadership = standing.result()
                    leadership._revoke(QuorateError("CLOSED", "the leadership has ended"))
                    await session.close()

    async def _stand(self) -> tuple[Session, Lock]:
        session = await open_session(self._calls, self._timeout)
        self._may_pass.add("AUTH_FAILED")  # A token that has worked may be renewed late.
        try:
            self._leadership = await session.lock(self._path, data=self._data)
        except BaseException:
            await session.close()
            raise
        return session, self._leadership

    async def _lead(
        self, session: Session, leadership: Lock, lead: Callable[[Lock], Awaitable[object]]
    ) -> QuorateError | None:
        leadership._make_loss_final()
        try:
            await lead(leadership)
        except Exception as error:
            loss = await _find_loss(session, leadership)
            if loss is None:
                raise
            # A fenced write, or a call during the outage, shows no fault of the work.
            is_expected = isinstance(error, QuorateError) and (error.path == leadership.path or error.is_retryable)
            if not is_expected and str(error) != str(loss):
                log.warning("work failed after the end of its leadership path=%s", self._path, exc_info=error)
            return loss
        return None if leadership.is_held else await _find_loss(session, leadership)


async def _find_loss(session: Session, leadership: Lock) -> QuorateError | None:
    """Returns `None` if a server confirms the leadership. A fenced write can fail before the lock knows of the loss."""
    if leadership._revoked.is_done:
        return leadership._revoked.result()
    try:
        session.ensure_alive()
        await session.get(leadership.path, consistency="linearizable", timeout=CLOSE_TIMEOUT)
    except QuorateError as error:
        return error
    return None
