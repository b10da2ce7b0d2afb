"""`Rpc`: a gRPC stream for callers in any thread."""

from __future__ import annotations

from collections.abc import Callable

from quorate_client.errors import from_status
from quorate_client.future import Future
from quorate_client.messages import STREAM_TREE, Message, Metadata, Method
from quorate_client.observed_state import ObservedState
from quorate_client.transport.grpc_stream import GrpcStream
from quorate_client.transport.link import Link
from quorate_client.transport.reactor import Reactor
from quorate_client.transport.servers import Servers
from quorate_client.transport.status import Code, Status


class Rpc:
    def __init__(self, reactor: Reactor, method: Method, observed: ObservedState, servers: Servers) -> None:
        self.is_tree_in_progress = False
        """Whether this is a tree that has begun to arrive, and so cannot be repeated."""
        self._reactor = reactor
        self._method = method
        self._observed = observed
        self._servers = servers
        self._stream: GrpcStream  # `start` is the first work that the reactor gets
        self._receiver: Future[Message | None] | None = None
        self._on_end: Callable[[Rpc], None] | None = None

    @property
    def status(self) -> Status | None:
        """How the stream has ended. Valid after `receive` has returned a result."""
        return self._stream.status

    def send(self, message: Message, *, is_last: bool = False) -> None:
        """Sends a message in the background. If the stream has failed, `receive` reports it."""
        encoded = self._method.encode(message)
        self._reactor.submit(lambda: self._stream.send(encoded, is_last))

    def receive(self) -> Future[Message | None]:
        """Returns the next message, `None` at the end, or a `QuorateError`. Only one may be awaited at a time."""
        receiver: Future[Message | None] = Future()
        self._reactor.submit(self._await, receiver)
        return receiver

    def cancel(self) -> None:
        self._reactor.submit(lambda: self._stream.cancel())

    def start(self, link: Link, metadata: Metadata, on_end: Callable[[Rpc], None]) -> None:
        """Opens the stream. This method and the following ones run in the reactor's thread."""
        self._on_end = on_end
        self._stream = link.open(self._method, metadata, self._on_change)

    def _await(self, receiver: Future[Message | None]) -> None:
        self._receiver = receiver
        self._on_change()

    def _on_change(self) -> None:
        if self._receiver is not None and self._deliver(self._receiver):
            self._receiver = None
        if self._stream.status is not None and self._on_end is not None:
            on_end, self._on_end = self._on_end, None
            on_end(self)

    def _deliver(self, receiver: Future[Message | None]) -> bool:
        """Returns whether there was a message or a status for the receiver."""
        message, status = self._stream.take(), self._stream.status
        if message is not None:
            if not isinstance(message, bytes) and message.HasField("header"):
                self._observed.record(message.header)
                self._servers.record_reply(message.header)
            self.is_tree_in_progress = self._method is STREAM_TREE
            receiver.set_result(message)
        elif status is None:
            return False
        elif status.code is Code.OK:
            receiver.set_result(None)
        else:
            receiver.set_exception(from_status(status, self._observed))
        return True
