"""Trees as they were: at a real server, and at fake ones that fail."""

import asyncio
from datetime import datetime, timedelta, timezone

import grpc
import limits
import pytest
from fake_server import abort, reply
from waits import eventually

from quorate_client import Client, NoNode, QuorateError, aio, messages
from quorate_client.testing import Server

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)


def read_blocking(address, znodes, **point):
    with Client(address, timeout=limits.LONG) as client:
        znodes.extend(client.tree("/a", data=True, **point))


def read_with_asyncio(address, znodes, **point):
    async def main():
        async with aio.Client(address, timeout=limits.LONG) as client:
            async for node in client.tree("/a", data=True, **point):
                znodes.append(node)

    asyncio.run(main())


@pytest.fixture(params=[read_blocking, read_with_asyncio])
def read(request):
    """A function that appends the tree at `/a` to a list."""
    return request.param


def test_deleted_tree_is_read_as_it_was(program, read):
    with Server() as server, server.client() as client:
        before = client.create("/clock").stat
        created = client.create("/a/b", b"old", parents=True).stat
        # The deletion has to be in a later millisecond of the leader's clock.
        eventually(lambda: client.set("/clock", b"").mtime_ms > created.ctime_ms)
        client.delete("/a", recursive=True)

        created_at = EPOCH + timedelta(milliseconds=created.ctime_ms)
        elsewhere = created_at.astimezone(timezone(timedelta(hours=-7)))
        for point in ({"at_zxid": created.czxid}, {"at_time": created_at}, {"at_time": elsewhere}):
            znodes = []
            read(server.grpc, znodes, **point)
            assert [node.path for node in znodes] == ["/a", "/a/b"]
            assert znodes[1].data == b"old"

        client.create("/a")
        with pytest.raises(NoNode):
            read(server.grpc, [], at_zxid=before.czxid)


def test_tree_before_the_history_is_compacted(program, read):
    with Server("--history-bytes", "1MiB") as server, server.client() as client:
        created = client.create("/a").stat
        for _ in range(30):
            client.set("/a", bytes(100_000))
        for point in ({"at_zxid": created.czxid}, {"at_zxid": 0}, {"at_time": EPOCH}):
            with pytest.raises(QuorateError, match=r"^COMPACTED .*reaches back to"):
                read(server.grpc, [], **point)


@pytest.mark.parametrize(
    ("attempts", "expected"),
    [
        pytest.param([(1, "NO_NODE")], "^NO_NODE", id="missing then"),
        pytest.param([(3, "NO_NODE")], "^NO_NODE", id="missing after progress"),
        pytest.param([(1, "UNAVAILABLE"), (1, "NO_NODE")], "^NO_NODE", id="retry before the root"),
        pytest.param([(0, "COMPACTED")], "^COMPACTED", id="compacted"),
        pytest.param([(1, None)], "^PROTOCOL", id="no root and no error"),
        pytest.param([(0, None)], "^PROTOCOL", id="no response and no error"),
    ],
)
def test_errors(start_fake, read, attempts, expected):
    received = []

    def tree(requests, context):
        received.append(next(requests))
        empty_responses, reason = attempts[min(len(received), len(attempts)) - 1]
        for _ in range(empty_responses):
            yield reply(messages.STREAM_TREE, at_zxid=5)
        if reason is not None:
            abort(context, grpc.StatusCode.UNKNOWN, reason)

    server = start_fake({messages.STREAM_TREE: tree})
    with pytest.raises(QuorateError, match=expected):
        read(server.address, [], at_zxid=5)
    assert len(received) == len(attempts)


def test_time_is_rounded_down_and_the_newest_zxid_is_kept(start_fake):
    received = []

    def tree(requests, context):
        request = next(requests)
        received.append(request)
        yield reply(messages.STREAM_TREE, zxid=5, nodes=[{"path": "/a"}], at_time_ms=request.at_time_ms)

    server = start_fake({messages.STREAM_TREE: tree})
    with Client(server.address, timeout=limits.LONG) as client:
        list(client.tree("/a", at_time=EPOCH + timedelta(microseconds=1_001_000)))
        list(client.tree("/a", at_time=EPOCH + timedelta(microseconds=1_001_999)))
    assert [request.at_time_ms for request in received] == [1001, 1001]
    assert received[1].options.min_zxid.zxid == 100


@pytest.mark.parametrize(
    ("point", "kind", "message"),
    [
        ({"at_zxid": 0, "at_time": EPOCH}, ValueError, "only one of these"),
        ({"at_time": datetime(2026, 1, 1)}, ValueError, "needs a time zone"),
        ({"at_time": 1.5}, TypeError, "must be a datetime"),
    ],
)
def test_invalid_point_is_the_callers_error(start_fake, read, point, kind, message):
    with pytest.raises(kind, match=message):
        read(start_fake({}).address, [], **point)
