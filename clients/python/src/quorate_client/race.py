"""Attempts to connect that overlap (RFC 8305).

A server that hangs delays the next one only briefly, and a distant one still has all its time.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from functools import partial
from typing import Any, TypeVar

from quorate_client.runtime import Runtime, Task
from quorate_client.transport.connection import Connection

T = TypeVar("T")

Dialed = Connection | str
"""A connection, or why there is none."""

NEXT_ADDRESS_DELAY = 0.25
"""Time in seconds after which the next address is tried as well."""


async def race(runtime: Runtime, candidates: Sequence[T], dial: Callable[[T], Coroutine[Any, Any, Dialed]]) -> Dialed:
    """Returns the first connection, and ends the other attempts."""
    untried, failures = list(candidates), []
    running: list[Task[Dialed]] = []
    try:
        while untried or running:
            if untried:
                running.append(runtime.spawn(dial(untried.pop(0))))
            await runtime.wait_any(*running, timeout=NEXT_ADDRESS_DELAY if untried else None)
            for attempt in [attempt for attempt in running if attempt.is_done]:
                running.remove(attempt)
                if isinstance(outcome := attempt.result(), Connection):
                    return outcome
                failures.append(outcome)
        return "; ".join(dict.fromkeys(failures))
    finally:
        for attempt in running:
            attempt.cancel()
            attempt.waiters.add(partial(_discard, attempt))
            _discard(attempt)


def _discard(attempt: Task[Dialed]) -> None:
    if attempt.is_done and attempt.error is None and isinstance(late := attempt.result(), Connection):
        late.retire()
