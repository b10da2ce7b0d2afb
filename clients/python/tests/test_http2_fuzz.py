"""A fuzzer for `GrpcConnection`: it damages valid responses at random. QUORATE_TEST_SCALE multiplies the seeds."""

import base64
import os
import random
from collections import Counter

import hpack

from quorate_client import messages
from quorate_client.transport import frames
from quorate_client.transport.frames import NUMBER, SETTING, FrameReader, ViolationError, encode
from quorate_client.transport.grpc_connection import GrpcConnection
from quorate_client.transport.grpc_stream import PREFIX
from quorate_client.transport.transfer_progress import TransferProgress

SEEDS = 3000 * int(os.environ.get("QUORATE_TEST_SCALE", "1"))
EDGES = [0, 1, 2, 3, 5, 0x7F, 0x80, 0xFF]


def valid_response():
    """Returns frames of every kind: stream 1 gets two messages, 3 an error, 5 a reset, and 7 is not processed."""
    headers = hpack.Encoder().encode
    first = headers([(":status", "200"), ("content-type", "application/grpc"), ("server", "a proxy")])
    message = PREFIX.pack(0, 5) + b"\x12\x03abc"
    details = base64.b64encode(b"\x08\x05\x1a\x05\x0a\x01x\x12\x00")
    error = [(":status", "200"), ("grpc-status", "5"), ("grpc-message", "%C3%A4"), ("grpc-status-details-bin", details)]
    ends = frames.END_HEADERS | frames.END_STREAM
    return [
        [frames.SETTINGS, 0, 0, b"".join(SETTING.pack(*pair) for pair in [(1, 100), (3, 50), (4, 1000)])],
        [frames.HEADERS, frames.PADDED | frames.HAS_PRIORITY, 1, b"\x02" + bytes(5) + first[:7] + bytes(2)],
        [frames.CONTINUATION, frames.END_HEADERS, 1, first[7:]],
        [frames.DATA, 0, 1, message + message[:3]],
        [frames.PING, 0, 0, bytes(8)],
        [frames.WINDOW_UPDATE, 0, 1, NUMBER.pack(1000)],
        [frames.WINDOW_UPDATE, 0, 0, NUMBER.pack(1000)],
        [frames.HEADERS, ends, 3, headers(error)],
        [frames.RST_STREAM, 0, 5, NUMBER.pack(frames.CANCEL)],
        [frames.GOAWAY, 0, 0, NUMBER.pack(5) + NUMBER.pack(0)],
        [frames.DATA, frames.PADDED, 1, b"\x01" + message[3:] + b"\x00"],
        [frames.HEADERS, ends, 1, headers([("grpc-status", "0")])],
    ]


def damage_bytes(data, numbers):
    start = numbers.randrange(len(data) + 1)
    new = numbers.choice([b"", bytes([numbers.choice(EDGES)]), numbers.randbytes(numbers.randrange(1, 6))])
    return data[:start] + new + data[start + numbers.choice([0, 1, len(new), len(data)]) :]


def damage(response, numbers):
    """Mostly changes whole frames, so that the client reads beyond their heads."""
    for _ in range(numbers.randrange(1, 4)):
        frame = numbers.choice(response)
        match numbers.randrange(8):
            case 0:
                frame[0] = numbers.randrange(11)
            case 1:
                frame[1] ^= 1 << numbers.randrange(6)
            case 2:
                frame[2] = numbers.choice([*EDGES, 2**32 - 1])
            case 3:
                response.remove(frame)
            case 4:
                response.insert(numbers.randrange(len(response)), list(frame))
            case _:
                frame[3] = damage_bytes(frame[3], numbers)
    data = b"".join(encode(*frame) for frame in response)
    return damage_bytes(data, numbers) if numbers.randrange(8) == 0 else data


def outcome(data, piece_bytes):
    """Returns the number of messages and the status of each stream; `None` if the client ends the connection."""
    client = GrpcConnection("http", "server:1", TransferProgress(), lambda: None)
    streams = [client.open(messages.GET, (), lambda: None) for _ in range(4)]
    streams[0].send(bytes(100_000))
    output = client.take_output()
    try:
        for start in range(0, len(data), piece_bytes):
            client.receive(data[start : start + piece_bytes])
    except ViolationError:
        return None
    finally:
        # The client's own frames stay valid, and no stream outlives the connection.
        FrameReader().read(output.removeprefix(frames.PREFACE) + client.take_output())
        client.fail("closed")
        assert all(stream.status is not None for stream in streams)
    return tuple((len(list(iter(stream.take, None))), stream.status.code.name) for stream in streams)


def test_undamaged_response_is_understood():
    data = b"".join(encode(*frame) for frame in valid_response())
    assert outcome(data, 1) == ((2, "OK"), (0, "NOT_FOUND"), (0, "UNAVAILABLE"), (0, "UNAVAILABLE"))


def test_damaged_response_ends_streams_or_the_connection_however_it_is_split():
    outcomes = Counter()
    for seed in range(SEEDS):
        numbers = random.Random(seed)
        data = damage(valid_response(), numbers)
        try:
            whole, split = outcome(data, len(data) + 1), outcome(data, numbers.randrange(1, 30))
        except Exception as error:
            raise AssertionError(f"seed {seed}") from error
        assert whole == split, f"seed {seed}"
        outcomes[whole] += 1
    assert len(outcomes) > 30, "the damage is not varied"
    assert outcomes[None] < SEEDS * 0.8, "most responses are rejected before the streams see them"
