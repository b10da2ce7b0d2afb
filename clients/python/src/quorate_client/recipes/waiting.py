"""Functions that wait until a znode is gone, or a call succeeds."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, TypeVar

from quorate_client import retry
from quorate_client.errors import NoAuth, QuorateError, Reason
from quorate_client.runtime import Runtime
from quorate_client.watch import recipe_watch

if TYPE_CHECKING:
    from quorate_client.znodes import Znodes

T = TypeVar("T")

OPERATIONAL: frozenset[Reason] = frozenset({"DISK_FULL", "QUOTA_EXCEEDED", "AUTH_FAILED", "NO_AUTH"})
"""Reasons that an operator can resolve. Background work has no caller to report them to, so it tries again."""

log = logging.getLogger("quorate_client")


async def persist(runtime: Runtime, call: Callable[[], Awaitable[T]], *, also: frozenset[Reason] = frozenset()) -> T:
    """Repeats a call that is harmless to repeat, until it succeeds. Raises errors that are not retryable, unless their
    reason is in `also`."""
    failures = 0
    while True:
        try:
            return await call()
        except QuorateError as error:
            if not error.is_retryable and error.reason not in also:
                raise
            log.debug("repeating request of a recipe error=%s", error)
            failures += 1
            backoff = retry.RETRY if error.is_retryable else retry.REJECTED
            wait = max(backoff.random_wait(failures), error.retry_after or 0)
        await runtime.wait_any(timeout=wait)


async def outlast_lost_route(runtime: Runtime, path: str, wait: Callable[[], Awaitable[T]]) -> T:
    """Repeats a wait of a contender that has its znode. Every server has the calls that it still needs, so
    `UNIMPLEMENTED` means that a proxy has lost its route."""
    try:
        return await wait()
    except QuorateError as error:
        if error.reason != "UNIMPLEMENTED":
            raise
        log.warning("a proxy has no route to the servers, retrying lock=%s error=%s", path, error)
    return await persist(runtime, wait, also=frozenset({"UNIMPLEMENTED"}))


async def wait_until_gone(znodes: Znodes, path: str) -> None:
    """Returns when the znode does not exist, or has not existed at some moment since the call."""
    while not await _wait_for_deletion(znodes, path, path):
        try:
            if await persist(znodes.runtime, lambda: znodes.exists(path)) is None:
                return
        except NoAuth:
            # The caller may not read the znode. Only a watch of the parent's children shows its deletion.
            await _wait_for_deletion(znodes, path, path.rpartition("/")[0] or "/", children=True)
            return


async def wait_until_replaced(znodes: Znodes, path: str, czxid: int) -> None:
    """Returns when the path does not show the znode with this `czxid`."""
    await _wait_for_deletion(znodes, path, path, czxid=czxid)


async def _wait_for_deletion(
    znodes: Znodes, path: str, watched: str, *, children: bool = False, czxid: int | None = None
) -> bool:
    """Returns `True` when the znode is deleted, and `False` at once if a watch of `watched` does not show the znode."""

    async def follow() -> bool:
        exists = False
        # The state of the session tells the caller about an outage, so the watch logs nothing.
        upkeep = znodes._calls.context.upkeep(None)
        upkeep.requires_access = children
        async with recipe_watch(znodes._calls, upkeep, watched, "CHILDREN" if children else "NODE") as watch:
            async for event in watch:
                if event.type == "synced" and not exists:
                    return False
                if event.type == "reset":
                    exists = False
                if event.path == path and event.type == "created":
                    exists = czxid is None or (event.stat is not None and event.stat.czxid == czxid)
                if event.path == path and event.type == "deleted":
                    return True
        raise QuorateError("CLOSED", "the watch is closed")

    # If the client fails fast, its watches fail while no server can be reached.
    return await persist(znodes.runtime, follow)
