"""`SessionState`: whether a session is alive, as far as this client knows. No I/O."""

from __future__ import annotations

import copy
import sys
import time
from collections.abc import Callable
from typing import Literal, TypeAlias

from quorate_client.errors import QuorateError
from quorate_client.silence import Silence

State: TypeAlias = Literal["CONNECTED", "SUSPENDED", "RECONNECTED", "LOST"]
"""The states of a session.

- `CONNECTED`: alive, and never interrupted so far.
- `SUSPENDED`: the connection is broken, and the session is still alive. Pause work that depends on it.
- `RECONNECTED`: alive again.
- `LOST`: the session has ended, or may have ended because no server replied for its timeout. Stop work that depends on
  it: others may have its locks. In the second case, `RECONNECTED` follows if the session turns out to be alive.
"""


if sys.platform == "linux":
    CLOCK = time.CLOCK_BOOTTIME
elif sys.platform == "darwin":
    CLOCK = time.CLOCK_MONOTONIC_RAW  # `mach_continuous_time`, while `time.monotonic` is `mach_absolute_time`

if sys.platform == "linux" or sys.platform == "darwin":

    def now() -> float:
        """Returns the time in seconds, by a clock that includes the time during which the machine is suspended."""
        return time.clock_gettime(CLOCK)

else:
    now = time.monotonic


class SessionState:
    """Counts the timeout from the sending of the last keep-alive with a reply. The ensemble counts from the arrival of
    that keep-alive, so the state is `LOST` before the session can expire."""

    def __init__(self, timeout: float, sent_at: float, on_loss: Callable[[str], None] = lambda cause: None) -> None:
        """`on_loss` is called once for each loss, with its cause, in the thread that notices the loss first."""
        self.timeout = timeout
        self.end: QuorateError | None = None
        """Why the session has certainly ended."""
        self.reconnections = 0
        self._connection: State = "CONNECTED"
        self._silence = Silence(timeout, sent_at, now())
        self._on_loss = on_loss

    @property
    def state(self) -> State:
        return self._connection if self.loss() is None else "LOST"

    @property
    def remaining(self) -> float:
        """Time in seconds for which the session is certainly alive."""
        return 0 if self.end else max(self._silence.confirmed_at + self.timeout - now(), 0)

    def ensure_not_ended(self) -> None:
        """Raises the reason if the session has certainly ended."""
        if self.end is not None:
            raise copy.copy(self.end)

    def loss(self) -> QuorateError | None:
        """Returns why the session has ended or may have ended; `None` while it is alive."""
        if self.end is not None:
            return copy.copy(self.end)
        cause = self.notice_timeout()
        if cause is None:
            return None
        return QuorateError("SESSION_EXPIRED", f"the session may have expired: {cause}")

    def notice_timeout(self) -> str | None:
        """Reports the loss if the timeout has passed, and returns its cause, which stays until the next reply."""
        silence = self._silence
        checked_at = now()
        if self.end is not None or checked_at < silence.confirmed_at + self.timeout:
            return None
        return self._report_loss(silence, silence.explain(checked_at))

    def _report_loss(self, silence: Silence, cause: str) -> str:
        verdict, is_first = silence.settle(cause)
        if is_first:
            self._on_loss(verdict)
        return verdict

    def check_clock(self) -> float:
        """Measures pauses, and reports a loss that nobody has asked about. Returns the time until the next check."""
        self._silence.check_clock(now())
        self.notice_timeout()
        interval = self._silence.check_interval
        return min(self.remaining or interval, interval)

    def on_reply(self, sent_at: float) -> None:
        """Records the reply to a keep-alive that was sent at this time. A reply after the timeout changes nothing."""
        if self.end is not None or sent_at + self.timeout <= now():
            return
        was_alive = self.state in ("CONNECTED", "RECONNECTED")
        self._silence = self._silence.after_confirmation(sent_at, now())
        if not was_alive:
            self._connection = "RECONNECTED"
            self.reconnections += 1

    def on_failure(self, error: QuorateError) -> None:
        """Records the error of a keep-alive."""
        self._silence.on_failure(error)

    def on_end(self, error: QuorateError) -> None:
        """Records why the session has ended: `CLOSED` if this process has ended it. The first reason stays."""
        if self.end is not None:
            return
        cause = self.notice_timeout()
        if error.reason != "CLOSED":
            if cause is None:
                self._report_loss(self._silence, "a server reported that it has ended")
            else:
                event = "the session has expired" if error.reason == "SESSION_EXPIRED" else error.message
                error = copy.copy(error)
                error.message = f"{event}: {cause}"
                error.args = (error.reason, error.message)
        self.end = self.end or error

    def on_break(self) -> None:
        """The connection is broken."""
        self._connection = "SUSPENDED"
