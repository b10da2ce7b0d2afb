"""Election: runs work on one leader at a time. It uses the znodes of a lock."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

from quorate_client.recipes.lock import Lock

T = TypeVar("T")


async def work_until_lost(leadership: Lock, work: Callable[[Lock], Awaitable[T]]) -> T:
    """Runs `work`. After a loss, cancels it and raises the reason. Only for asyncio: threads cannot be cancelled."""
    working = asyncio.ensure_future(work(leadership))
    losing = asyncio.ensure_future(leadership.wait_until_lost())
    try:
        await asyncio.wait({working, losing}, return_when=asyncio.FIRST_COMPLETED)
        if working.done():
            return working.result()
        raise losing.result()
    finally:
        losing.cancel()
        working.cancel()
        # Another leader must not begin before this work has ended, even if the caller is cancelled meanwhile.
        cancelled = None
        while not working.done():
            try:
                await asyncio.wait({working})
            except asyncio.CancelledError as error:
                cancelled = error
        if cancelled is not None:
            raise cancelled
