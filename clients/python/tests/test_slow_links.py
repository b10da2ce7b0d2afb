"""A slow link is no silent server.

The clock of the client's time limits moves only when a test moves it, so a busy machine causes no stall. The client's
real waits are short, and make it look at that clock again and again.
"""

import asyncio
import itertools
import math
import queue
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import limits
import pytest
from fake_server import HEADER, reply
from h2 import events
from raw_server import Peer
from waits import WAIT_MAX, eventually

from quorate_client import Client, QuorateError, aio, calls, health, keep_alives, messages, session_state, watch
from quorate_client.recipes import leader
from quorate_client.runtime.threads import run
from quorate_client.transport import markers, transfer_progress
from quorate_client.transport.grpc_stream import PREFIX
from quorate_client.transport.servers import Servers

STALL_TIMEOUT = 0.2
"""In these tests, every wait for a silent server has this length."""

STEP = 0.15
"""The time between two parts of a slow transfer."""

PARTS = 6

VALUE = bytes(60_000)

MODULES_WITH_LIMITS = (
    "calls",
    "health",
    "keep_alives",
    "stream",
    "transfer_progress",
    "grpc_stream",
    "lane",
    "channel",
    "markers",
    "servers",
    "spare",
)


class Clock:
    def __init__(self):
        self.now = time.monotonic()

    def read(self):
        return self.now


class SlowPeer(Peer):
    """A server that runs in the thread of the test. It opens the window of a stream only when it is told to."""

    def __init__(self, accepted, clock):
        super().__init__(accepted)
        self.answers_probes = True
        self.health_checks = 0
        self.held_checks = None
        """If this is a list, health checks get no response, and their events are added to it."""
        self._clock = clock
        self._methods = {}
        self._received = {}
        self._requests = []
        self._incoming = self.events()

    def request(self, method):
        """Waits for the next request of a method. Returns the id of its stream, and the request."""
        while True:
            for stream_id, encoded in self._requests:
                if self._methods[stream_id] == method.path:
                    self._requests.remove((stream_id, encoded))
                    return stream_id, method.request.FromString(encoded)
            next(self._incoming)

    def count(self, method):
        """Returns the number of requests that `request` would return at once."""
        return sum(self._methods[stream_id] == method.path for stream_id, _ in self._requests)

    def large_request(self):
        """Waits for the beginning of a large request. Returns the id of its stream."""
        while True:
            for stream_id, received in self._received.items():
                if len(received) > 10_000:
                    return stream_id
            next(self._incoming)

    def operation(self):
        """Waits for a call on a Channel. Returns the ids of the stream and of the operation."""
        stream_id, request = self.request(messages.CHANNEL)
        return stream_id, request.operations[0].id

    def send(self, stream_id, message):
        self.http2.send_data(stream_id, framed(message))
        self.flush()

    def send_slowly(self, stream_id, message, parts=PARTS):
        """Sends the first parts of a message, or all."""
        data = framed(message)
        size = len(data) // PARTS + 1
        for start in range(0, parts * size, size):
            if start:
                self.wait(STEP)
            self.http2.send_data(stream_id, data[start : start + size])
        self.wait(0)

    def wait(self, seconds):
        """Moves the clock after the client has read all that was sent, and gives the client time to look at it."""
        self.http2.ping(bytes(8))
        self.flush()
        next(event for event in self._incoming if isinstance(event, events.PingAckReceived))
        self._clock.now += seconds
        time.sleep(seconds)

    def wait_until(self, is_done, seconds=0.0):
        """Serves the connection until something has happened. Moves the clock by `seconds` again and again."""
        deadline = time.monotonic() + WAIT_MAX
        while not is_done():
            assert time.monotonic() < deadline
            self.wait(seconds)
            time.sleep(0.01)

    def _process(self, event):
        if isinstance(event, events.RequestReceived):
            path = dict(event.headers)[b":path"].decode()
            if path == messages.HEALTH.path:
                self.health_checks += 1
                if self.held_checks is None:
                    yield from super()._process(event)
                else:
                    self.held_checks.append(event)
                return
            self._methods[event.stream_id] = path
            self._received[event.stream_id] = bytearray()
            self.http2.send_headers(event.stream_id, [(":status", "200"), ("content-type", "application/grpc")])
        elif isinstance(event, events.DataReceived) and event.stream_id in self._received and event.data:
            self.http2.increment_flow_control_window(len(event.data))
            self._collect(event.stream_id, event.data)
        yield event

    def _collect(self, stream_id, data):
        received = self._received[stream_id]
        is_channel = self._methods[stream_id] == messages.CHANNEL.path
        received += data
        while len(received) >= PREFIX.size and len(received) >= (end := PREFIX.size + PREFIX.unpack_from(received)[1]):
            encoded = bytes(received[PREFIX.size : end])
            del received[:end]
            is_probe = is_channel and not messages.CHANNEL.request.FromString(encoded).operations[0].id
            if is_probe and self.answers_probes:
                self.send(stream_id, channel_reply(0, error={"reason": "ERROR_REASON_BAD_ARGUMENTS"}))
            else:
                self._requests.append((stream_id, encoded))


def framed(message):
    return PREFIX.pack(0, message.ByteSize()) + message.SerializeToString()


def channel_reply(operation_id, **fields):
    return reply(messages.CHANNEL, items=[{"reply": {"id": operation_id, **fields}}])


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    real_now = session_state.now
    for name, module in list(sys.modules.items()):
        if not name.startswith("quorate_client."):
            continue
        if name.rpartition(".")[2] in MODULES_WITH_LIMITS:
            monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=clock.read, time=time.time))
        if vars(module).get("now") is real_now:
            monkeypatch.setattr(module, "now", clock.read)
    monkeypatch.setattr(calls.Context, "stall_timeout", STALL_TIMEOUT)
    monkeypatch.setattr(health, "CHECK_INTERVAL", 0.05)
    monkeypatch.setattr(health, "STANDSTILL_MAX", STALL_TIMEOUT)
    monkeypatch.setattr(transfer_progress, "RECHECK_INTERVAL", 0.11)
    for module in (watch, leader):
        monkeypatch.setattr(module, "SILENCE_MAX", STALL_TIMEOUT)
        monkeypatch.setattr(module, "PATIENCE", STALL_TIMEOUT)
    return clock


@pytest.fixture
def server(start_raw, clock):
    """A server whose function `accept` returns the `SlowPeer` of the next connection."""
    peers = queue.SimpleQueue()
    has_ended = threading.Event()

    def serve(accepted):
        accepted.settimeout(WAIT_MAX)
        peers.put(SlowPeer(accepted, clock))
        has_ended.wait()

    server = start_raw(serve)
    server.accept = lambda: peers.get(timeout=WAIT_MAX)
    yield server
    has_ended.set()


@pytest.fixture
def client(server):
    limits.change(CLOSE_TIMEOUT=0)
    with Client(server.address) as client:
        yield client


@pytest.fixture(params=["threads", "asyncio"])
def call(request, server, client, pool):
    """Returns a function that starts a call of a threaded or an asyncio client, and returns its future."""

    async def with_asyncio(method, *arguments):
        async with aio.Client(server.address) as client:
            return await getattr(client, method)(*arguments)

    if request.param == "threads":
        return lambda method, *arguments: pool.submit(getattr(client, method), *arguments)
    return lambda method, *arguments: pool.submit(asyncio.run, with_asyncio(method, *arguments))


def connection_of(client):
    return client._core._calls.context.connections.usable()


def download(peer, client, pool):
    """Lets the client read a value slowly."""
    reading = pool.submit(client.get, "/large")
    stream_id, operation_id = peer.operation()
    peer.send_slowly(stream_id, channel_reply(operation_id, get={"data": VALUE}))
    assert reading.result(WAIT_MAX).data == VALUE


def open_session(server, client, pool):
    """Returns the peer, a session whose keep-alives have the interval `STALL_TIMEOUT`, and the id of their stream."""
    opening = pool.submit(client.session)
    peer = server.accept()
    stream_id, operation_id = peer.operation()
    opened = {"session_id": 1, "secret": bytes(16), "timeout_ms": round(3000 * STALL_TIMEOUT)}
    peer.send(stream_id, channel_reply(operation_id, **{messages.OPEN_SESSION.operation: opened}))
    session = opening.result(WAIT_MAX)
    keep_alive_id, _ = peer.request(messages.KEEP_ALIVE)
    return peer, session, keep_alive_id


class Traffic:
    """Slow replies on a stream of their own, one right after the other. The link is never idle."""

    def __init__(self, peer, client):
        self._peer = peer
        self._rpc = connection_of(client).open_stream(messages.STREAM_TREE, ())
        self._rpc.send(messages.STREAM_TREE.request(), is_last=True)
        self._stream_id, _ = peer.request(messages.STREAM_TREE)
        self._message = framed(reply(messages.STREAM_TREE))
        peer.http2.send_data(self._stream_id, self._message[:1])
        peer.wait(0)

    def step(self):
        """Lets `STEP` pass, completes a reply, and begins the next."""
        self._peer.wait(STEP)
        self._peer.http2.send_data(self._stream_id, self._message[1:] + self._message[:1])
        self._peer.wait(0)

    def run_until(self, is_done):
        deadline = time.monotonic() + WAIT_MAX
        while not is_done():
            assert time.monotonic() < deadline
            self.step()


def test_slow_download_is_one_transfer(server, call):
    reading = call("get", "/a")
    peer = server.accept()
    stream_id, operation_id = peer.operation()
    peer.send_slowly(stream_id, channel_reply(operation_id, get={"data": VALUE}))
    assert server.connection_count == 1
    assert reading.result(WAIT_MAX).data == VALUE


def test_slow_upload_is_one_transfer(server, call):
    writing = call("set", "/a", 2 * VALUE)
    peer = server.accept()
    stream_id = peer.large_request()
    for _ in range(PARTS):
        peer.wait(STEP)
        peer.http2.increment_flow_control_window(len(VALUE) // PARTS, stream_id)
    assert server.connection_count == 1
    _, operation_id = peer.operation()
    peer.send(stream_id, channel_reply(operation_id, set_data={"stat": {"version": 1}}))
    assert writing.result(WAIT_MAX).version == 1


def test_slow_unary_reply_is_one_transfer(server, client, pool):
    reading = pool.submit(client.get, "/a")
    peer = server.accept()
    peer.answers_probes = False
    channel_id, _ = peer.request(messages.CHANNEL)
    peer.http2.reset_stream(channel_id)
    peer.flush()
    stream_id, _ = peer.request(messages.GET)
    peer.send_slowly(stream_id, reply(messages.GET, data=VALUE))
    assert server.connection_count == 1
    peer.http2.send_headers(stream_id, [("grpc-status", "0")], end_stream=True)
    peer.flush()
    assert reading.result(WAIT_MAX).data == VALUE


def test_probe_waits_behind_a_transfer(server, client, pool):
    limits.change(PROBE_TIMEOUT=STALL_TIMEOUT)
    pool.submit(client.get, "/a")
    peer = server.accept()
    stream_id, operation_id = peer.operation()
    peer.answers_probes = False
    pool.submit(client.set, "/b", b"")
    peer.request(messages.CHANNEL)
    peer.send_slowly(stream_id, channel_reply(operation_id, get={"data": VALUE}))
    assert not connection_of(client)._lanes["write"]._fallback.is_active


def test_deadline_during_a_transfer_does_not_leave_the_server(server, client, pool):
    reading = pool.submit(client.get, "/a", timeout=2.5 * STEP)
    peer = server.accept()
    stream_id, operation_id = peer.operation()
    connection = connection_of(client)
    peer.send_slowly(stream_id, channel_reply(operation_id, get={"data": VALUE}), parts=PARTS - 1)
    with pytest.raises(QuorateError, match="TIMEOUT"):
        reading.result(WAIT_MAX)
    assert not connection.retired.is_done


def test_keep_alives_continue_behind_a_transfer(server, client, pool):
    peer, session, keep_alive_id = open_session(server, client, pool)
    connection = connection_of(client)
    pool.submit(client.get, "/a")
    stream_id, operation_id = peer.operation()

    peer.send_slowly(stream_id, channel_reply(operation_id, get={"data": VALUE}), parts=3)
    assert session.state == "CONNECTED"
    assert connection_of(client) is connection

    # The server would let the session expire if the next keep-alive waited for the reply to the first.
    peer.request(messages.KEEP_ALIVE)
    remaining = session.remaining
    for _ in range(2):
        peer.send(keep_alive_id, reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE"))
    eventually(lambda: session.remaining > remaining)
    assert session.state == "CONNECTED"


@pytest.fixture
def touches(monkeypatch):
    """Gives keep-alives on the second connection a time limit that a busy machine does not exceed."""
    touch = keep_alives.touch
    monkeypatch.setattr("quorate_client.session.touch", lambda *arguments: touch(*arguments[:-1], limits.LONG))


@pytest.mark.usefixtures("touches")
def test_keep_alives_bypass_a_transfer(server, client, pool, clock):
    peer, session, _ = open_session(server, client, pool)
    connection = connection_of(client)
    peer.held_checks = []
    traffic = Traffic(peer, client)
    traffic.step()
    traffic.step()
    spare = server.accept()

    def answer_touches():
        for _ in range(spare.count(messages.TOUCH)):
            stream_id, request = spare.request(messages.TOUCH)
            assert request.session.session_id == session.id
            spare.send(stream_id, reply(messages.TOUCH))
        return session.remaining > session.timeout - 1.5 * STEP

    ends_at = clock.now + 2 * session.timeout
    while clock.now < ends_at:
        spare.wait_until(answer_touches)
        traffic.step()
    assert (session.state, server.connection_count) == ("CONNECTED", 2)
    assert connection_of(client) is connection


@pytest.mark.usefixtures("touches")
def test_failed_bypass_suspends_a_session_only_in_its_last_third(server, client, pool, caplog):
    caplog.set_level("DEBUG", "quorate_client")
    peer, session, _ = open_session(server, client, pool)
    peer.held_checks = []
    traffic = Traffic(peer, client)

    def refuse_touch():
        stream_id, _ = spare.request(messages.TOUCH)
        spare.http2.send_headers(stream_id, [("grpc-status", "12")], end_stream=True)
        spare.flush()

    traffic.step()
    traffic.step()
    spare = server.accept()
    refuse_touch()
    eventually(lambda: "on a second connection failed" in caplog.text)
    assert session.state == "CONNECTED"
    traffic.step()
    refuse_touch()
    eventually(lambda: session.state == "SUSPENDED")


def test_second_connection_is_shared_and_closes_when_it_is_not_needed(server, client, pool, clock):
    connections = client._core._calls.context.connections
    spare = connections.lease_spare(STEP)
    assert connections.lease_spare(3 * STEP) is spare
    dialing = pool.submit(run, spare.get(WAIT_MAX))
    peer = server.accept()
    peer.wait_until(dialing.done)
    peer.wait(2 * STEP)
    assert not dialing.result().retired.is_done
    clock.now += 2 * STEP
    for _ in peer.events():
        pass
    assert connections.lease_spare(STEP) is not spare


def test_call_waits_behind_many_slow_replies_until_a_marker_has_passed(server, client, pool, monkeypatch):
    monkeypatch.setattr(markers, "MARKER_INTERVAL", STEP / 2)
    monkeypatch.setattr(markers, "UNANSWERED_MAX", 3)
    monkeypatch.setattr(transfer_progress, "MARKER_GRACE", STEP)
    reading = pool.submit(client.get, "/a")
    peer = server.accept()
    stream_id, operation_id = peer.operation()
    peer.held_checks = []
    traffic = Traffic(peer, client)
    traffic.run_until(lambda: len(peer.held_checks) == 3)
    for _ in range(PARTS):
        traffic.step()
    assert (len(peer.held_checks), server.connection_count) == (3, 1)
    peer.send(stream_id, channel_reply(operation_id, get={"data": b"late"}))
    assert reading.result(WAIT_MAX).data == b"late"


@pytest.mark.parametrize("method", ["get", "leader"])
def test_slow_replies_on_other_streams_hide_no_server_that_hangs(server, client, pool, monkeypatch, method):
    """Behind a proxy, they can come from a healthy server."""
    monkeypatch.setattr(markers, "MARKER_INTERVAL", STEP / 2)
    monkeypatch.setattr(transfer_progress, "MARKER_GRACE", STEP)
    pool.submit(getattr(client, method), "/a")
    peer = server.accept()
    peer.request(messages.CHANNEL if method == "get" else messages.OBSERVE)
    connection = connection_of(client)
    Traffic(peer, client).run_until(lambda: connection.retired.is_done)
    assert peer.health_checks > 1


def test_call_that_has_waited_behind_a_transfer_counts_from_its_sending(server, client, pool, clock):
    pool.submit(client.get, "/a")
    peer = server.accept()
    peer.operation()
    peer.held_checks = []
    peer.answers_probes = False
    pool.submit(client.set, "/a", b"")
    channel_id, _ = peer.request(messages.CHANNEL)
    traffic = Traffic(peer, client)
    for _ in range(3):
        traffic.step()
    peer.send(channel_id, channel_reply(0, error={"reason": "ERROR_REASON_BAD_ARGUMENTS"}))
    peer.operation()
    (call,) = connection_of(client)._lanes["write"]._channel._calls.values()
    assert call.owed_since == clock.now


def test_call_is_due_at_once_on_a_channel_that_has_owed_a_reply_for_long(server, client, pool):
    """The clock does not move for the second call, and the first is too short to leave the server."""
    reading = pool.submit(client.get, "/a", timeout=STALL_TIMEOUT / 4)
    peer = server.accept()
    peer.operation()
    connection = connection_of(client)
    peer.wait(STALL_TIMEOUT / 2)
    with pytest.raises(QuorateError, match="TIMEOUT"):
        reading.result(WAIT_MAX)
    peer.wait(STALL_TIMEOUT)
    assert not connection.retired.is_done
    reading = pool.submit(client.get, "/b")
    other = server.accept()
    stream_id, operation_id = other.operation()
    other.send(stream_id, channel_reply(operation_id, get={"data": b"b"}))
    assert reading.result(WAIT_MAX).data == b"b"


def answer_as(server_id, peer, **fields):
    """Answers the next call in the name of a server. Returns the id of its Channel."""
    stream_id, operation_id = peer.operation()
    message = channel_reply(operation_id, **fields)
    message.header.server_id = server_id
    peer.send(stream_id, message)
    return stream_id


@pytest.mark.parametrize("fault", ["hangs", "has no leader"])
def test_only_the_channel_is_replaced_if_a_proxy_has_other_servers(server, client, pool, fault):
    writing = pool.submit(client.set, "/a", b"")
    peer = server.accept()
    faulty_id, operation_id = peer.operation()
    peer.wait(STEP)
    reading = pool.submit(client.get, "/a")
    answer_as(HEADER["server_id"] + 1, peer, get={})
    reading.result(WAIT_MAX)
    connection = connection_of(client)
    eventually(lambda: connection.servers.has_other(STEP / 2))
    if fault == "hangs":
        peer.wait(STEP)
    else:
        peer.send(faulty_id, channel_reply(operation_id, error={"reason": "ERROR_REASON_UNAVAILABLE"}))
    assert answer_as(3, peer, set_data={"stat": {"version": 1}}) != faulty_id
    assert writing.result(WAIT_MAX).version == 1
    assert connection_of(client) is connection


def reply_all_the_time(servers):
    servers.served_at = servers.answered_call_sent_at = math.inf


@pytest.mark.parametrize(
    ("gap", "is_overtaken", "is_kept"), [(0.1, False, False), (0.1, True, True), (0.6, False, True)]
)
def test_stall_behind_a_backlog_takes_the_balanced_connection(clock, gap, is_overtaken, is_kept):
    servers = Servers()
    servers.is_balanced = True
    for _ in range(40):
        clock.now += gap
        servers.record_service(clock.now)
    servers.record_answered_call(clock.now - (2 if is_overtaken else 4))
    assert servers.has_other(3) == is_kept
    servers.record_answered_keep_alive(clock.now - 14, 10)
    assert servers.has_other(3) == is_kept
    servers.record_answered_keep_alive(clock.now - 12, 10)
    assert servers.has_other(3), "the next keep-alive is not overdue"


@pytest.mark.parametrize(("silence", "round_trip", "is_kept"), [(2.9, 0.05, False), (2, 0.95, False), (2, 0.05, True)])
def test_reply_that_was_under_way_when_the_stall_began_keeps_no_connection(clock, silence, round_trip, is_kept):
    servers = Servers()
    servers.is_balanced = True
    servers.record_service(clock.now)
    servers.record_answered_call(clock.now - round_trip)
    clock.now += silence
    assert servers.has_other(3) == is_kept


def send_as(server_id, peer, stream_id, message):
    message.header.server_id = server_id
    peer.send(stream_id, message)


def start_streams(server, client, pool):
    """Starts a watch of /1 at server 1. A watch of /2, a session and a followed leader are at server 2."""
    opening = pool.submit(client.session)
    peer = server.accept()
    answer_as(1, peer, open={"session_id": 1, "secret": bytes(16), "timeout_ms": 1000 * limits.LONG})
    opening.result(WAIT_MAX)
    send_as(2, peer, peer.request(messages.KEEP_ALIVE)[0], reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE"))
    eventually(lambda: connection_of(client).servers.is_balanced)
    leaders = client.follow_leader("/lock")
    pool.submit(list, leaders)
    send_as(2, peer, peer.request(messages.OBSERVE)[0], reply(messages.OBSERVE))
    eventually(lambda: leaders.health.stale is None)
    for server_id in (1, 2):
        start_watch(server_id, peer, client, pool, f"/{server_id}")
    return peer


def start_watch(server_id, peer, client, pool, path):
    changes = client.watch(path)
    pool.submit(next, changes)
    stream_id, _ = peer.request(messages.WATCH)
    send_as(server_id, peer, stream_id, reply(messages.WATCH, items=[{"created": {"zxid": 100}}]))
    eventually(lambda: changes.health.stale is None)
    return stream_id


def start_tree(peer, client, pool):
    """Returns the id of a stream at server 2, and the future of the tree's second znode."""
    tree = client.tree("/")
    root = pool.submit(next, tree)
    stream_id, _ = peer.request(messages.STREAM_TREE)
    send_as(2, peer, stream_id, reply(messages.STREAM_TREE, nodes=[{"path": "/"}]))
    root.result(WAIT_MAX)
    return stream_id, pool.submit(next, tree)


@pytest.fixture
def patient_streams(clock, monkeypatch):
    for module in (watch, leader):
        monkeypatch.setattr(module, "SILENCE_MAX", limits.LONG)


@pytest.fixture
def large_pool():
    pool = ThreadPoolExecutor(max_workers=8)
    yield pool
    pool.shutdown(wait=False)


def expect_streams_of_second_server(peer):
    assert peer.request(messages.WATCH)[1].create.path == "/2"
    peer.request(messages.OBSERVE)
    peer.request(messages.KEEP_ALIVE)
    peer.wait(0)
    assert peer.count(messages.WATCH) == 0


@pytest.mark.usefixtures("patient_streams")
@pytest.mark.parametrize("stalled", ["Channel", "tree"])
def test_streams_leave_a_server_that_has_stalled_on_another_stream(server, client, large_pool, stalled):
    peer = start_streams(server, client, large_pool)
    connection = connection_of(client)
    if stalled == "tree":
        start_tree(peer, client, large_pool)
    else:
        reading = large_pool.submit(client.get, "/a")
        answer_as(2, peer, get={})
        reading.result(WAIT_MAX)
        large_pool.submit(client.get, "/a")
        peer.operation()
    reply_all_the_time(connection.servers)
    peer.wait_until(lambda: peer.count(messages.WATCH), STEP)
    expect_streams_of_second_server(peer)
    assert connection_of(client) is connection


@pytest.mark.usefixtures("patient_streams")
@pytest.mark.parametrize("reason", ["UNAVAILABLE", "DEADLINE_EXCEEDED"])
def test_streams_stay_at_the_server_of_a_channel_that_replies_with_an_error(server, client, large_pool, reason):
    """A healthy follower replies so during an election. The proxy could move its streams to the faulty leader."""
    peer = start_streams(server, client, large_pool)
    given_up = connection_of(client).servers.given_up(2)
    reading = large_pool.submit(client.get, "/a")
    answer_as(2, peer, error={"reason": f"ERROR_REASON_{reason}", "maybe_applied": False})
    if reason == "UNAVAILABLE":
        answer_as(1, peer, get={})
    peer.wait_until(reading.done)
    expect_no_new_streams(peer)
    assert not given_up.is_done


@pytest.mark.usefixtures("patient_streams")
def test_streams_stay_at_the_server_of_an_unavailable_watch(server, client, large_pool):
    peer = start_streams(server, client, large_pool)
    given_up = connection_of(client).servers.given_up(2)
    stream_id = start_watch(2, peer, client, large_pool, "/failing")
    canceled = {"canceled": {"error": {"reason": "ERROR_REASON_UNAVAILABLE"}}}
    send_as(2, peer, stream_id, reply(messages.WATCH, items=[canceled]))
    assert peer.request(messages.WATCH)[1].create.path == "/failing"
    expect_no_new_streams(peer)
    assert not given_up.is_done


def expect_no_new_streams(peer):
    peer.wait(STEP)
    peer.wait(0)
    assert [peer.count(method) for method in (messages.WATCH, messages.OBSERVE, messages.KEEP_ALIVE)] == [0, 0, 0]


@pytest.mark.usefixtures("patient_streams")
def test_streams_except_trees_leave_a_server_that_is_given_up_and_keep_the_connection(server, client, large_pool):
    """No server has served within the stall timeout, so a stream that failed by itself would take the connection."""
    peer = start_streams(server, client, large_pool)
    connection = connection_of(client)
    tree_id, second_znode = start_tree(peer, client, large_pool)
    connection.servers.served_at -= 2 * STALL_TIMEOUT
    connection.servers.give_up(2)
    expect_streams_of_second_server(peer)
    assert connection_of(client) is connection
    send_as(2, peer, tree_id, reply(messages.STREAM_TREE, nodes=[{"path": "/a"}]))
    assert second_znode.result(WAIT_MAX).path == "/a"


@pytest.mark.usefixtures("patient_streams")
@pytest.mark.parametrize(("given_up", "is_kept"), [(2, True), (3, False)])
def test_channel_leaves_a_server_that_is_given_up(server, client, large_pool, given_up, is_kept):
    peer = start_streams(server, client, large_pool)
    reading = large_pool.submit(client.get, "/a")
    first_id = answer_as(3, peer, get={})
    reading.result(WAIT_MAX)
    connection_of(client).servers.give_up(given_up)
    large_pool.submit(client.get, "/a")
    assert (answer_as(1, peer, get={}) == first_id) == is_kept


@pytest.mark.usefixtures("patient_streams")
def test_watch_has_the_stall_timeout_to_start_on_a_balanced_connection(server, client, large_pool):
    peer = start_streams(server, client, large_pool)
    reply_all_the_time(connection_of(client).servers)
    large_pool.submit(next, client.watch("/unanswered"))
    peer.request(messages.WATCH)
    peer.wait_until(lambda: peer.count(messages.WATCH), STEP)
    assert peer.request(messages.WATCH)[1].create.path == "/unanswered"
    assert peer.count(messages.WATCH) == 0


@pytest.mark.usefixtures("patient_streams")
@pytest.mark.parametrize("sign", ["the reply to a later call", "the stall of another stream"])
def test_start_of_a_watch_can_be_queued_until_there_is_a_sign_of_a_fault(server, client, large_pool, clock, sign):
    peer = start_streams(server, client, large_pool)
    servers = connection_of(client).servers
    health_checks = peer.health_checks
    large_pool.submit(next, client.watch("/queued"))
    peer.request(messages.WATCH)
    for _ in range(PARTS):
        peer.wait(STEP)
    time.sleep(2 * STALL_TIMEOUT)
    peer.wait(0)
    assert peer.count(messages.WATCH) == 0
    if sign == "the stall of another stream":
        servers.record_service(clock.now)
        servers.give_up(3)
    else:
        large_pool.submit(client.set, "/a", b"")
        answer_as(1, peer, set_data={})
    assert peer.request(messages.WATCH)[1].create.path == "/queued"
    assert peer.health_checks == health_checks, "one would take the healthy server's turn at a proxy with two servers"


@pytest.mark.usefixtures("patient_streams")
def test_watch_that_has_not_started_is_replaced_once_its_connection_is_balanced(server, client, pool):
    pool.submit(next, client.watch("/unanswered"))
    peer = server.accept()
    peer.request(messages.WATCH)
    peer.wait(2 * STALL_TIMEOUT)
    peer.wait(0)
    assert peer.count(messages.WATCH) == 0
    servers = connection_of(client).servers
    servers.is_balanced = True
    reply_all_the_time(servers)
    peer.wait_until(lambda: peer.count(messages.WATCH), STEP)


def test_unary_call_that_stalls_on_a_balanced_connection_brings_channels_back(server, client, pool):
    reading = pool.submit(client.get, "/a")
    peer = server.accept()
    answer_as(HEADER["server_id"] + 1, peer, get={})
    reading.result(WAIT_MAX)
    limits.change(PROBE_TIMEOUT=STEP)
    peer.answers_probes = False
    reading = pool.submit(client.get, "/a", consistency="local")
    peer.request(messages.CHANNEL)
    peer.wait(STEP)
    stream_id, _ = peer.request(messages.GET)
    peer.send(stream_id, reply(messages.GET))
    peer.http2.send_headers(stream_id, [("grpc-status", "0")], end_stream=True)
    peer.flush()
    reading.result(WAIT_MAX)
    reply_all_the_time(connection_of(client).servers)
    pool.submit(client.set, "/a", b"")
    peer.request(messages.SET_DATA)
    limits.change(PROBE_TIMEOUT=limits.LONG)
    peer.wait_until(lambda: peer.count(messages.CHANNEL), STEP)
    pool.submit(client.get, "/a", consistency="local")
    peer.wait_until(lambda: peer.count(messages.CHANNEL) == 2 or peer.count(messages.GET))
    assert peer.count(messages.GET) == 0


def test_balanced_connection_is_left_if_none_of_its_servers_serves(server, client, pool):
    reading = pool.submit(client.get, "/a")
    peer = server.accept()
    answer_as(HEADER["server_id"] + 1, peer, get={})
    reading.result(WAIT_MAX)
    assert connection_of(client).servers.is_balanced
    pool.submit(client.get, "/a")
    peer.operation()
    peer.wait(1.01 * STALL_TIMEOUT)
    server.accept()


def test_watch_stays_current_behind_a_transfer(server, client, pool, clock, caplog):
    changes = client.watch("/a")
    pool.submit(next, changes)
    peer = server.accept()
    stream_id, _ = peer.request(messages.WATCH)
    peer.send(stream_id, reply(messages.WATCH, items=[{"created": {"zxid": 100}}]))
    eventually(lambda: changes.health.stale is None)
    download(peer, client, pool)
    assert server.connection_count == 1
    assert not caplog.records

    def has_left_after_silence():
        clock.now += STEP
        return server.connection_count > 1

    eventually(has_left_after_silence)


def test_leader_stays_current_behind_a_transfer(server, client, pool, caplog):
    leaders = client.follow_leader("/a")
    following = pool.submit(list, itertools.islice(leaders, 2))
    peer = server.accept()
    stream_id, _ = peer.request(messages.OBSERVE)
    peer.send(stream_id, reply(messages.OBSERVE))
    eventually(lambda: leaders.health.stale is None)
    download(peer, client, pool)
    assert not caplog.records
    peer.send(stream_id, reply(messages.OBSERVE, holders=[{"token": 7}]))
    assert following.result(WAIT_MAX)[1].token == 7


def test_slow_tree_is_one_transfer(server, client, pool):
    reading = pool.submit(next, client.tree("/a", data=True))
    peer = server.accept()
    stream_id, _ = peer.request(messages.STREAM_TREE)
    peer.send_slowly(stream_id, reply(messages.STREAM_TREE, nodes=[{"path": "/a", "data": VALUE}]))
    assert server.connection_count == 1
    assert reading.result(WAIT_MAX).data == VALUE


def test_server_that_hangs_within_a_message_is_left(server, client, pool):
    pool.submit(client.get, "/a")
    peer = server.accept()
    stream_id, operation_id = peer.operation()
    peer.send_slowly(stream_id, channel_reply(operation_id, get={"data": VALUE}), parts=2)
    peer.wait(1.01 * STALL_TIMEOUT)
    server.accept()


def test_server_that_answers_only_other_streams_is_left(server, client, pool):
    pool.submit(client.set, "/a", b"")
    peer = server.accept()
    peer.operation()
    peer.wait(STEP)
    reading = pool.submit(client.get, "/a")
    stream_id, operation_id = peer.operation()
    data = framed(channel_reply(operation_id, get={"data": VALUE}))
    for start in range(0, len(data), 10_000):
        peer.http2.send_data(stream_id, data[start : start + 10_000])
    peer.flush()
    reading.result(WAIT_MAX)
    peer.wait(1.01 * STALL_TIMEOUT - STEP)
    server.accept()


@pytest.mark.parametrize("method", ["watch", "tree"])
def test_busy_reader_lets_other_tasks_run(shared_server, method):
    """Keep-alives are such a task. One message has so many items that even short handlers add up to a timeout."""

    async def read():
        async with aio.Client(shared_server.grpc) as client:
            path = f"/busy-{method}"
            await client.create(path)
            for number in range(5):
                await client.create(f"{path}/{number}")
            items = client.tree(path) if method == "tree" else client.watch(path, recursive=True, initial=True)
            await anext(items)
            other_task = asyncio.create_task(asyncio.sleep(0))
            for _ in range(4):
                time.sleep(0.02)  # noqa: ASYNC251 (a handler that blocks)
                await anext(items)
            assert other_task.done()

    asyncio.run(read())
