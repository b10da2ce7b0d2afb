"""Watches and sessions on streams that break."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import limits
import pytest
from fake_server import SESSION_HANDLERS, abort, hang, reply
from waits import WAIT_MAX, eventually

from quorate_client import Client, QuorateError, aio, messages
from quorate_client.transport.connection import STREAMS_MAX


def items(*items):
    return reply(messages.WATCH, items=[{"watch_ids": [1], **item} for item in items])


def changes(*positions):
    events = [{"zxid": zxid, "index": index, "type": "EVENT_TYPE_CHANGED", "path": "/a"} for zxid, index in positions]
    return items({"events": {"events": events}})


def wait_for_cancel(requests):
    for _ in requests:
        pass


class BreakingWatch:
    """Breaks the first stream within a txn. Then repeats the last event."""

    def __init__(self):
        self.starts = []

    def __call__(self, requests, context):
        self.starts.append(next(requests).create)
        yield items({"created": {"zxid": 100}})
        if len(self.starts) == 1:
            yield changes((101, 0), (101, 1))
            abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE")
        yield changes((101, 1), (101, 2))
        wait_for_cancel(requests)


def test_watch_continues_after_its_last_event(start_fake):
    watch = BreakingWatch()
    server = start_fake({messages.WATCH: watch})
    with Client(server.address) as client, client.watch("/a") as events:
        assert [next(events).index for _ in range(3)] == [0, 1, 2]
    first, second = watch.starts
    assert not first.HasField("start_zxid")
    assert (second.start_zxid, second.start_index, second.options.min_zxid.zxid) == (101, 1, 100)


def test_cancelled_task_loses_no_event(start_fake):
    server = start_fake({messages.WATCH: BreakingWatch()})

    async def watch():
        indexes = []
        async with aio.Client(server.address) as client, client.watch("/a") as events:
            while len(indexes) < 3:
                try:
                    event = await asyncio.wait_for(anext(events), 0.005)
                    indexes.append(event.index)
                except asyncio.TimeoutError:
                    pass
        return indexes

    assert asyncio.run(watch()) == [0, 1, 2]


def test_rejected_watch_raises_the_error(start_fake):
    def reject(requests, context):
        next(requests)
        yield items({"canceled": {"error": {"reason": "ERROR_REASON_INVALID_PATH", "message": "text"}}})

    server = start_fake({messages.WATCH: reject})
    with Client(server.address) as client:
        events = client.watch("//")
        with pytest.raises(QuorateError) as raised:
            next(events)
        assert raised.value.reason == "INVALID_PATH"
        assert list(events) == []


def test_many_streams_use_several_connections(start_fake):
    peers = []

    def watch(requests, context):
        peers.append(context.peer())
        yield items({"created": {"zxid": 100}})
        wait_for_cancel(requests)

    server = start_fake({messages.WATCH: watch}, threads=80)

    async def watch_all():
        async with aio.Client(server.address) as client:
            watches = [client.watch(f"/{number}") for number in range(STREAMS_MAX + 6)]
            for events in watches:
                await events.__aenter__()
            for events in watches:
                await events.close()

    asyncio.run(watch_all())
    assert sorted(peers.count(peer) for peer in set(peers)) == [6, STREAMS_MAX]


def test_newer_token_replaces_a_rejected_one(start_fake):
    def check(context):
        if dict(context.invocation_metadata())["authorization"] != "Bearer new":
            abort(context, grpc.StatusCode.UNAUTHENTICATED, "AUTH_FAILED", name="TOKEN_EXPIRED")

    def get(request, context):
        check(context)
        return reply(messages.GET, data=b"x")

    def watch(requests, context):
        check(context)
        yield items({"created": {"zxid": 100}})
        wait_for_cancel(requests)

    server = start_fake({messages.GET: get, messages.WATCH: watch})
    for use in (lambda client: client.get("/a"), lambda client: client.watch("/a").__enter__()):
        tokens = iter(["old", "new"])
        with Client(server.address, token=lambda tokens=tokens: next(tokens)) as client:
            use(client)
    with Client(server.address, token="old") as client, pytest.raises(QuorateError, match="TOKEN_EXPIRED") as raised:
        client.get("/a")
    assert raised.value.reason == "AUTH_FAILED"


def test_readers_share_a_watch(start_fake):
    count = 300

    def watch(requests, context):
        yield items({"created": {"zxid": 100}})
        for zxid in range(101, 101 + count):
            yield changes((zxid, 0))
        wait_for_cancel(requests)

    server = start_fake({messages.WATCH: watch})
    received = []

    def read(events):
        for event in events:
            received.append(event.zxid)
            if len(received) == count:
                events.close()

    with Client(server.address) as client, ThreadPoolExecutor(4) as executor, client.watch("/a") as events:
        for reader in [executor.submit(read, events) for _ in range(4)]:
            reader.result(WAIT_MAX)
    assert sorted(received) == list(range(101, 101 + count))


def test_closed_watch_returns_while_no_server_replies(silent_address, pool):
    with Client(silent_address, timeout=limits.LONG) as client:
        events = client.watch("/a")
        threading.Timer(0.1, events.close).start()
        assert pool.submit(list, events).result(WAIT_MAX) == []


def test_streams_follow_the_client_to_another_server(start_fake, in_order):
    starts = []

    def watch(requests, context):
        starts.append(next(requests).create)
        yield items({"created": {"zxid": 100}})
        if len(starts) > 1:
            yield changes((101, 0))
        wait_for_cancel(requests)

    def get(request, context):
        return reply(messages.GET)

    first, second = (start_fake({messages.WATCH: watch, messages.GET: handler}) for handler in (hang, get))
    with Client([first.address, second.address]) as client, client.watch("/a") as events:
        limits.leave_silent_servers_soon(client)
        client.get("/a")
        assert next(events).zxid == 101


def test_watch_is_independent_of_a_session(start_fake):
    watch = BreakingWatch()
    server = start_fake({**SESSION_HANDLERS, messages.WATCH: watch})
    with Client(server.address) as client:
        with client.session() as session:
            events = session.watch("/a")
            next(events)
        assert [next(events).index for _ in range(2)] == [1, 2]
        events.close()
    assert not any(start.options.HasField("session") for start in watch.starts)


def test_cache_waits_for_a_write_after_the_data_was_replaced(start_fake):
    starts, is_written = [], threading.Event()

    def watch(requests, context):
        starts.append(next(requests).create)
        if len(starts) == 1:
            unknown = {"error": {"reason": "ERROR_REASON_ZXID_UNKNOWN", "message": "text"}}
            yield items({"created": {"zxid": 100}}, {"synced": {"zxid": 100}}, {"canceled": unknown})
            return
        yield items({"created": {"zxid": 50}}, {"synced": {"zxid": 50}})
        is_written.wait(WAIT_MAX)
        yield changes((60, 0))
        wait_for_cancel(requests)

    server = start_fake({messages.WATCH: watch})
    with Client(server.address) as client, client.cache("/a") as cached:
        eventually(lambda: cached._core.zxid == 50)
        threading.Timer(0.1, is_written.set).start()
        cached.wait_for(60)
        assert cached.value == b""


def test_canceled_watch_ends_its_stream(start_fake):
    ended = threading.Event()

    def reject(requests, context):
        context.add_callback(ended.set)
        next(requests)
        yield items({"canceled": {"error": {"reason": "ERROR_REASON_INVALID_PATH", "message": "text"}}})
        wait_for_cancel(requests)

    server = start_fake({messages.WATCH: reject})
    with Client(server.address) as client:
        events = client.watch("//")
        with pytest.raises(QuorateError) as raised:
            next(events)
        assert raised.value.reason == "INVALID_PATH"
        assert ended.wait(WAIT_MAX)


def tree_of(*paths):
    return reply(messages.STREAM_TREE, zxid=100, nodes=[{"path": path} for path in paths])


def test_tree_is_started_again_and_may_be_slow(start_fake, monkeypatch):
    failures, pauses, now = [None], [], time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: now() + sum(pauses))

    def tree(requests, context):
        if failures:
            failures.pop()
            abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE")
        for path in ("/a", "/a/b", "/a/c"):
            yield tree_of(path)
            pauses.append(0.4 * limits.LONG)

    server = start_fake({messages.STREAM_TREE: tree})
    with Client(server.address, timeout=limits.LONG) as client:
        assert [node.path for node in client.tree("/a")] == ["/a", "/a/b", "/a/c"]


def test_tree_ends_if_the_server_is_silent(start_fake, pool):
    def tree(requests, context):
        yield tree_of("/a")
        hang(requests, context)

    server = start_fake({messages.STREAM_TREE: tree})
    with Client(server.address, timeout=limits.LONG) as client:
        limits.leave_silent_servers_soon(client)
        assert pool.submit(list, client.tree("/a")).exception(WAIT_MAX).reason == "CONNECTION_LOST"
