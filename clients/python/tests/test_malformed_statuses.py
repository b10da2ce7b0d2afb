"""A server or a proxy that ends each RPC with a malformed status."""

import asyncio
import base64
from collections.abc import Callable
from socket import socket

import pytest
from h2 import events
from raw_server import Peer, RawServer
from waits import WAIT_MAX

from quorate_client import Client, QuorateError, aio
from quorate_client.transport import status_details
from quorate_client.transport.status import Code, Status

DETAILS = "grpc-status-details-bin"

Start = Callable[[Callable[[socket], None]], RawServer]


def details_with(name: str, value: bytes) -> str:
    status = status_details._Status(details=[{"type_url": f"type.googleapis.com/google.rpc.{name}", "value": value}])
    return base64.b64encode(status.SerializeToString()).decode()


def refuse_all(accepted: socket, fields: dict[str, str], uses_trailers: bool) -> None:
    peer = Peer(accepted)
    head = [(":status", "200"), ("content-type", "application/grpc")]
    status = list({"grpc-status": "7", "grpc-message": "not today", **fields}.items())
    while data := accepted.recv(65_536):
        for event in peer.http2.receive_data(data):
            if isinstance(event, events.RequestReceived):
                if uses_trailers:
                    peer.http2.send_headers(event.stream_id, head)
                peer.http2.send_headers(event.stream_id, status if uses_trailers else head + status, end_stream=True)
        peer.flush()


@pytest.mark.parametrize("uses_trailers", [False, True], ids=["headers", "trailers"])
@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({DETAILS: "!"}, "not today"),
        ({DETAILS: "A"}, "not today"),
        ({DETAILS: "////"}, "not today"),
        ({DETAILS: details_with("ErrorInfo", b"\xff")}, "not today"),
        ({DETAILS: details_with("RetryInfo", b"\xff")}, "not today"),
        ({"grpc-message": "%zz %ff 100%"}, "%zz \ufffd 100%"),
    ],
)
def test_error_keeps_code_and_message(
    start_raw: Start, fields: dict[str, str], message: str, uses_trailers: bool
) -> None:
    server = start_raw(lambda accepted: refuse_all(accepted, fields, uses_trailers))

    async def call_with_asyncio() -> None:
        async with aio.Client(server.address) as client:
            await client.create("/a", timeout=WAIT_MAX)

    with Client(server.address) as client:
        for call in (
            lambda: client.create("/a", timeout=WAIT_MAX),
            lambda: next(iter(client.watch("/a"))),
            lambda: asyncio.run(call_with_asyncio()),
        ):
            with pytest.raises(QuorateError) as raised:
                call()
            assert (raised.value.reason, raised.value.message) == ("NO_AUTH", message)


@pytest.mark.parametrize("code", [b"", b"x", b"7x", b"0x7", b"-1", b"99"])
def test_invalid_code_is_unknown(code: bytes) -> None:
    assert Status.of_headers({b"grpc-status": code}).code is Code.UNKNOWN


@pytest.mark.parametrize(("seconds", "expected"), [(2, 2), (-1, None), (2**63 - 1, None)])
def test_delay_out_of_range_is_ignored(seconds: int, expected: float | None) -> None:
    info = status_details._RetryInfo(retry_delay={"seconds": seconds})
    encoded = base64.b64decode(details_with("RetryInfo", info.SerializeToString()))
    assert status_details.parse(encoded).retry_after == expected
