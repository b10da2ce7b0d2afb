"""`Connections`: keeps one connection to the ensemble, and replaces it when its server fails."""

from __future__ import annotations

import logging
import random
import threading
import time
import weakref
from collections.abc import Sequence

from quorate_client import retry
from quorate_client.address import Address
from quorate_client.errors import QuorateError
from quorate_client.future import Future
from quorate_client.health import Watchdog
from quorate_client.messages import HEALTH
from quorate_client.observed_state import ObservedState
from quorate_client.race import Dialed, race
from quorate_client.runtime import Runtime
from quorate_client.spare import Spare
from quorate_client.transport import tcp
from quorate_client.transport.connection import Connection
from quorate_client.transport.http_proxy import HttpProxy
from quorate_client.transport.reactor import Reactor
from quorate_client.transport.route import CONNECT_TIMEOUT, Route
from quorate_client.transport.status import Code, Status
from quorate_client.transport.tls import Tls, explain

LOOKING_MAX = 1.0
"""Time in seconds after which the client leaves a server that looks for a leader. Elections are shorter, so the server
is probably partitioned from the others."""

DISTRUST = 60.0
"""Seconds for which a server that the client has left is tried only when the addresses before it have failed.
Otherwise, a near server that cannot serve would overtake the distant ones again and again."""

SERVER_FAULTS = frozenset({"CONNECTION_LOST", "TIMEOUT", "DEADLINE_EXCEEDED", "UNAVAILABLE"})
"""Reasons that can show that a server cannot serve."""

NO_REPLY = frozenset({Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.INTERNAL, Code.UNKNOWN, Code.CANCELLED})
"""Statuses of the transport or a proxy for a server that does not reply, or not with gRPC."""

log = logging.getLogger("quorate_client")


class Connections:
    """All callers share one connection. A caller that finds it broken retires it, and the next caller dials."""

    def __init__(
        self,
        runtime: Runtime,
        addresses: Sequence[Address],
        tls: Tls,
        observed: ObservedState,
        *,
        reactor: Reactor | None = None,
    ) -> None:
        """A spare gets the `reactor` of its client, and keeps the order of the addresses."""
        self._runtime = runtime
        self._addresses = list(addresses) if reactor else random.sample(addresses, len(addresses))
        self._distrusted_until: dict[Address, float] = {}
        self._tls = tls
        self._observed = observed
        self._lock = threading.RLock()  # a signal handler can make a call while its thread holds the lock
        self._current: Connection | None = None
        self._dialing: Future[Dialed] | None = None
        self._failures = 0  # failed rounds and retired connections since the last reply
        self._leaderless = 0  # servers left for lack of a leader, since the last reply of a server with one
        self._last_failure: str | None = None  # of the last round; `None` if it connected
        self._is_released = False  # whether this is a spare that is not needed any more
        self._reactor = reactor or Reactor()
        self._spare = Spare(self._reactor)
        self.watchdog = Watchdog(self._reactor)
        if reactor is None:
            weakref.finalize(self, self._reactor.stop).atexit = False  # `atexit` functions may still make calls

    def __len__(self) -> int:
        """The number of addresses."""
        return len(self._addresses)

    @property
    def reactor(self) -> Reactor:
        return self._reactor

    def usable(self) -> Connection | None:
        """Returns the connection, if there is one that takes calls."""
        current = self._current
        return current if current is not None and current.is_usable else None

    async def get(self, timeout: float, *interrupts: Future[None]) -> Connection:
        """Returns the connection. Dials if there is none.

        Raises `UNREACHABLE`, or `TIMEOUT` if the first round through all addresses takes longer than `timeout` or is
        interrupted.
        """
        self._runtime.ensure_open()
        if (broken := self._current) is not None and not broken.is_usable:
            self.retire(broken)
        with self._lock:
            if self._current is not None:
                return self._current
            if self._dialing is None or self._dialing.is_done:
                self._dialing = self._runtime.spawn(self._dial_all())
            dialing = self._dialing
        await self._runtime.wait_any(dialing, *interrupts, timeout=max(timeout, 0))
        outcome = dialing.result() if dialing.is_done else self._last_failure
        if isinstance(outcome, Connection):
            return outcome
        if outcome is not None:
            raise QuorateError("UNREACHABLE", outcome)
        raise QuorateError("TIMEOUT", "the client was still connecting at the deadline")

    async def _dial_all(self) -> Dialed:
        """Dials the addresses until a server replies. Returns the failures if none does."""
        connection, failures = None, []
        try:
            await self._runtime.wait_any(timeout=retry.DIAL.random_wait(self._failures))
            self._reactor.start()
            for addresses in self._races():
                if isinstance(outcome := await race(self._runtime, addresses, self._dial), Connection):
                    connection, after = outcome, self._addresses.index(outcome.address) + 1
                    self._addresses = self._addresses[after:] + self._addresses[:after]
                    self.watchdog.transfers = connection.transfers
                    break
                failures.append(outcome)
        except OSError as error:
            failures.append(f"cannot connect: {error}")
        finally:
            with self._lock:
                self._current = connection if self._runtime.is_open else None
                self._dialing = None
                self._last_failure = None if connection else "; ".join(failures)
                self._failures += connection is None
            if self._is_released:
                self.release()
        return connection or "; ".join(failures)

    def _races(self) -> list[list[Address]]:
        """Returns all addresses in their turn, in groups whose attempts may overlap."""
        races: list[list[Address]] = []
        for address in self._addresses:
            if not races or time.monotonic() < self._distrusted_until.get(address, 0):
                races.append([])
            races[-1].append(address)
        return races

    async def _dial(self, address: Address) -> Dialed:
        """Dials directly, then through the proxy of the environment."""
        failure = f"cannot connect to {address}"
        outcome = await self._dial_host(address, None)
        if isinstance(outcome, str) and (proxy := HttpProxy.find(address)):
            failure += f": {outcome}; through the proxy {proxy} (HTTPS_PROXY or ALL_PROXY)"
            outcome = await self._dial_host(address, proxy)
        return f"{failure}: {outcome}" if isinstance(outcome, str) else outcome

    async def _dial_host(self, address: Address, proxy: HttpProxy | None) -> Dialed:
        """Dials the IP addresses of the proxy, or else those of the server."""
        try:
            targets = tcp.resolve(*proxy.location()) if proxy else tcp.resolve(address.host, address.port)
            if not await self._runtime.wait_any(targets, timeout=CONNECT_TIMEOUT):
                return "the name service does not reply"
            routes = [Route(address, self._tls, target, proxy) for target in targets.result()]
        except (OSError, ValueError) as error:
            return explain(error)
        return await race(self._runtime, routes, self._dial_route)

    async def _dial_route(self, route: Route) -> Dialed:
        connection = Connection(self._reactor, route, self._observed)
        try:
            status = await self._check_health(connection)
            if status.code in NO_REPLY:  # any other status is a reply, too
                raise ConnectionError(status.message)
        except OSError as error:
            connection.retire()
            return str(error)
        except BaseException:
            connection.retire()
            raise
        return connection

    async def _check_health(self, connection: Connection) -> Status:
        """Makes a health check, of which only the status matters."""
        deadline = time.monotonic() + CONNECT_TIMEOUT
        rpc = connection.open_stream(HEALTH, ())
        try:
            rpc.send(b"", is_last=True)
            while (remaining := deadline - time.monotonic()) > 0:
                if await self._runtime.wait_any(rpc.receive(), timeout=remaining) and rpc.status is not None:
                    return rpc.status
            return Status(Code.DEADLINE_EXCEEDED, f"no reply within {CONNECT_TIMEOUT:g} s")
        finally:
            rpc.cancel()

    def retire(self, connection: Connection) -> None:
        """Stops using the connection. The next caller dials the next address."""
        with self._lock:
            if self._current is not connection:
                return
            self._current = None
            self._distrusted_until[connection.address] = time.monotonic() + DISTRUST
            self._failures += 1
        connection.retire()
        log.debug("connection retired address=%s", connection.address)

    def leave_server(self, connection: Connection, within: float) -> bool:
        """Gives up the server of a stream. Returns whether that has taken the connection with it.

        A balanced connection stays if one of its servers has served `within` these last seconds.
        """
        if connection.is_usable and connection.servers.has_other(within):
            return False
        self.retire(connection)
        return True

    def lease_spare(self, seconds: float) -> Connections:
        """Returns a second connection, which stays open for this time, and carries no large messages."""
        return self._spare.lease(seconds, self._create_spare)

    def _create_spare(self) -> Connections:
        *others, latest = self._addresses  # the server of the first connection is known to be reachable
        return Connections(self._runtime, [latest, *others], self._tls, self._observed, reactor=self._reactor)

    def release(self) -> None:
        """Closes the connection of a spare after its last stream, also one that is still being dialed."""
        self._is_released = True
        if (current := self._current) is not None:
            self.retire(current)

    def close(self) -> None:
        """Closes all sockets, and ends the thread of the transport."""
        self._current = None
        self._reactor.stop()

    def record_reply(self, connection: Connection, within: float, *, is_looking: bool) -> None:
        """Records whether the server was looking for a leader when it sent a reply. `within`: see `leave_server`."""
        self._failures = 0
        if is_looking:
            self._record_looking(connection, within)
        else:
            connection.looking_since, self._leaderless = None, 0

    def record_failure(self, connection: Connection, error: QuorateError, within: float) -> None:
        """Leaves the server if the failure shows that it cannot serve. `within`: see `leave_server`."""
        if error.reason == "CONNECTION_LOST" and error.is_from_proxy:
            self._record_looking(connection, within)  # the proxy may pass the next stream to another server
        elif error.reason == "UNAVAILABLE":
            # Usually the server has no leader. A status does not show its role.
            self._record_looking(connection, within)
        elif error.reason in SERVER_FAULTS:
            self.leave_server(connection, within)

    def _record_looking(self, connection: Connection, within: float) -> None:
        now = time.monotonic()
        connection.looking_since = connection.looking_since or now
        # The client has waited for an election already, so it tries each other address once without waiting.
        is_searching = 0 < self._leaderless < len(self)
        is_overdue = len(self) > 1 and now - connection.looking_since > LOOKING_MAX
        if connection is self._current and (is_searching or is_overdue) and self.leave_server(connection, within):
            self._leaderless += 1
