"""`Credentials`: the token or password that authenticates the caller, and the chosen tenant."""

from __future__ import annotations

import base64
import copy
import logging
import threading
import time
from collections.abc import Callable
from typing import TypeAlias

from quorate_client.address import Address
from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.messages import Metadata
from quorate_client.runtime import Runtime
from quorate_client.transport.reactor import start_thread

TokenSource: TypeAlias = "str | Callable[[], str]"
"""A bearer token, or a function that returns the present one."""

REREAD_INTERVAL = 60.0
"""Interval at which the function is called again, in seconds."""

TOKEN_LENGTH_MAX = 24 * 1024
"""The servers' limit, in bytes."""

log = logging.getLogger("quorate_client")


class Credentials:
    """Calls the token function in a thread of its own, one call at a time.

    The function may be slow, so the client continues with the last token meanwhile: sessions have to be kept alive.
    """

    def __init__(
        self,
        runtime: Runtime,
        token: TokenSource | None = None,
        tenant: str | None = None,
        password: tuple[str, str] | None = None,
    ) -> None:
        self._scheme, self._kind = ("Bearer", "token") if password is None else ("Basic", "password")
        if password is not None:
            if isinstance(password, str):
                raise QuorateError("BAD_ARGUMENTS", "`password` must be a pair: (name, password)")
            token = base64.b64encode(":".join(password).encode()).decode()
        self.tenant = None if tenant is None else check_tenant(tenant)
        self.has_token = token is not None
        self._runtime = runtime
        self._source = token
        self._lock = threading.RLock()  # a signal handler can make a call while its thread holds the lock
        self._last: str | None = None
        self._read_at = 0.0  # start of the last call of the function that has returned
        self._reading: Future[None] | None = None
        self._problem: QuorateError | None = None  # why there is no first token

    def latest(self) -> str | None:
        """Returns the last token without waiting; `None` if there is none yet, and for a client without tokens.

        If the last token is too old, starts to replace it.
        """
        if not callable(self._source):
            if self._last is None and self._source is not None:
                self._last = check_token(self._source)
        elif self._last is not None and time.monotonic() - self._read_at >= REREAD_INTERVAL:
            with self._lock:
                self._start_reading(self._source)
        return self._last

    async def token(self, timeout: float) -> str | None:
        """Returns the token for a call; `None` for a client without tokens. Waits only for the first one."""
        token = self.latest()
        if token is not None or not callable(self._source):
            return token
        with self._lock:
            if self._last is not None:
                return self._last
            reading = self._start_reading(self._source)
        if not await self._runtime.wait_any(reading, timeout=timeout):
            raise QuorateError("TIMEOUT", "the token function has not returned yet")
        if self._last is None and self._problem is not None:
            raise copy.copy(self._problem)
        return self._last

    async def try_replace(self, used: str | None, error: QuorateError, timeout: float) -> bool:
        """Calls the token function again if the server rejected the token that was used.

        Returns whether there is another token now, with which the call can succeed.
        """
        if error.reason != "AUTH_FAILED" or not callable(self._source):
            return False
        rejected_at = time.monotonic()
        deadline = rejected_at + timeout
        # A call of the function that began before the rejection may still return the rejected token.
        while self._last == used and self._read_at < rejected_at:
            with self._lock:
                reading = self._start_reading(self._source)
            if not await self._runtime.wait_any(reading, timeout=max(deadline - time.monotonic(), 0)):
                return False
        return self._last != used

    def _start_reading(self, source: Callable[[], str]) -> Future[None]:
        """Calls the function, unless a call is in progress. The caller holds the lock."""
        reading = self._reading
        if reading is None:
            self._reading = reading = Future()
            try:
                start_thread("quorate-token", lambda: self._read(source, reading))
            except OSError:  # in an `atexit` function
                self._read(source, reading)
        return reading

    def _read(self, source: Callable[[], str], reading: Future[None]) -> None:
        """Replaces the token. If the function fails, keeps the last one, because it may still be valid."""
        started_at, token, problem = time.monotonic(), None, None
        try:
            token = check_token(source())
        except QuorateError as error:
            problem = error
        except BaseException as error:
            # Not `repr(error)`: for a `UnicodeDecodeError`, it contains the whole token.
            problem = QuorateError("AUTH_FAILED", f"the token function failed: {type(error).__name__}: {error}")
        with self._lock:
            is_first = self._last is None
            self._last, self._problem = token or self._last, problem
            self._read_at, self._reading = started_at, None
        if problem is not None and not is_first:
            log.warning("no new token, keeping the last one error=%s", problem)
        reading.set_result(None)

    def metadata(self, address: Address, token: str | None) -> Metadata:
        """Returns the metadata of a call. Refuses to send a token that others on the network could read."""
        if token is not None and not address.is_private:
            text = f"the {self._kind} is not sent to {address} without TLS: write https:// before the address"
            raise QuorateError("AUTH_FAILED", text)
        authorization = () if token is None else (("authorization", f"{self._scheme} {token}"),)
        return authorization if self.tenant is None else (*authorization, ("quorate-tenant", self.tenant))


def check_tenant(name: str) -> str:
    if not _is_visible_ascii(name):
        raise QuorateError("BAD_ARGUMENTS", f"{name!r} is not the name of a tenant")
    return name


def check_token(text: str) -> str:
    """Returns the token without surrounding white space. Errors do not contain the token."""
    token = text.removeprefix("\ufeff").strip()  # editors on Windows put a byte order mark first
    if not token:
        raise QuorateError("AUTH_FAILED", "the token is empty", name="TOKEN_REFUSED")
    if len(token) > TOKEN_LENGTH_MAX:
        text = "the token is longer than 24 KiB, which servers do not accept"
        raise QuorateError("AUTH_FAILED", text, name="TOKEN_REFUSED")
    if not _is_visible_ascii(token):
        text = (
            "the token contains a space or another character that no token has: give only the token, without `Bearer`"
        )
        raise QuorateError("AUTH_FAILED", text, name="TOKEN_REFUSED")
    return token


def _is_visible_ascii(text: str) -> bool:
    return bool(text) and all("!" <= character <= "~" for character in text)
