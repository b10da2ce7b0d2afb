"""`RawServer`: a TCP server in this process, for peers that a gRPC library cannot play."""

import socket
import threading
from contextlib import suppress

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection

from quorate_client import messages
from quorate_client.transport.grpc_stream import PREFIX


class RawServer:
    """Calls `serve` with each accepted socket, in a thread of its own."""

    def __init__(self, serve):
        self.connection_count = 0
        self._serve = serve
        self._is_stopped = False
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with self._listener:
            while True:
                accepted, _ = self._listener.accept()
                if self._is_stopped:
                    accepted.close()
                    return
                self.connection_count += 1
                threading.Thread(target=self._run, args=(accepted,), daemon=True).start()

    def _run(self, accepted):
        with accepted, suppress(OSError):
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._serve(accepted)

    def stop(self):
        address = self._listener.getsockname()
        self._is_stopped = True
        socket.create_connection(address).close()


class Peer:
    """The server's side of an HTTP/2 connection. Answers health checks and probes."""

    def __init__(self, accepted):
        self.socket = accepted
        self.http2 = H2Connection(H2Configuration(client_side=False))
        self.http2.initiate_connection()
        self._channels = {}  # received bytes

    def events(self):
        """Iterates over the events of `h2`. In place of data, there are pairs of a Channel's id and an operation."""
        while data := self.socket.recv(65_536):
            for event in self.http2.receive_data(data):
                yield from self._process(event)
            self.flush()

    def operations(self):
        return (event for event in self.events() if isinstance(event, tuple))

    def reply(self, stream_id, **fields):
        encoded = messages.CHANNEL.decode.__self__(items=[{"reply": fields}]).SerializeToString()
        self.http2.send_data(stream_id, PREFIX.pack(0, len(encoded)) + encoded)
        self.flush()

    def flush(self):
        self.socket.sendall(self.http2.data_to_send())

    def _process(self, event):
        if isinstance(event, events.RequestReceived):
            response = [(":status", "200"), ("content-type", "application/grpc")]
            if dict(event.headers)[b":path"].decode() == messages.CHANNEL.path:
                self._channels[event.stream_id] = bytearray()
                self.http2.send_headers(event.stream_id, response)
            else:
                self.http2.send_headers(event.stream_id, [*response, ("grpc-status", "0")], end_stream=True)
        elif isinstance(event, events.DataReceived) and event.stream_id in self._channels:
            self.http2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
            yield from self._on_data(event.stream_id, event.data)
        else:
            yield event

    def _on_data(self, stream_id, data):
        received = self._channels[stream_id]
        received += data
        while len(received) >= PREFIX.size and len(received) >= (end := PREFIX.size + PREFIX.unpack_from(received)[1]):
            request = messages.CHANNEL.request.FromString(bytes(received[PREFIX.size : end]))
            del received[:end]
            for operation in request.operations:
                if operation.WhichOneof("operation") is None:
                    self.reply(stream_id, error={"reason": "ERROR_REASON_BAD_ARGUMENTS"})
                else:
                    yield stream_id, operation
