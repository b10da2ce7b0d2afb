"""`Leader`: who leads an election, for clients that need not be candidates."""

from __future__ import annotations

import logging
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass

from quorate_client.calls import Context
from quorate_client.errors import QuorateError
from quorate_client.messages import OBSERVE, Message
from quorate_client.model import data_of
from quorate_client.recipes.lock_service import first_reply
from quorate_client.retry import RETRY, Attempts
from quorate_client.stream import Stream

SILENCE_MAX = 10.0
"""Seconds without a message after which the client asks again. A server sends nothing while the leader stays, so only a
new call shows whether the server still works."""

log = logging.getLogger("quorate_client")


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader of an election, or the first holder of a lock. Only `path` is set if you may not read its znode."""

    path: str
    """Its znode."""
    token: int
    """Its fencing token."""
    data: bytes | None
    """What it has published, such as its address."""
    session_id: int


async def ask(context: Context, path: str, timeout: float | None) -> Leader | None:
    """See `Client.leader`."""
    deadline = time.monotonic() + (context.timeout if timeout is None else timeout)

    async def attempt(wait: float) -> Leader | None:
        stream = await Stream.open(context, OBSERVE, deadline - time.monotonic(), wait=wait)
        try:
            return _leader_in(await first_reply(stream, _request(path), context.stall_timeout, deadline))
        finally:
            stream.close()

    attempts = Attempts(is_write=False, is_repeatable=True, fail_fast=context.fail_fast)
    return await context.repeat(attempts, deadline, attempt)


async def follow(context: Context, path: str) -> AsyncIterator[Leader | None]:
    """See `Client.follow_leader`. Each stream begins with a linearizable read, so no earlier leader comes back."""
    last, has_started, failures, wait = None, False, 0, 0.0
    while True:
        try:
            stream = await Stream.open(context, OBSERVE, wait + context.timeout, wait=wait)
            try:
                message = await first_reply(stream, _request(path), context.stall_timeout)
                failures, wait = 0, 0
                while message is not None:
                    leader = _leader_in(message)
                    if leader != last or not has_started:
                        last, has_started = leader, True
                        yield leader
                    message = await stream.receive(SILENCE_MAX)
            finally:
                stream.close()
        except QuorateError as error:
            if not error.is_retryable or (error.reason == "UNREACHABLE" and context.fail_fast and not has_started):
                raise
            log.debug("stream of leaders ended path=%s error=%s", path, error)
            failures += 1
            wait = max(RETRY.random_wait(failures), error.retry_after or 0)


def _request(path: str) -> Message:
    return OBSERVE.request(path=path.rstrip("/") or path)


def _leader_in(message: Message) -> Leader | None:
    if not message.holders:
        return None
    first = message.holders[0]
    return Leader(first.path, first.token, data_of(first), first.session_id)
