"""`Reader`: a contender for a shared lock, whose znode the servers manage."""

from __future__ import annotations

import logging

from quorate_client.calls import Calls
from quorate_client.errors import QuorateError, Reason
from quorate_client.messages import ACQUIRE, RELEASE, Message
from quorate_client.recipes import lock_service
from quorate_client.recipes.waiting import OPERATIONAL, persist

WAIT_MS = 30_000
"""Wait of one call. Servers allow twice as much, but proxies often end a call after 60 s of silence."""

REFUSALS: frozenset[Reason] = frozenset({"UNREACHABLE", "UNIMPLEMENTED", "NO_AUTH", "QUOTA_EXCEEDED", "DISK_FULL"})
"""A call that fails for such a reason has not joined the queue, and a release would keep failing in the same way."""

log = logging.getLogger("quorate_client")


class Reader:
    """One attempt, named by a request id of its session. Any server finds its place by that id."""

    def __init__(self, calls: Calls, directory: str) -> None:
        self._calls = calls
        self._context = calls.context
        self._request = ACQUIRE.request(
            path=directory.rstrip("/") or directory, mode="LOCK_MODE_READ", own_keep_alives=True
        )
        self._may_have_place = False

    async def acquire(self, data: bytes | None, *, can_wait: bool) -> tuple[str, int]:
        """Joins the queue, and waits until only readers are ahead. Returns the path of the znode, and the token."""
        request = self._request
        request.MergeFrom(ACQUIRE.request(data=data, keep_place=can_wait))
        # The first call does not wait, because the other writes of the session wait for it.
        async with self._calls.as_write(request.options):
            held = await persist(self._context.runtime, self._ask)
        if held is None and not can_wait:
            self._may_have_place = False
            raise QuorateError("TIMEOUT", "another session holds the lock")
        request.wait_ms, request.options.request_id.acknowledged_through = WAIT_MS, 0
        while held is None:
            held = await persist(self._context.runtime, self._ask)
        return held.check.path, held.token

    async def leave(self) -> None:
        """Gives the place up, even if no reply has shown it. Retries until the session has ended."""
        if not self._may_have_place:
            return
        try:
            await persist(self._context.runtime, self._release, also=OPERATIONAL | {"UNIMPLEMENTED"})
        except QuorateError as error:
            log.debug("contender is deleted with its session directory=%s error=%s", self._request.path, error)

    async def _ask(self) -> Message | None:
        """Returns `None` if another contender blocks this one."""
        before, self._may_have_place = self._may_have_place, True
        try:
            return await lock_service.call(self._context, ACQUIRE, self._request, self._request.wait_ms / 1000)
        except QuorateError as error:
            # In the second case, a call whose reply was lost has found the lock held, and has left the queue.
            if error.name == "LOCK_HELD" or (error.name == "LOCK_LOST" and not self._request.keep_place):
                return None
            if error.reason in REFUSALS:
                self._may_have_place = before
            raise

    async def _release(self) -> None:
        self._calls.ensure_open()
        options, connections = self._request.options, self._context.connections
        hold = {"path": self._request.path, "session": options.session, "sequence": options.request_id.sequence}
        try:
            await lock_service.call(self._context, RELEASE, RELEASE.request(hold=hold))
        except QuorateError as error:
            # This proxy has no route to `LockService`. Another address may have one.
            if error.reason == "UNIMPLEMENTED" and (connection := connections.usable()):
                connections.retire(connection)
            raise
