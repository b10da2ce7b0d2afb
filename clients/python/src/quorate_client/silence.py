"""`Silence`: why no server has confirmed a session. No I/O, and no lock: signal handlers can ask for the cause.

A server cannot tell a paused client from one that is cut off. The client can: it checks its clock at short intervals,
and adds up how late the checks were. A check that is due after 0.5 s and runs after 7.3 s shows a pause of 6.8 s.
"""

from __future__ import annotations

from quorate_client.errors import QuorateError, Reason

CHECKS_PER_TIMEOUT = 10
"""Minimum number of checks of the clock in each timeout. Up to one interval can be missing in a measured pause."""

RESUME_DELAY_MAX = 0.5
"""Maximum time in seconds after which a session notices that the machine was suspended: timers stop meanwhile."""

NO_REFUSALS: frozenset[Reason] = frozenset(
    {"TIMEOUT", "CONNECTION_LOST", "UNREACHABLE", "CLOSED", "SESSION_EXPIRED", "SESSION_MOVED"}
)
"""Reasons for which a keep-alive fails if no server answers, or if the session has ended."""


class Silence:
    """What has happened since the last confirmed keep-alive was sent. Times are those of the clock of sessions."""

    def __init__(self, timeout: float, confirmed_at: float, now: float, paused: float = 0) -> None:
        self.confirmed_at = confirmed_at
        self.check_interval = min(timeout / CHECKS_PER_TIMEOUT, RESUME_DELAY_MAX)
        self._timeout = timeout
        # One value, so that a thread that reads it during a check does not count a pause twice.
        self._last_check = (now, paused)
        self._refusal: str | None = None
        # At most one entry. `dict.setdefault` is atomic.
        self._verdict: dict[None, tuple[str, object]] = {}

    def check_clock(self, now: float) -> None:
        self._last_check = (now, self._paused(now))

    def _paused(self, now: float) -> float:
        """Returns by how much the checks were late, including a check that is overdue."""
        checked_at, paused = self._last_check
        return paused + max(now - checked_at - self.check_interval, 0)

    def after_confirmation(self, sent_at: float, now: float) -> Silence:
        """Returns the silence since `sent_at`. If the reply has waited for the end of a pause, that pause counts."""
        if sent_at <= self.confirmed_at:  # the reply to a later keep-alive came first, on another connection
            return self
        return Silence(self._timeout, sent_at, now, paused=min(self._paused(now), now - sent_at))

    def on_failure(self, error: QuorateError) -> None:
        """Records the error of a keep-alive."""
        if error.reason not in NO_REFUSALS:
            self._refusal = error.message

    def explain(self, now: float) -> str:
        """Returns why there has been no confirmation so far."""
        paused = self._paused(now)
        unconfirmed = now - self.confirmed_at
        if 3 * paused >= unconfirmed:
            return f"this process did not run for {paused:.1f} s"
        if self._refusal is not None:
            return f"a server refused its keep-alives for {unconfirmed:.1f} s: {self._refusal}"
        return f"no server answered for {unconfirmed:.1f} s"

    def settle(self, cause: str) -> tuple[str, bool]:
        """Proposes the cause of the session's loss. Returns the first proposal, and whether this is the first."""
        caller = object()
        verdict, first_caller = self._verdict.setdefault(None, (cause, caller))
        return verdict, first_caller is caller
