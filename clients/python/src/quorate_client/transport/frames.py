"""The frames of HTTP/2 (RFC 9113, sections 4 and 6). No I/O.

The package `h2` is not used, because it would make a call take more CPU time than a call of ZooKeeper's client.
"""

from __future__ import annotations

import struct
from typing import TypeAlias

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

# Types of frames.
DATA, HEADERS, PRIORITY, RST_STREAM, SETTINGS, PUSH_PROMISE, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = range(10)

# Flags.
END_STREAM, ACK, END_HEADERS, PADDED, HAS_PRIORITY = 0x1, 0x1, 0x4, 0x8, 0x20

# Settings.
HEADER_TABLE_SIZE, ENABLE_PUSH, MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE, MAX_HEADER_LIST_SIZE = 1, 2, 3, 4, 6

# Error codes.
REFUSED_STREAM, CANCEL, ENHANCE_YOUR_CALM, INADEQUATE_SECURITY = 0x7, 0x8, 0xB, 0xC

PAYLOAD_BYTES_MAX = 16_384
"""Maximum size of a payload in both directions. Every peer accepts this size."""

HEADER_BYTES_MAX = 64 * 1024
"""Maximum size of received headers. Servers stay below 8 KiB."""

DEFAULT_WINDOW_BYTES = 65_535

NUMBER_MAX = 2**31 - 1
"""The highest id of a stream, and the largest window."""

HEAD = struct.Struct(">IBI")
"""What precedes a payload: its size and the type in one number, the flags, and the id of the stream."""
NUMBER = struct.Struct(">I")
SETTING = struct.Struct(">HI")

Frame: TypeAlias = tuple[int, int, int, bytes]
"""Type, flags, id of the stream, and payload."""


class ViolationError(ConnectionError):
    def __init__(self, text: str) -> None:
        super().__init__(f"the server violates HTTP/2: {text}")


def encode(kind: int, flags: int, stream_id: int, payload: bytes = b"") -> bytes:
    return HEAD.pack(len(payload) << 8 | kind, flags, stream_id) + payload


def encode_headers(stream_id: int, block: bytes) -> bytes:
    """Returns as many frames as a block of compressed headers needs."""
    parts = [block[start : start + PAYLOAD_BYTES_MAX] for start in range(0, len(block), PAYLOAD_BYTES_MAX)]
    return b"".join(
        encode(CONTINUATION if number > 1 else HEADERS, END_HEADERS if number == len(parts) else 0, stream_id, part)
        for number, part in enumerate(parts, start=1)
    )


class FrameReader:
    """Splits bytes into frames. A `HEADERS` frame has its whole block, without padding and priority."""

    def __init__(self) -> None:
        self._rest = b""
        self._headers: Frame | None = None  # while CONTINUATION frames follow

    @property
    def partial_data_stream(self) -> int | None:
        """The id of the stream whose `DATA` frame has arrived in part."""
        if len(self._rest) <= HEAD.size:
            return None
        size_and_kind, _, stream_id = HEAD.unpack_from(self._rest)
        return stream_id & NUMBER_MAX if size_and_kind & 0xFF == DATA else None

    def read(self, data: bytes) -> list[Frame]:
        """Returns the frames that these bytes complete. Raises `ViolationError`."""
        data, start, frames = self._rest + data, 0, []
        while len(data) >= start + HEAD.size:
            size_and_kind, flags, stream_id = HEAD.unpack_from(data, start)
            size, kind = size_and_kind >> 8, size_and_kind & 0xFF
            if size > PAYLOAD_BYTES_MAX:
                raise ViolationError("a frame is too large")
            end = start + HEAD.size + size
            if len(data) < end:
                break
            frame, start = (kind, flags, stream_id & NUMBER_MAX, data[end - size : end]), end
            if kind not in (HEADERS, CONTINUATION) and self._headers is None:
                frames.append(frame)
            elif (headers := self._join(*frame)) is not None:
                frames.append(headers)
        self._rest = data[start:]
        return frames

    def _join(self, kind: int, flags: int, stream_id: int, payload: bytes) -> Frame | None:
        """Adds a frame to a block of headers. Returns the block if it is complete."""
        if kind == HEADERS and self._headers is None:
            block = without_padding(flags, payload)[5 if flags & HAS_PRIORITY else 0 :]
        elif kind == CONTINUATION and self._headers is not None and self._headers[2] == stream_id:
            flags, block = self._headers[1] | flags & END_HEADERS, self._headers[3] + payload
        else:
            raise ViolationError("a block of headers is interrupted")
        if len(block) > HEADER_BYTES_MAX:
            raise ViolationError("the headers are too large")
        headers = HEADERS, flags, stream_id, block
        self._headers = None if flags & END_HEADERS else headers
        return headers if flags & END_HEADERS else None


def without_padding(flags: int, payload: bytes) -> bytes:
    if not flags & PADDED:
        return payload
    if not payload or payload[0] >= len(payload):
        raise ViolationError("a frame is shorter than its padding")
    return payload[1 : len(payload) - payload[0]]
