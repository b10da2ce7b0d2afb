"""`IdleCheck`: finds out whether a link that was idle still leads anywhere.

A NAT can forget an idle connection, or that of a frozen process, without telling either end. With one address, the
stall timeout would then take the whole time of a call. So the link of the first call after `IDLE_AFTER` is closed if
nothing arrives on it within `CHECK_TIMEOUT`. A health check makes sure that a slow server sends something, too.

Silence alone is not enough, because a server that has only paused would still answer the calls in progress. The other
end also has to respond on a throwaway link. Behind a TCP balancer, that response may come from another server. So the
link also stays while it carries a tree in progress, a write of a session, or a write without a request id.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate_client.transport.grpc_stream import GrpcStream
from quorate_client.transport.link import Link
from quorate_client.transport.reactor import Reactor
from quorate_client.transport.route import CONNECT_TIMEOUT, Route
from quorate_client.transport.servers import Servers
from quorate_client.transport.transfer_progress import LARGE_BYTES, TransferProgress

IDLE_AFTER = 10.0
"""Seconds without a call, and without a slow transfer that moves, after which a connection counts as idle."""

CHECK_DELAY = 1.0
"""Seconds after which the health check is sent. Most calls have their reply by then, and need none."""

CHECK_TIMEOUT = 3.0
"""Seconds of silence after which the client tries a throwaway link."""

CHECK_GRACE = 0.25
"""Seconds that the idle link gets after a response on the throwaway one. A server that continues after a pause may
serve them in either order."""


class IdleCheck:
    """Runs in the reactor's thread."""

    def __init__(self, reactor: Reactor, link: Link, route: Route, is_spared: Callable[[], bool]) -> None:
        """`is_spared` returns whether the link has to stay for what it carries."""
        self._reactor = reactor
        self._link = link
        self._route = route
        self._is_spared = is_spared
        self._received_bytes = link.received_bytes
        self._health_check: GrpcStream | None = None
        self._throwaway: Link | None = None
        self._second_check: GrpcStream  # on the throwaway link

    def start(self, request_bytes: int) -> None:
        """Has to run before the request is sent."""
        if request_bytes > LARGE_BYTES:
            self._check_health()  # later, it would be queued behind the request
        else:
            self._reactor.set_timer(self._check_health, CHECK_DELAY)
        self._reactor.set_timer(self._decide, CHECK_TIMEOUT)

    @property
    def _is_silent(self) -> bool:
        return self._link.received_bytes == self._received_bytes

    def _check_health(self) -> None:
        if self._is_silent and self._link.is_usable:
            self._health_check = self._link.check_health(lambda: None)

    def _decide(self) -> None:
        if self._health_check is None or self._health_check.status is not None or not self._is_silent:
            self._end()
            return
        self._link.on_next_bytes = self._end
        self._throwaway = Link(self._reactor, self._route, TransferProgress(), Servers())
        self._second_check = self._throwaway.check_health(self._on_second_check)
        self._reactor.set_timer(self._end, CONNECT_TIMEOUT)

    def _on_second_check(self) -> None:
        """Any status counts as a response, also that of a proxy."""
        status = self._second_check.status
        if status is None or self._throwaway is None:
            return
        if status.is_disconnected:
            self._end()
            return
        self._close_throwaway()
        self._reactor.cancel_timer(self._end)
        self._reactor.set_timer(self._close_if_silent, CHECK_GRACE)

    def _close_if_silent(self) -> None:
        self._end()
        if self._is_silent and not self._is_spared():
            self._link.close("nothing arrives on the connection since it was idle")

    def _close_throwaway(self) -> None:
        throwaway, self._throwaway = self._throwaway, None
        if throwaway is not None:
            throwaway.close()

    def _end(self) -> None:
        self._close_throwaway()
        self._reactor.cancel_timer(self._end)
        if self._health_check is not None:
            self._health_check.cancel()
