"""Connections whose peers are slow, silent or broken, and what they leave behind."""

import gc
import os
import socket
import threading
import tracemalloc
from pathlib import Path
from types import SimpleNamespace

import pytest
from fake_server import reply
from h2 import events
from h2.settings import SettingCodes
from raw_server import Peer
from waits import WAIT_MAX, eventually

from quorate_client import Client, QuorateError, Timeout, messages, retry
from quorate_client.transport import frames, link

SCALE = int(os.environ.get("QUORATE_TEST_SCALE", "1"))

needs_proc = pytest.mark.skipif(not Path("/proc/self/fd").exists(), reason="counts open files in /proc")


def answer(peer, stream_id, operation):
    peer.reply(stream_id, id=operation.id, **{operation.WhichOneof("operation"): {}})


def answer_all(accepted):
    peer = Peer(accepted)
    for received in peer.operations():
        answer(peer, *received)


def files_and_threads():
    own = [thread for thread in threading.enumerate() if thread.name.startswith("quorate")]
    return len(os.listdir("/proc/self/fd")), len(own)


def is_at_most(limits):
    return all(count <= limit for count, limit in zip(files_and_threads(), limits, strict=True))


def object_count():
    gc.collect()
    return len(gc.get_objects())


@pytest.mark.parametrize("transport", [{}, {messages.CHANNEL: None}], ids=["channel", "unary"])
def test_large_messages_pass_in_both_directions(start_fake, transport):
    data = os.urandom(3_000_000)
    handlers = {
        messages.SET_DATA: lambda request, context: reply(messages.SET_DATA),
        messages.GET: lambda request, context: reply(messages.GET, data=server.requests[0].data * 3),
    }
    server = start_fake({**handlers, **transport})
    with Client(server.address) as client:
        client.set("/a", data)
        assert client.get("/a").data == data * 3


def test_idle_client_answers_pings(start_raw):
    is_idle, is_answered = threading.Event(), threading.Event()

    def serve(accepted):
        peer = Peer(accepted)
        for event in peer.events():
            if isinstance(event, tuple):
                answer(peer, *event)
                is_idle.wait(WAIT_MAX)
                peer.http2.ping(b"12345678")
            elif isinstance(event, events.PingAckReceived) and event.ping_data == b"12345678":
                is_answered.set()

    with Client(start_raw(serve).address) as client:
        client.get("/a")
        is_idle.set()
        assert is_answered.wait(WAIT_MAX)


def test_call_finishes_after_goaway_and_the_next_one_connects_again(start_raw):
    received, closed = [], []

    def serve(accepted):
        peer = Peer(accepted)
        for stream_id, operation in peer.operations():
            received.append(operation.set_data.path)
            accepted.sendall(frames.encode(frames.GOAWAY, 0, 0, frames.NUMBER.pack(stream_id) + bytes(4)))
            answer(peer, stream_id, operation)
        closed.append(True)

    server = start_raw(serve)
    with Client(server.address) as client:
        client.set("/a", b"")
        client.set("/b", b"")
        eventually(lambda: len(closed) == 2)
    assert (received, server.connection_count) == (["/a", "/b"], 2)


@pytest.mark.parametrize("last_words", [b"", b"\0\0\x20\0\0\0\0\0\3cut", b"not HTTP/2"], ids=["none", "cut", "text"])
def test_write_is_repeated_with_its_id_after_the_peer_broke(start_raw, last_words):
    ids = []

    def serve(accepted):
        peer = Peer(accepted)
        for stream_id, operation in peer.operations():
            ids.append(operation.set_data.options.request_id)
            if len(ids) == 1:
                accepted.sendall(last_words)
                return
            answer(peer, stream_id, operation)

    with Client(start_raw(serve).address) as client:
        client.set("/a", b"")
    assert ids == [ids[0]] * 2


def test_only_server_is_dialed_again_after_a_call_without_a_reply(start_raw):
    def serve(accepted):
        if server.connection_count > 1:
            answer_all(accepted)
        for _ in Peer(accepted).operations():
            pass

    server = start_raw(serve)
    with Client(server.address, timeout=1) as client:

        def is_answered():
            try:
                return client.get("/a")
            except Timeout:
                return False

        eventually(is_answered)


@pytest.mark.parametrize("peer_reads", [True, False])
def test_peer_that_never_answers_leaves_no_growing_state(start_raw, peer_reads):
    is_over = threading.Event()

    def serve(accepted):
        peer = Peer(accepted)
        peer.http2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 2**30})
        peer.http2.increment_flow_control_window(2**30)
        answer(peer, *next(peer.operations()))
        while peer_reads and accepted.recv(65_536):
            pass
        is_over.wait()

    server = start_raw(serve)
    with Client(server.address) as client:
        client.set("/a", b"")
        tracemalloc.start()
        try:
            for _ in range(300):
                with pytest.raises(Timeout):
                    client.set("/a", bytes(100_000), timeout=0.002)
            eventually(lambda: gc.collect() is not None and tracemalloc.get_traced_memory()[0] < 2_000_000)
        finally:
            tracemalloc.stop()
            is_over.set()
    assert server.connection_count == 1


def test_peer_that_pings_and_reads_nothing_is_left(start_raw, monkeypatch):
    monkeypatch.setattr(link, "UNSENT_BYTES_MAX", 100_000)

    def serve(accepted):
        accepted.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        peer = Peer(accepted)
        answer(peer, *next(peer.operations()))
        try:
            while True:
                accepted.sendall(frames.encode(frames.PING, 0, 0, bytes(16_000)))
        finally:
            is_left.set()

    is_left = threading.Event()
    with Client(start_raw(serve).address) as client:
        client.get("/a")
        assert is_left.wait(WAIT_MAX)


@needs_proc
def test_reconnections_leak_nothing(start_raw, monkeypatch):
    """Makes 10,000 connections with `QUORATE_TEST_SCALE=20`."""

    def answer_once(accepted):
        peer = Peer(accepted)
        operations = peer.operations()
        answer(peer, *next(operations))
        next(operations, None)  # the connection breaks during the second call

    for backoff in ("DIAL", "RETRY"):
        monkeypatch.setattr(retry, backoff, SimpleNamespace(random_wait=lambda failures: 0))
    server = start_raw(answer_once)
    before = files_and_threads()
    with Client(server.address) as client:
        for _ in range(20):
            client.set("/a", b"")
        objects = object_count()
        for _ in range(500 * SCALE):
            client.set("/a", b"")
        assert server.connection_count >= 500 * SCALE
        # The two ends of the connection, and the two sockets that wake the client's only thread.
        eventually(lambda: is_at_most((before[0] + 4, before[1] + 1)))
        eventually(lambda: object_count() < objects + 200)
    eventually(lambda: is_at_most(before))


@needs_proc
def test_failed_dials_leak_nothing(refused_addresses, monkeypatch):
    monkeypatch.setattr(retry, "DIAL", SimpleNamespace(random_wait=lambda failures: 0))
    before = files_and_threads()
    with Client(refused_addresses, fail_fast=True) as client:
        objects = object_count()
        for _ in range(100):
            with pytest.raises(QuorateError, match="UNREACHABLE"):
                client.get("/a")
        eventually(lambda: is_at_most((before[0] + 2, before[1] + 1)) and object_count() < objects + 500)


def test_memory_and_connections_are_constant_over_many_calls(start_raw):
    server = start_raw(answer_all)
    with Client(server.address) as client:
        client.get("/a")
        client.set("/a", b"")
        objects = object_count()
        for _ in range(500 * SCALE):
            client.get("/a")
            client.set("/a", b"")
        eventually(lambda: object_count() < objects + 200)
    assert server.connection_count == 1


@needs_proc
def test_dropped_client_releases_its_thread_and_sockets(start_raw):
    server = start_raw(answer_all)
    before = files_and_threads()
    Client(server.address).get("/a")
    eventually(lambda: object_count() and is_at_most(before))
