"""`RollCall`: one read tells all locks of a session that have no watch whether their znodes still exist."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from quorate_client.errors import QuorateError

if TYPE_CHECKING:
    from quorate_client.runtime import Task
    from quorate_client.session import Session

INTERVAL = 5.0
"""Seconds between two reads."""


class RollCall:
    def __init__(self, session: Session) -> None:
        self._session = session
        self._looks: dict[str, Callable[[], Awaitable[None]]] = {}
        self._task: Task[None] | None = None

    def add(self, path: str, look: Callable[[], Awaitable[None]]) -> None:
        """Calls `look` after each round that has not found the znode."""
        self._looks[path] = look
        if self._task is None or self._task.is_done:
            self._task = self._session.runtime.spawn(self._run())

    def remove(self, path: str) -> None:
        self._looks.pop(path, None)

    def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()

    async def _run(self) -> None:
        while not self._session.has_ended:
            await self._session.runtime.wait_any(timeout=INTERVAL)
            looks = self._looks.copy()
            try:
                present = await self._session.ephemerals() if looks else []
            except QuorateError as error:
                # If the list is too long for a reply, each lock has to look by itself.
                present = [] if error.reason == "TOO_LARGE" else list(looks)
            for path in looks.keys() - present:
                await looks[path]()
