"""`Connection`: the calls and streams of a client to one server."""

from __future__ import annotations

from typing import get_args

from quorate_client.future import Future
from quorate_client.messages import Metadata, Method
from quorate_client.observed_state import ObservedState
from quorate_client.session_state import now
from quorate_client.transport import idle_check
from quorate_client.transport.call import Call, Kind
from quorate_client.transport.channel import Channel
from quorate_client.transport.lane import Fallback, Lane
from quorate_client.transport.link import Link
from quorate_client.transport.reactor import Reactor
from quorate_client.transport.route import Route
from quorate_client.transport.rpc import Rpc
from quorate_client.transport.servers import Servers
from quorate_client.transport.transfer_progress import TransferProgress

STREAMS_MAX = 64
"""Maximum number of long-lived streams on one link. Servers and proxies allow at least 100."""


class Connection:
    """Calls use the first link. Public methods are for any thread; the others run in the reactor's."""

    def __init__(self, reactor: Reactor, route: Route, observed: ObservedState) -> None:
        self.address = route.address
        self.retired: Future[None] = Future()
        """Done when the client has left the server. The streams then continue on another connection."""
        self.is_usable = True
        """False when the first link has broken, or the server is closing it."""
        self.has_gone_away = False
        """Whether the connection took no more streams before the client left it."""
        self.looking_since: float | None = None
        self.transfers = TransferProgress()
        """Of all links, because they share the way to the server."""
        self.servers = Servers()
        self.spared_writes: set[Call] = set()
        """The writes in progress for whose sake the idle check keeps the connection. Their callers maintain this."""
        self._called_at = now()  # by the clock of sessions, which also runs while the machine is suspended
        self._reactor = reactor
        self._route = route
        self._observed = observed
        self._lanes: dict[Kind, Lane] = {}
        self._links: dict[Link, set[Rpc]] = {}
        reactor.submit(self._connect)

    def send(self, call: Call) -> None:
        self._reactor.submit(self._send, call)

    def record_call(self, request_bytes: int, stall_timeout: float) -> None:
        """Records that a call is about to be sent. Checks a connection that was idle, unless the call stalls first."""
        previous, self._called_at = self._called_at, now()
        if self._called_at - previous < idle_check.IDLE_AFTER or stall_timeout <= idle_check.CHECK_TIMEOUT:
            return
        # The window updates for an earlier upload can be further apart than the check waits.
        if not self.transfers.has_moved_within(idle_check.IDLE_AFTER) and not self.spared_writes:
            self._reactor.submit(self._check_idle, request_bytes)

    def reply_due(self, kind: Kind) -> float:
        """Returns when the Channel for this kind of calls has to send a reply that it owes."""
        return self._lanes[kind].reply_due

    def replied_at(self, kind: Kind) -> float:
        """Returns when the server has last shown on a Channel that it works through the calls of this kind."""
        return self._lanes[kind].replied_at

    def abandon(self, call: Call) -> None:
        """Drops a call whose caller waits no longer, and its reply."""
        call.is_abandoned = True
        self._reactor.submit(self._forget, call)

    def retire_channel(self, failed: Call) -> None:
        """Replaces the Channel on which a call has failed. Behind a proxy, the next one can reach another server."""
        self._reactor.submit(self._retire_channel, failed)

    def open_stream(self, method: Method, metadata: Metadata) -> Rpc:
        """Opens a long-lived stream, on a new link if all others have `STREAMS_MAX` streams."""
        rpc = Rpc(self._reactor, method, self._observed, self.servers)
        self._reactor.submit(self._open_stream, rpc, metadata)
        return rpc

    def retire(self) -> None:
        """Sends no more calls, and closes each link after its last reply and stream."""
        self.retired.set_result(None)
        self._reactor.submit(self._drain)

    def _connect(self) -> None:
        link = Link(self._reactor, self._route, self.transfers, self.servers, self._on_drain)
        fallback = Fallback()
        self._links[link] = set()
        self._lanes = {kind: Lane(self._reactor, link, fallback, self._observed) for kind in get_args(Kind)}

    def _send(self, call: Call) -> None:
        self._lanes[call.kind].add(call)

    def _retire_channel(self, failed: Call) -> None:
        self._lanes[failed.kind].retire_channel(failed)
        if failed.is_abandoned and not isinstance(failed.channel, Channel):
            # A failed probe may have met the server at which this unary call has stalled. So would many further calls.
            for lane in self._lanes.values():
                lane.try_channels_again()

    def _check_idle(self, request_bytes: int) -> None:
        link, streams = next(iter(self._links.items()))

        def is_spared() -> bool:
            return bool(self.spared_writes) or any(rpc.is_tree_in_progress for rpc in streams)

        idle_check.IdleCheck(self._reactor, link, self._route, is_spared).start(request_bytes)

    def _forget(self, call: Call) -> None:
        if call.forget is not None:
            call.forget(call)

    def _open_stream(self, rpc: Rpc, metadata: Metadata) -> None:
        link = self._link_for_stream()
        self._links[link].add(rpc)
        rpc.start(link, metadata, self._links[link].discard)

    def _link_for_stream(self) -> Link:
        first, *others = self._links
        if not first.is_usable:
            return first  # which refuses the stream
        for link in others:
            if not link.is_usable:
                del self._links[link]
        for link, streams in self._links.items():
            if len(streams) < STREAMS_MAX:
                return link
        link = Link(self._reactor, self._route, self.transfers, self.servers)
        self._links[link] = set()
        return link

    def _drain(self) -> None:
        for link in self._links:
            link.drain()

    def _on_drain(self) -> None:
        self.has_gone_away |= not self.retired.is_done
        self.is_usable = False
        for lane in self._lanes.values():
            lane.advance()
