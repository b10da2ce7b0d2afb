"""`Future`: a result that threads and tasks can wait for.

Unlike the futures of the standard library, it belongs to no event loop and has no lock. So a signal handler can
complete or await a future while the code that it has interrupted does the same.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class Future(Generic[T]):
    __slots__ = ("_value", "error", "is_done", "waiters")

    def __init__(self) -> None:
        self.waiters: set[Callable[[], None]] = set()
        """Called when the future is done, in any thread, perhaps twice. Add one first, then look at `is_done`."""
        self.is_done = False
        self._value: Any = None
        self.error: BaseException | None = None

    def result(self) -> T:
        """Returns the result of a future that is done, or raises its exception."""
        if self.error is not None:
            raise self.error
        return self._value  # type: ignore[no-any-return]

    def set_result(self, value: T) -> None:
        self._value = value
        self._finish()

    def set_exception(self, error: BaseException) -> None:
        self.error = error
        self._finish()

    def _finish(self) -> None:
        self.is_done = True
        for wake in self.waiters.copy():
            wake()
