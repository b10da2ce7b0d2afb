"""A connection that was idle is replaced only if nothing arrives on it any more, although the other end responds."""

import asyncio
import queue
import threading
import time
from contextlib import suppress

import limits
import pytest
from h2 import events
from h2.exceptions import StreamClosedError
from raw_server import Peer
from waits import WAIT_MAX

from quorate_client import Client, aio, messages
from quorate_client.calls import Calls
from quorate_client.runtime.threads import run
from quorate_client.transport import idle_check
from quorate_client.transport.grpc_stream import PREFIX


@pytest.fixture(autouse=True)
def short_checks(monkeypatch):
    """The stall timeout stays long, so only the check can replace a connection."""
    monkeypatch.setattr(idle_check, "CHECK_DELAY", 0.01)
    monkeypatch.setattr(idle_check, "CHECK_TIMEOUT", 0.05)
    monkeypatch.setattr(idle_check, "CHECK_GRACE", 0.01)


class CheckedPeer(Peer):
    """Counts the health checks."""

    health_checks = 0

    def _process(self, event):
        if isinstance(event, events.RequestReceived):
            self.health_checks += dict(event.headers)[b":path"].decode() == messages.HEALTH.path
        yield from super()._process(event)
        yield None


class PausingPeer(Peer):
    """After a pause, a health check can arrive together with its cancellation."""

    def _process(self, event):
        with suppress(StreamClosedError):
            yield from super()._process(event)


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
@pytest.mark.parametrize("consistency", ["session", "local"], ids=["open Channel", "new Channel"])
def test_dropped_connection_is_replaced(start_raw, kind, consistency):
    def serve(accepted):
        peer, is_dropped = Peer(accepted), server.connection_count == 1
        for stream_id, operation in peer.operations():
            peer.reply(stream_id, id=operation.id, get={"data": b"value"})
            if is_dropped:
                while accepted.recv(65_536):
                    pass

    async def with_asyncio():
        async with aio.Client(server.address) as client:
            await client.get("/a")
            limits.change(IDLE_AFTER=0)
            return await client.get("/a", consistency=consistency)

    def with_threads():
        with Client(server.address) as client:
            client.get("/a")
            limits.change(IDLE_AFTER=0)
            return client.get("/a", consistency=consistency)

    server = start_raw(serve)
    node = with_threads() if kind == "threads" else asyncio.run(with_asyncio())
    assert node.data == b"value"
    assert server.connection_count > 1


@pytest.mark.parametrize("end", ["a byte arrives", "the dial times out", "response", "the client closes"])
def test_server_that_pauses_keeps_its_connection(start_raw, pool, monkeypatch, end):
    """After a `response` on the throwaway connection, the old one still has `CHECK_GRACE`."""
    is_dialed, is_closed = threading.Event(), threading.Event()

    def serve_throwaway(accepted):
        is_dialed.set()
        with suppress(OSError):
            if end == "response":
                list(Peer(accepted).events())
            while accepted.recv(65_536):
                pass
        is_closed.set()

    def serve(accepted):
        if server.connection_count > 1:
            serve_throwaway(accepted)
            return
        peer = PausingPeer(accepted)
        for stream_id, operation in peer.operations():
            peer.reply(stream_id, id=operation.id, get={"data": b"value"})
            is_dialed.wait(WAIT_MAX)
            if end == "a byte arrives":
                peer.http2.ping(bytes(8))
                peer.flush()
            is_closed.wait(WAIT_MAX)

    server = start_raw(serve)
    with Client(server.address) as client:
        client.get("/a")
        connection = client._core._calls.context.connections.usable()
        limits.change(IDLE_AFTER=0, CHECK_GRACE=limits.LONG)
        if end == "the dial times out":
            monkeypatch.setattr(idle_check, "CONNECT_TIMEOUT", 0.05)
        reading = pool.submit(client.get, "/a")
        assert is_dialed.wait(WAIT_MAX)
        assert connection.is_usable
        if end == "the client closes":
            client.close()
            assert is_closed.wait(WAIT_MAX)
        else:
            assert reading.result(WAIT_MAX).data == b"value"
            assert is_closed.is_set()
            assert client._core._calls.context.connections.usable() is connection
    assert server.connection_count == 2


class BalancedPeer(PausingPeer):
    """Answers calls. Sends the root of a tree, and leaves it and other streams open. While `is_running` is clear, it
    sends nothing, and sets `has_write` when a write has arrived."""

    def __init__(self, accepted):
        super().__init__(accepted)
        self.is_running, self.has_write = threading.Event(), threading.Event()
        self.is_running.set()

    def serve(self):
        for stream_id, operation in self.operations():
            name = operation.WhichOneof("operation")
            if name == "set_data" and not self.is_running.is_set():
                self.has_write.set()
                self.is_running.wait(WAIT_MAX)
            opened = {"session_id": 1, "secret": bytes(16), "timeout_ms": 1000 * limits.LONG}
            self.reply(stream_id, id=operation.id, **{name: opened if name == "open" else {}})

    def flush(self):
        if self.is_running.is_set():
            super().flush()

    def _process(self, event):
        path = dict(event.headers)[b":path"].decode() if isinstance(event, events.RequestReceived) else None
        if path == messages.STREAM_TREE.path:
            root = messages.STREAM_TREE.decode.__self__(nodes=[{"path": "/"}]).SerializeToString()
            self.http2.send_headers(event.stream_id, [(":status", "200"), ("content-type", "application/grpc")])
            self.http2.send_data(event.stream_id, PREFIX.pack(0, len(root)) + root)
        elif path != messages.KEEP_ALIVE.path:
            yield from super()._process(event)


@pytest.fixture
def balanced(start_raw):
    """Returns a client, and the peer of its first connection. Each later connection reaches another server."""
    peers = []

    def serve(accepted):
        peers.append(peer := BalancedPeer(accepted))
        peer.serve()

    limits.change(CLOSE_TIMEOUT=0)
    with Client(start_raw(serve).address) as client:
        client.set("/a", b"")
        client.get("/a")
        yield client, peers[0]


@pytest.fixture
def last_steps(monkeypatch):
    """Holds back the last step of each check, and puts it into the returned queue."""
    steps = queue.SimpleQueue()
    close_if_silent = idle_check.IdleCheck._close_if_silent

    def take(check):
        is_done = threading.Event()
        check._reactor.submit(close_if_silent, check)
        check._reactor.submit(is_done.set)
        assert is_done.wait(WAIT_MAX)
        return "kept" if check._link.is_usable else "closed"

    monkeypatch.setattr(idle_check.IdleCheck, "_close_if_silent", lambda check: steps.put(lambda: take(check)))
    return steps


def pause_and_start_check(client, peer, last_steps):
    """Returns the last step of the check, which returns whether the connection was `kept` or `closed`."""
    peer.is_running.clear()
    connection = client._core._calls.context.connections.usable()
    connection._called_at -= 2 * limits.LONG
    connection.record_call(0, limits.LONG)
    return last_steps.get(timeout=WAIT_MAX)


def write_of(client, kind):
    """Returns a function that makes a write."""
    if kind == "no request id":
        calls = Calls(client._core._calls.context, has_request_ids=False)
        return lambda: run(calls.write(messages.SET_DATA, path="/a"))
    writer = client.session() if kind == "session" else client
    return lambda: writer.set("/a", b"")


@pytest.mark.parametrize(("kind", "end"), [("session", "kept"), ("no request id", "kept"), ("request id", "closed")])
def test_running_check_spares_some_writes(balanced, last_steps, pool, kind, end):
    client, peer = balanced
    write = write_of(client, kind)
    write()
    last_step = pause_and_start_check(client, peer, last_steps)
    writing = pool.submit(write)
    assert peer.has_write.wait(WAIT_MAX)
    assert last_step() == end
    peer.is_running.set()
    writing.result(WAIT_MAX)


@pytest.mark.parametrize(("kind", "is_checked"), [("session", False), ("no request id", False), ("opening", True)])
def test_spared_write_starts_no_check(balanced, monkeypatch, kind, is_checked):
    client, _ = balanced
    write = client.session if kind == "opening" else write_of(client, kind)
    connection, submitted = client._core._calls.context.connections.usable(), []
    monkeypatch.setattr(connection, "_check_idle", submitted.append)
    connection._called_at -= 2 * limits.LONG
    write()
    assert len(submitted) == is_checked


@pytest.mark.parametrize(("is_finished", "end"), [(False, "kept"), (True, "closed")])
def test_check_spares_a_tree_only_while_it_is_in_progress(balanced, last_steps, is_finished, end):
    client, peer = balanced
    write_of(client, "session")()  # a finished write does not count either
    tree = client.tree("/")
    next(tree)
    if is_finished:
        tree.close()
    assert pause_and_start_check(client, peer, last_steps)() == end


def test_slow_server_keeps_its_connection(start_raw, monkeypatch):
    has_decided, checks = threading.Event(), []
    decide = idle_check.IdleCheck._decide

    def decide_after_the_response(check):
        """On a busy machine, the response can take longer than `CHECK_TIMEOUT`."""
        if check._is_silent:
            check._reactor.set_timer(check._decide, idle_check.CHECK_TIMEOUT)
        else:
            decide(check)
            has_decided.set()

    def serve(accepted):
        peer, call = CheckedPeer(accepted), None
        for event in peer.events():
            call = event if isinstance(event, tuple) else call
            if call is None:
                continue
            stream_id, operation = call
            if operation.get.path == "/slow":
                if peer.health_checks == 1:  # that of the dial
                    continue
                peer.flush()
                has_decided.wait()
            checks.append(peer.health_checks)
            peer.reply(stream_id, id=operation.id, get={})
            call = None

    monkeypatch.setattr(idle_check.IdleCheck, "_decide", decide_after_the_response)
    server = start_raw(serve)
    with Client(server.address) as client:
        client.get("/a")
        limits.change(IDLE_AFTER=0)
        client.get("/slow")
    assert (server.connection_count, checks) == (1, [1, 2])


def test_health_check_precedes_a_large_request(start_raw):
    checks = []

    def serve(accepted):
        peer = CheckedPeer(accepted)
        for event in peer.events():
            if isinstance(event, tuple):
                checks.append(peer.health_checks)
                stream_id, operation = event
                peer.reply(stream_id, id=operation.id, **{operation.WhichOneof("operation"): {}})

    server = start_raw(serve)
    with Client(server.address) as client:
        client.set("/a", b"")
        limits.change(IDLE_AFTER=0, CHECK_DELAY=limits.LONG, CHECK_TIMEOUT=WAIT_MAX / 2)
        client.set("/a", bytes(20_000))
    assert checks == [1, 2]


@pytest.mark.parametrize(("idle", "timeout", "is_checked"), [(0, 60, False), (11, 3, False), (11, 60, True)])
def test_check_needs_an_idle_connection_and_a_long_stall_timeout(client, monkeypatch, idle, timeout, is_checked):
    monkeypatch.setattr(idle_check, "CHECK_TIMEOUT", 3)
    client.exists("/")
    connection, submitted = client._core._calls.context.connections.usable(), []
    monkeypatch.setattr(connection, "_check_idle", submitted.append)
    monkeypatch.setattr("quorate_client.transport.connection.now", lambda at=connection._called_at: at + idle)
    limits.change(IDLE_AFTER=10)
    connection.record_call(0, timeout)
    client.exists("/")
    assert len(submitted) == is_checked


@pytest.mark.parametrize(("standstill", "is_checked"), [(0, False), (limits.LONG, True)])
def test_connection_with_a_slow_transfer_is_not_idle(client, monkeypatch, standstill, is_checked):
    """The window updates for an earlier upload can be further apart than the check waits."""
    client.exists("/")
    connection, submitted = client._core._calls.context.connections.usable(), []
    monkeypatch.setattr(connection, "_check_idle", submitted.append)
    connection._called_at -= 2 * limits.LONG
    connection.transfers.moved_at = time.monotonic() - standstill
    client.exists("/")
    assert len(submitted) == is_checked
