"""`GrpcConnection`: the client's side of an HTTP/2 connection (RFC 9113), as far as gRPC needs it. No I/O."""

from __future__ import annotations

import struct
from collections.abc import Callable
from typing import Any

import hpack

from quorate_client.messages import Metadata, Method
from quorate_client.transport import frames
from quorate_client.transport.frames import NUMBER, NUMBER_MAX, SETTING, FrameReader, ViolationError
from quorate_client.transport.grpc_stream import WINDOW_BYTES, GrpcStream
from quorate_client.transport.status import Status
from quorate_client.transport.transfer_progress import TransferProgress
from quorate_client.version import VERSION

CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024
"""Flow-control window of a connection. It is refilled at once, so that an unread stream delays no other one."""

TURN_BYTES_MAX = 64 * 1024
"""Bytes that a stream sends before the others have their turn."""

OWN_SETTINGS = {
    frames.ENABLE_PUSH: 0,
    frames.INITIAL_WINDOW_SIZE: WINDOW_BYTES,
    frames.MAX_HEADER_LIST_SIZE: frames.HEADER_BYTES_MAX,
}

GRPC_HEADERS = ("te", "trailers"), ("content-type", "application/grpc"), ("user-agent", f"quorate-python/{VERSION}")


class GrpcConnection:
    def __init__(self, scheme: str, authority: str, transfers: TransferProgress, on_output: Callable[[], None]) -> None:
        """`on_output` is called when `take_output` may have bytes, or `refusal` is set."""
        self.refusal: Status | None = None
        """The status of new streams, if the connection takes no more."""
        self.has_greeted = False
        """Whether the peer has shown that it speaks HTTP/2."""
        self._target = (":method", "POST"), (":scheme", scheme), (":authority", authority)
        self._transfers = transfers
        self._on_output = on_output
        self._queued: dict[GrpcStream, None] = {}  # without an id: the peer limits the number of streams
        self._started: dict[int, GrpcStream] = {}
        self._sending: dict[GrpcStream, None] = {}  # started streams with something to send
        self._next_id = 1
        self._streams_max = NUMBER_MAX
        self._send_window = self._initial_send_window = frames.DEFAULT_WINDOW_BYTES
        self._receive_window = frames.DEFAULT_WINDOW_BYTES
        self._reader = FrameReader()
        self._encoder, self._decoder = hpack.Encoder(), hpack.Decoder(frames.HEADER_BYTES_MAX)
        self._output = [frames.PREFACE]
        self._write(frames.SETTINGS, 0, 0, b"".join(SETTING.pack(*setting) for setting in OWN_SETTINGS.items()))
        self._refill_window()

    @property
    def is_finished(self) -> bool:
        """Whether the connection has no streams, and takes no more."""
        return self.refusal is not None and not self._started

    @property
    def may_have_output(self) -> bool:
        return bool(self._output or self._sending or self._queued)

    def open(self, method: Method, metadata: Metadata, on_change: Callable[[], None]) -> GrpcStream:
        headers: list[tuple[Any, Any]] = [*self._target, (":path", method.path), *GRPC_HEADERS]
        headers += [hpack.NeverIndexedHeaderTuple(*header) for header in metadata]  # tokens are secret
        stream = GrpcStream(method, headers, self._transfers, on_change, self._on_stream_output)
        if self.refusal is None:
            self._queued[stream] = None
            self._on_output()
        else:
            stream.end(self.refusal)
        return stream

    def drain(self, reason: str) -> None:
        """Takes no more streams. Those that have started continue."""
        self.refusal = self.refusal or Status.of_disconnection(reason, is_unsent=True)
        for stream in list(self._queued):
            stream.end(self.refusal)
        self._on_output()

    def fail(self, reason: str) -> None:
        """Ends all streams, because the connection is closed."""
        self.drain(reason)
        for stream in self._started.values():
            stream.end(Status.of_disconnection(reason, is_unsent=False))
        self._started.clear()
        self._sending.clear()

    def receive(self, data: bytes) -> None:
        """Processes bytes from the peer. Raises `ViolationError`."""
        try:
            for kind, flags, stream_id, payload in self._reader.read(data):
                if kind == frames.DATA:
                    self._on_data(flags, stream_id, payload)
                elif stream_id:
                    self._on_stream_frame(kind, flags, stream_id, payload)
                else:
                    self._on_connection_frame(kind, flags, payload)
        except struct.error:
            raise ViolationError("a frame has the wrong size") from None
        except hpack.HPACKError:
            raise ViolationError("headers cannot be decoded") from None
        partial_id = self._reader.partial_data_stream
        if data and partial_id is not None and partial_id in self._started:
            self._started[partial_id].on_partial_frame()
        if self.may_have_output:
            self._on_output()

    def take_output(self, *, has_room: bool = True) -> bytes:
        """Returns the next bytes for the peer. Without room, streams keep their messages, and do not start."""
        self._send_all(has_room)  # first, so that ended streams make room for others
        if has_room and self._queued:
            self._start_queued()
            self._send_all(has_room)
        output, self._output = self._output, []
        return b"".join(output)

    def _on_data(self, flags: int, stream_id: int, payload: bytes) -> None:
        self._receive_window -= len(payload)
        if self._receive_window <= CONNECTION_WINDOW_BYTES // 2:
            self._refill_window()
        stream = self._started.get(stream_id)
        if stream is not None:
            stream.on_data(frames.without_padding(flags, payload), len(payload))
            if flags & frames.END_STREAM:
                stream.on_headers({}, is_last=True)

    def _on_stream_frame(self, kind: int, flags: int, stream_id: int, payload: bytes) -> None:
        """Frames of streams that have ended are ignored, and so are unknown types."""
        stream = self._started.get(stream_id)
        if kind == frames.HEADERS:
            # Also for a stream that has ended: later headers can refer to these.
            headers = {bytes(name): bytes(value) for name, value in self._decoder.decode(payload, raw=True)}
            if stream is not None:
                stream.on_headers(headers, is_last=bool(flags & frames.END_STREAM))
        elif kind == frames.PUSH_PROMISE:
            raise ViolationError("it pushes a stream")
        elif kind == frames.RST_STREAM and stream is not None:
            stream.needs_reset = False
            stream.end(Status.of_reset(*NUMBER.unpack(payload)))
        elif kind == frames.WINDOW_UPDATE and stream is not None:
            stream.on_window_update(NUMBER.unpack(payload)[0] & NUMBER_MAX)

    def _on_connection_frame(self, kind: int, flags: int, payload: bytes) -> None:
        if kind == frames.SETTINGS and not flags & frames.ACK:
            self.has_greeted = True
            for setting, value in SETTING.iter_unpack(payload):
                self._on_setting(setting, value)
            self._write(frames.SETTINGS, frames.ACK, 0, b"")
        elif kind == frames.PING and not flags & frames.ACK:
            self._write(frames.PING, frames.ACK, 0, payload)
        elif kind == frames.WINDOW_UPDATE:
            self._send_window += NUMBER.unpack(payload)[0] & NUMBER_MAX
        elif kind == frames.GOAWAY:
            self._on_goaway(NUMBER.unpack_from(payload)[0] & NUMBER_MAX)
        elif kind in (frames.HEADERS, frames.RST_STREAM):
            raise ViolationError("a frame names no stream")

    def _on_setting(self, setting: int, value: int) -> None:
        if setting == frames.MAX_CONCURRENT_STREAMS:
            self._streams_max = value
        elif setting == frames.INITIAL_WINDOW_SIZE:
            for stream in self._started.values():
                stream.send_window += value - self._initial_send_window
            self._initial_send_window = value
        elif setting == frames.HEADER_TABLE_SIZE and value < self._encoder.header_table_size:
            self._encoder.header_table_size = value

    def _on_goaway(self, last_stream_id: int) -> None:
        reason = "the server is closing the connection"
        self.drain(reason)
        for stream in self._started.values():
            if stream.id > last_stream_id:
                stream.end(Status.of_disconnection(reason, is_unsent=True))

    def _refill_window(self) -> None:
        self._write(frames.WINDOW_UPDATE, 0, 0, NUMBER.pack(CONNECTION_WINDOW_BYTES - self._receive_window))
        self._receive_window = CONNECTION_WINDOW_BYTES

    def _on_stream_output(self, stream: GrpcStream) -> None:
        if stream.id:
            self._sending[stream] = None
        elif stream.status is not None:
            self._queued.pop(stream, None)
        self._on_output()

    def _start_queued(self) -> None:
        while self._queued and len(self._started) < self._streams_max:
            stream = next(iter(self._queued))
            del self._queued[stream]
            stream.id, stream.send_window = self._next_id, self._initial_send_window
            self._output.append(frames.encode_headers(stream.id, self._encoder.encode(stream.headers, huffman=False)))
            self._started[stream.id] = stream
            self._sending[stream] = None
            self._next_id += 2
            if self._next_id > NUMBER_MAX:
                self.drain("the connection has used all its stream ids")

    def _send_all(self, has_room: bool) -> None:
        sending, self._sending = self._sending, {}
        for stream in sending:
            if stream.status is not None:
                del self._started[stream.id]
                if stream.needs_reset:
                    self._write(frames.RST_STREAM, 0, stream.id, NUMBER.pack(frames.CANCEL))
                continue
            if stream.credit:
                self._write(frames.WINDOW_UPDATE, 0, stream.id, NUMBER.pack(stream.take_credit()))
            room = min(TURN_BYTES_MAX, self._send_window, stream.send_window) if has_room else 0
            while stream.unsent and room > 0:
                chunk = stream.take_unsent(min(room, frames.PAYLOAD_BYTES_MAX))
                self._write(frames.DATA, frames.END_STREAM if stream.is_sent else 0, stream.id, chunk)
                room -= len(chunk)
                self._send_window -= len(chunk)
            if stream.unsent:
                self._sending[stream] = None

    def _write(self, kind: int, flags: int, stream_id: int, payload: bytes) -> None:
        self._output.append(frames.encode(kind, flags, stream_id, payload))
