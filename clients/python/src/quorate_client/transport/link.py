"""`Link`: a `GrpcConnection` on a socket."""

from __future__ import annotations

import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from selectors import EVENT_READ, EVENT_WRITE

from quorate_client.messages import HEALTH, Metadata, Method
from quorate_client.transport.grpc_connection import GrpcConnection
from quorate_client.transport.grpc_stream import GrpcStream
from quorate_client.transport.markers import Markers
from quorate_client.transport.reactor import Action, Reactor, start_thread
from quorate_client.transport.route import Route
from quorate_client.transport.servers import Servers
from quorate_client.transport.tls import explain
from quorate_client.transport.transfer_progress import TransferProgress

READ_BYTES_MAX = 64 * 1024
"""Bytes of one read. This is more than a TLS record, so no decrypted bytes wait while the socket seems empty."""

UNSENT_BYTES_MAX = 8 * 1024 * 1024
"""Unsent bytes at which the link is closed. Messages wait in their streams, so only a peer that sends pings and reads
nothing gets here."""

WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Link:
    """Connects in the background. Streams can be opened at once: they fail if the link does."""

    def __init__(
        self,
        reactor: Reactor,
        route: Route,
        transfers: TransferProgress,
        servers: Servers,
        on_drain: Callable[[], None] | None = None,
    ) -> None:
        """`on_drain` is called once, when the link takes no more streams."""
        self.transfers = transfers
        self.servers = servers
        self.received_bytes = 0
        self.on_next_bytes: Action | None = None
        """The reactor runs it once, after more bytes have arrived."""
        self._reactor = reactor
        self._on_drain = on_drain
        self._grpc = GrpcConnection(route.scheme, route.authority, transfers, partial(reactor.defer, self._flush))
        self._unsent = bytearray()
        self._events = 0  # that the reactor waits for; 0 unless connected
        self._lock = threading.Lock()  # between `close` and the thread that connects
        self._socket: socket.socket | None = None
        self._is_closed = False
        self._markers = Markers(reactor, self.check_health)
        transfers.markers.add(self._markers)
        reactor.resources.add(self)
        try:
            start_thread("quorate-connect", lambda: self._connect(route))
        except OSError as error:
            self.close(str(error))

    @property
    def is_usable(self) -> bool:
        """Whether the link takes more streams."""
        return self._grpc.refusal is None

    def open(self, method: Method, metadata: Metadata, on_change: Action) -> GrpcStream:
        """Opens a stream. The reactor runs `on_change` after data or the status have arrived."""
        return self._grpc.open(method, metadata, partial(self._reactor.defer, on_change))

    def check_health(self, on_change: Action) -> GrpcStream:
        """Makes a call that needs no work."""
        stream = self.open(HEALTH, (), on_change)
        stream.send(b"", is_last=True)
        return stream

    def drain(self) -> None:
        """Takes no more streams, and closes the link after the last one."""
        self._grpc.drain("the client has left the server")

    def close(self, reason: str = "the client is closed") -> None:
        with self._lock:
            connected, self._socket, self._is_closed = self._socket, None, True
        self._grpc.fail(reason)
        self._reactor.resources.discard(self)
        self._unsent.clear()
        self._events = 0
        if connected is not None:
            self._reactor.watch(connected, 0, self._on_ready)
            with connected, suppress(OSError):
                connected.shutdown(socket.SHUT_RDWR)  # a forked process may have a copy of the socket

    def _connect(self, route: Route) -> None:
        """Runs in a thread of its own, because connecting blocks."""
        try:
            connected = route.connect()
        except (OSError, ValueError) as error:
            self._reactor.submit(self.close, explain(error))
            return
        with self._lock:
            if self._is_closed:
                connected.close()
                return
            connected.setblocking(False)
            self._socket = connected
        self._reactor.submit(self._on_connected)

    def _on_connected(self) -> None:
        self._wait_for(EVENT_READ)
        self._flush()

    def _wait_for(self, events: int) -> None:
        if events != self._events and self._socket is not None:
            self._events = events
            self._reactor.watch(self._socket, events, self._on_ready)

    def _on_ready(self) -> None:
        self._read()
        if self._unsent:
            self._reactor.defer(self._flush)

    def _read(self) -> bool:
        """Returns whether bytes have arrived."""
        if self._socket is None:
            return False
        try:
            data = self._socket.recv(READ_BYTES_MAX)
            if not data:
                raise ConnectionResetError("the server has closed the connection")
            self.received_bytes += len(data)
            if self.on_next_bytes is not None:
                self._reactor.defer(self.on_next_bytes)
                self.on_next_bytes = None
            self._grpc.receive(data)
        except WOULD_BLOCK:
            return False
        except OSError as error:
            self._fail(error)
            return False
        return True

    def _flush(self) -> None:
        if self._events:
            try:
                self._write()
            except OSError as error:
                while self._read():  # the last words of the server, such as a TLS alert, tell more
                    pass
                self._fail(error)
        if self._grpc.refusal is None:
            return
        self.transfers.markers.discard(self._markers)
        self._markers.cancel()  # one that hangs would keep the link open
        if self._on_drain is not None:
            on_drain, self._on_drain = self._on_drain, None
            on_drain()
        if self._grpc.is_finished and not self._is_closed:
            self.close()

    def _write(self) -> None:
        """Writes until the socket is full, or the streams have nothing more to send."""
        assert self._socket is not None
        try:
            while self._unsent or self._grpc.may_have_output:
                self._unsent += self._grpc.take_output(has_room=not self._unsent)
                sent = self._socket.send(self._unsent) if self._unsent else 0
                if not sent:  # also gevent's answer for a full socket with TLS
                    break
                del self._unsent[:sent]
        except WOULD_BLOCK:
            pass
        if len(self._unsent) > UNSENT_BYTES_MAX:
            self.close("the server reads nothing")
        self._wait_for(EVENT_READ | EVENT_WRITE if self._unsent else EVENT_READ)

    def _fail(self, error: OSError) -> None:
        reason = explain(error)
        if not self._grpc.has_greeted and not isinstance(self._socket, ssl.SSLSocket):
            reason += ": if it uses TLS, write https:// before its address"
        self.close(reason)
