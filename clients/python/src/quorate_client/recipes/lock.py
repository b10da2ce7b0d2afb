"""`Lock`: a fair lock among all sessions that use the same path.

Each contender is an ephemeral sequential znode in a directory. It waits for the znode with the next lower number.
"""

from __future__ import annotations

import logging
from contextlib import suppress
from typing import TYPE_CHECKING
from weakref import WeakSet

from quorate_client import messages, retry
from quorate_client.errors import NodeExists, NoNode, QuorateError, Timeout
from quorate_client.future import Future
from quorate_client.model import Znode
from quorate_client.recipes.directory import create_in_directory
from quorate_client.recipes.names import contender_number, contender_prefix
from quorate_client.recipes.waiting import OPERATIONAL, outlast_lost_route, persist, wait_until_gone
from quorate_client.resource import Resource

if TYPE_CHECKING:
    from types import TracebackType

    from quorate_client.recipes.reader import Reader
    from quorate_client.runtime import Task
    from quorate_client.session import Session

LEAVE_TIMEOUT = 1.0
"""Maximum time in seconds to wait for the deletion of the znode of a contender that gives up."""

RELEASE_TIMEOUT = 2.0
"""Time in seconds after which a release continues in the background, so that a process can end in time."""

WATCH_DELAY = 0.02
"""Time in seconds after which a lock begins to watch its znode. Many are released sooner, and need no watch."""

WATCHES_MAX = 32
"""Streams and threads are limited, so only this many locks of a process watch their znodes unasked: see `RollCall`."""

watching_locks: WeakSet[Lock] = WeakSet()

log = logging.getLogger("quorate_client")


async def acquire(
    session: Session, contender: Contender | Reader, path: str, timeout: float | None, data: bytes | None
) -> Lock:
    """Waits for the lock: see `Session.lock`."""
    is_shared = not isinstance(contender, Contender)
    if timeout != 0:
        session._held_locks.warn_if_blocking(path, is_shared=is_shared)
    try:
        # With a timeout of 0, the contender itself gives up if the lock is not free.
        znode, token = await session.while_alive(contender.acquire(data, can_wait=timeout != 0), timeout or None)
    except Timeout:
        await session.runtime.wait_any(session.runtime.spawn(contender.leave()), timeout=LEAVE_TIMEOUT)
        raise QuorateError("TIMEOUT", f"the lock was not free within {timeout:g} s", path=path) from None
    except BaseException:
        session.runtime.spawn(contender.leave())
        raise
    session._held_locks.add(znode, is_shared=is_shared)
    return Lock(session, contender, znode, token)


class Lock(Resource):
    """A held lock, or leadership. The end of `with` releases it.

    The lock is **lost** when the session is `LOST`, or when the lock's znode is deleted. Others may then hold it. If a
    process is suspended right after it has checked the lock, it does not notice the loss in time. So exclusive work
    needs more:

    - To change znodes, use a transaction with `change.check(lock.path, mzxid=lock.token)`.
    - To change anything else, send `lock.token` with each change, and let the receiver reject a token that is smaller
      than the largest so far.
    """

    def __init__(self, session: Session, contender: Contender | Reader, path: str, token: int) -> None:
        self._session = session
        self._contender = contender
        self._is_released = False
        self.path = path
        """The znode that holds the lock."""
        self.token = token
        """The fencing token: greater than those of all earlier holders."""
        self._is_gone = False
        self._is_loss_final = False
        self._revoked: Future[QuorateError] = Future()
        self._failure: Future[QuorateError] = Future()  # of the present attempt to watch the znode
        self._watching: Task[None] | None = None
        if len(watching_locks) < WATCHES_MAX:
            self._start_watching()
        else:
            session._roll_call.add(path, self._look)

    def _start_watching(self) -> None:
        if self._watching is None and not self._is_released:
            watching_locks.add(self)
            self._watching = self._session.runtime.spawn(self._watch())

    def _stop_watching(self) -> None:
        watching_locks.discard(self)
        self._session._roll_call.remove(self.path)
        if self._watching is not None:
            self._watching.cancel()

    def _revoke(self, reason: QuorateError) -> None:
        """Makes the lock count as lost for good. Its znode stays, so that the holder can finish its work."""
        if not self._revoked.is_done:
            self._revoked.set_result(reason)
        self._stop_watching()

    def _make_loss_final(self) -> None:
        """Revokes the lock at its first loss, even if the session or the watch recovers."""
        self._is_loss_final = True
        self._session.runtime.spawn(self.wait_until_lost())

    async def _look(self) -> None:
        try:
            is_gone = await self._session.exists(self.path) is None
        except QuorateError as error:
            is_gone = error.reason == "NO_AUTH"
        if is_gone:
            self._is_gone = True
            self._session._roll_call.remove(self.path)

    async def _watch_or_look(self) -> None:
        """Returns when the znode is gone. A proxy or a quota may refuse watches alone, while the session lives on."""
        try:
            await wait_until_gone(self._session, self.path)
        except QuorateError as error:
            if error.reason in ("UNIMPLEMENTED", "QUOTA_EXCEEDED"):
                await self._look()
            if not self._is_gone:
                raise

    async def _watch(self) -> None:
        runtime, wait, failures = self._session.runtime, WATCH_DELAY, 0
        while not (failures and self._is_gone) and not self._session.has_ended:
            await runtime.wait_any(timeout=wait)
            if failures:
                self._failure = Future()
            try:
                await outlast_lost_route(runtime, self.path, self._watch_or_look)
                error = QuorateError("NO_NODE", "the lock is lost: its znode was deleted", path=self.path)
            except QuorateError as refusal:
                error = refusal
            # A holder that may not see its znode cannot count on it.
            self._is_gone |= error.reason in ("NO_NODE", "NO_AUTH")
            self._failure.set_result(error)
            failures += 1
            wait = retry.REJECTED.random_wait(failures)

    @property
    def is_held(self) -> bool:
        """Whether the lock is neither released nor lost, as far as this client knows. Never waits."""
        return not (self._is_released or self._is_gone or self._revoked.is_done) and self._session.state != "LOST"

    async def wait_until_lost(self) -> QuorateError:
        """Returns when the lock is lost, with the reason."""
        loss = await self._next_loss()
        if self._is_loss_final:
            self._revoke(loss)
        return loss

    async def _next_loss(self) -> QuorateError:
        self._start_watching()
        failure = self._failure
        try:
            await self._session.while_alive(self._session.runtime.wait_any(failure, self._revoked))
        except QuorateError as error:
            return error
        return (self._revoked if self._revoked.is_done else failure).result()

    async def release(self) -> None:
        """Releases the lock. Raises the reason if it was lost before. After 2 s, continues in the background."""
        if self._is_released:
            return
        self._is_released = True
        self._session._held_locks.remove(self.path)
        self._stop_watching()
        self._failure.set_result(QuorateError("NO_NODE", "the lock is released", path=self.path))
        try:
            self._session.ensure_alive()
            await self._session.delete(self.path, timeout=RELEASE_TIMEOUT)
        except NoNode:
            raise QuorateError("NO_NODE", "the lock was lost: its znode was deleted", path=self.path) from None
        except QuorateError as error:
            self._session.runtime.spawn(self._contender.leave())
            self._session.ensure_alive()
            log.warning("lock not released yet, retrying path=%s error=%s", self.path, error)
        except BaseException:  # cancelled
            self._session.runtime.spawn(self._contender.leave())
            raise

    async def close(self) -> None:
        """The same as `release`."""
        await self.release()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        try:
            await self.release()
        except QuorateError as loss:
            if error is None:
                raise
            log.debug("lock lost path=%s error=%s", self.path, loss)  # the caller gets the first exception


class Contender:
    """The znode that waits for a lock and holds it."""

    def __init__(self, session: Session, directory: str) -> None:
        self._session = session
        self._directory = directory.rstrip("/")
        self._prefix = f"{self._directory}/{contender_prefix()}"
        self._znode: Znode | None = None
        self._may_have_znode = False

    async def acquire(self, data: bytes | None, *, can_wait: bool) -> tuple[str, int]:
        """Joins the queue, and waits until all earlier contenders are gone. Returns the znode's path, and the token."""
        self._znode = znode = await persist(self._session.runtime, lambda: self._join(data))
        if can_wait:
            await outlast_lost_route(self._session.runtime, self._directory, lambda: self._wait_for_turn(znode))
        elif await persist(self._session.runtime, lambda: self._find_blocker(znode)):
            raise QuorateError("TIMEOUT", "another session holds the lock")
        return znode.path, znode.stat.czxid

    async def _wait_for_turn(self, znode: Znode) -> None:
        while blocker := await persist(self._session.runtime, lambda: self._find_blocker(znode)):
            await wait_until_gone(self._session, blocker)

    async def leave(self) -> None:
        """Deletes the znode, even if the reply to its creation was lost. Retries until the session has ended."""
        if not self._may_have_znode:
            return
        try:
            await persist(self._session.runtime, self._delete, also=OPERATIONAL)
        except QuorateError as error:
            log.debug("contender is deleted with its session directory=%s error=%s", self._directory, error)

    async def _join(self, data: bytes | None) -> Znode:
        """Creates the znode at the end of the queue. Can be called again after a failure."""
        self._may_have_znode = True
        try:
            return await create_in_directory(self._session, f"{self._prefix}lock-", data, "ephemeral_sequential")
        except QuorateError as error:
            if not error.maybe_applied:
                self._may_have_znode = False
                raise
        # The znode may exist. A second creation would leave it in the queue, where it would block all later contenders.
        found = await persist(self._session.runtime, self._find)
        if not found:
            return await self._join(data)
        return await persist(self._session.runtime, lambda: self._session.get(found[0]))

    async def _find_blocker(self, znode: Znode) -> str | None:
        """Returns the znode with the next lower number."""
        numbers = {}
        path, own_name = self._directory or "/", znode.path.rpartition("/")[2]
        page = await self._session._calls.read(messages.LIST_CHILDREN, path=path, contender=own_name)
        for name in await self._list() if page.more else [child.name for child in page.children]:
            number = contender_number(name)
            if number is not None:
                numbers[number] = f"{self._directory}/{name}"
        own = next((number for number, path in numbers.items() if path == znode.path), None)
        if own is None:
            raise QuorateError("NO_NODE", "the contender's znode was deleted", path=znode.path)
        earlier = [number for number in numbers if number < own]
        return numbers[max(earlier)] if earlier else None

    async def _delete(self) -> None:
        for path in [self._znode.path] if self._znode else await self._find():
            with suppress(NoNode):
                await self._session.delete(path)

    async def _find(self) -> list[str]:
        """Returns the paths of this contender's znodes."""
        # These writes tell the ensemble that the creation has ended (`acknowledged_through`), so that it rejects a
        # delayed copy of the creation.
        with suppress(NodeExists):
            await create_in_directory(self._session, self._prefix, None, "ephemeral")
        with suppress(NoNode):
            await self._session.delete(self._prefix)
        paths = [f"{self._directory}/{name}" for name in await self._list()]
        return [path for path in paths if path.startswith(self._prefix)]

    async def _list(self) -> list[str]:
        return [child.name async for child in self._session.children(self._directory or "/")]
