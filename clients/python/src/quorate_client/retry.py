"""When a failed call is sent again. No I/O."""

from __future__ import annotations

import random
from dataclasses import dataclass

from quorate_client.errors import QuorateError, Reason
from quorate_client.observed_state import Freshness

LAST_ATTEMPT_MIN = 0.2
"""Minimum remaining time for another attempt at a write, in seconds. With less, the reply may arrive too late, and the
outcome of a write that was certainly not applied would become unknown."""

IN_DOUBT: frozenset[Reason] = frozenset(
    {
        "UNAVAILABLE",
        "DEADLINE_EXCEEDED",
        "CONNECTION_LOST",
        "TIMEOUT",
        "CLOSED",
        "REQUEST_ID_FORGOTTEN",
        "INTERNAL",
        "PROTOCOL",
    }
)
"""A write that was sent and failed for such a reason may have taken effect."""


@dataclass(frozen=True)
class Backoff:
    """Exponential backoff with full jitter, so that clients that lost the same server spread out. Times in seconds."""

    base: float
    cap: float

    def bound(self, failures: int) -> float:
        """Returns the upper bound of the wait after this number of failures."""
        return min(self.cap, self.base * 2 ** min(failures, 64)) if failures else 0

    def random_wait(self, failures: int) -> float:
        """Returns a random wait after this number of failures."""
        return random.uniform(0, self.bound(failures))


DIAL = Backoff(0.010, 2)
"""Between rounds through all addresses."""
RETRY = Backoff(0.020, 0.5)
"""Between attempts at a call. An election takes a fraction of a second."""
CONTENTION = Backoff(0.001, 0.1)
"""After a conflict with another writer of the same znode."""
REJECTED = Backoff(0.050, 5)
"""After a rejection whose cause an operator has to resolve, such as a full disk."""


class Attempts:
    """The attempts at one call."""

    def __init__(
        self, *, is_write: bool, is_repeatable: bool, fail_fast: bool = False, freshness: Freshness | None = None
    ) -> None:
        """`is_repeatable`: sending the request twice has the same effect as once. `freshness` is that of a read."""
        self._freshness = freshness
        self._is_write = is_write
        self._is_repeatable = is_repeatable
        self._fail_fast = fail_fast
        self._failures = 0
        self.is_in_doubt = False
        """Whether an attempt at the write may have taken effect. No later error ends the doubt: servers do not store
        refusals, so a delayed attempt can take effect after another one was refused."""

    def wait_after(self, error: QuorateError, remaining: float) -> float | None:
        """Returns the wait before the next attempt; `None` if `error` is final. `remaining` is the time left.

        Sets `error.maybe_applied`.
        """
        self.record_doubt(error)
        if self._can_repeat(error):
            self._failures += 1
            wait = max(RETRY.random_wait(self._failures), error.retry_after or 0)
            if wait + (LAST_ATTEMPT_MIN if self._is_write else 0) < remaining:
                return wait
        if error.maybe_applied:
            error.retry_after = None  # another call has another request id, so it could apply the write twice
        return None

    def record_doubt(self, error: QuorateError) -> None:
        """Sets `error.maybe_applied`, and remembers it for the errors of later attempts."""
        if not self._is_write:
            return
        stated = error.stated_maybe_applied
        self.is_in_doubt |= error.reason in IN_DOUBT if stated is None else stated
        error.maybe_applied = self.is_in_doubt

    def _can_repeat(self, error: QuorateError) -> bool:
        match error.reason:
            case "UNREACHABLE":
                return not self._fail_fast
            case "THROTTLED" | "UNAVAILABLE" | "CONNECTION_LOST":
                is_refused = error.reason == "THROTTLED" and error.stated_maybe_applied is not True
                return self._is_repeatable or is_refused or error.stated_maybe_applied is False
            case "ZXID_UNKNOWN":
                return self._freshness is not None and self._freshness.is_replaced()
            case _:
                return False
