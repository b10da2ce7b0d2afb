"""Calls to servers that fail, hang and come back: on Channels, and as unary RPCs."""

import asyncio
import math
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import grpc
import pytest
from fake_server import HEADER, SESSION_HANDLERS, abort, hang, reply, reply_class
from waits import WAIT_MAX, eventually, is_strict, strictly_within

from quorate_client import Client, NoNode, QuorateError, Timeout, aio, messages, observed_state
from quorate_client.credentials import Credentials
from quorate_client.runtime.threads import run


@pytest.fixture(params=[{}, {messages.CHANNEL: None}], ids=["channel", "unary"])
def start_fake(start_fake, request):
    return lambda handlers: start_fake({**request.param, **handlers})


def unavailable(request, context, **metadata):
    abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE", **metadata)


def created(request, context):
    return reply(messages.CREATE, path=request.path)


def fail_once(handler):
    """Returns a handler that replies `UNAVAILABLE` to the first request."""
    failures = [unavailable]
    return lambda request, context: (failures.pop() if failures else handler)(request, context)


def test_write_is_repeated_with_the_same_id(start_fake):
    server = start_fake({messages.CREATE: fail_once(created)})
    with Client(server.address) as client:
        assert client.create("/a", b"x").path == "/a"
        client.create("/b")
    first, again, second = (request.options.request_id for request in server.requests)
    assert first == again
    assert (first.sequence, first.acknowledged_through) == (1, 0)
    assert (second.sequence, second.acknowledged_through) == (2, 1)
    assert len(first.client_id) == 16


def test_doubt_does_not_shrink_when_the_wall_clock_is_set_back(start_fake, monkeypatch):
    def create(request, context):
        if request.options.in_doubt_ms == 0:
            monkeypatch.setattr(time, "time", lambda real=time.time: real() - 60)
            time.sleep(0.02)
            unavailable(request, context, maybe_applied="true")
        return created(request, context)

    server = start_fake({messages.CREATE: create})
    with Client(server.address) as client:
        client.create("/a")
    assert server.requests[-1].options.in_doubt_ms >= 20


def test_asyncio_client_repeats_calls(start_fake):
    server = start_fake({messages.CREATE: fail_once(created)})

    async def create():
        async with aio.Client(server.address) as client:
            return await asyncio.gather(*(client.create(f"/{number}") for number in range(300)))

    assert len(asyncio.run(create())) == 300
    ids = {request.options.request_id.sequence for request in server.requests}
    assert ids == set(range(1, 301))


def test_reads_require_the_newest_observed_state(start_fake):
    server = start_fake({messages.GET: lambda request, context: reply(messages.GET, data=b"x")})
    with Client(server.address) as client:
        client.get("/a")
        client.get("/a")
        client.get("/a", consistency="local")
    bounds = [request.options.min_zxid.zxid for request in server.requests]
    assert bounds == [0, 100, 0]


@pytest.mark.parametrize(("cluster_id", "bounds"), [(7, [0, 100, 100, 3]), (8, [0, 100, 3])])
def test_read_succeeds_after_a_new_ensemble_has_replaced_the_state(start_fake, monkeypatch, cluster_id, bounds):
    clock = [100.0]
    monkeypatch.setattr(observed_state, "time", SimpleNamespace(monotonic=lambda: clock[0]))

    def get(request, context):
        if request.options.min_zxid.zxid == 100:
            clock[0] += 2 * observed_state.OLD_TIMELINE_MAX
            state = {"cluster_id": hex(cluster_id), "timeline_id": "0x2", "zxid": "0x3"}
            abort(context, grpc.StatusCode.OUT_OF_RANGE, "ZXID_UNKNOWN", **state)
        return reply_class(messages.GET)(header={**HEADER, "timeline_id": 1})

    server = start_fake({messages.GET: get})
    with Client(server.address) as client:
        client.get("/a")
        client.get("/a")
    assert [request.options.min_zxid.zxid for request in server.requests] == bounds


def test_unknown_zxid_is_final_unless_the_data_was_replaced(start_fake):
    def get(request, context):
        if request.options.HasField("min_zxid"):
            abort(context, grpc.StatusCode.OUT_OF_RANGE, "ZXID_UNKNOWN", cluster_id="0x7", zxid="0x3")
        return reply(messages.GET)

    server = start_fake({messages.GET: get})
    with Client(server.address) as client:
        client.get("/a")
        with pytest.raises(QuorateError, match="ZXID_UNKNOWN"):
            client.get("/a")
    assert len(server.requests) == 2


def test_error_has_the_details_of_the_status(start_fake):
    def missing(request, context):
        abort(context, grpc.StatusCode.NOT_FOUND, "NO_NODE", path=request.path, zxid="0x10")

    server = start_fake({messages.GET: missing})
    with Client(server.address) as client, pytest.raises(NoNode) as raised:
        client.get("/a")
    error = raised.value
    assert (error.reason, error.path, error.zxid, error.maybe_applied) == ("NO_NODE", "/a", 16, False)


def test_strict_hanging_server_is_left_in_time(start_fake, in_order):
    hanging, working = start_fake({messages.CREATE: hang}), start_fake({messages.CREATE: created})
    began = time.monotonic()
    with Client([hanging.address, working.address], timeout=2) as client:
        with strictly_within(2):
            client.create("/a", timeout=WAIT_MAX)
        assert time.monotonic() - began >= 1
        client.create("/b", timeout=WAIT_MAX)
    assert not is_strict() or len(hanging.requests) == 1


def test_large_write_gets_more_time_when_it_is_repeated(start_fake, in_order):
    def create_slowly(request, context):
        time.sleep(1.3)  # longer than the first attempt may take
        return created(request, context)

    hanging, slow = start_fake({messages.CREATE: hang}), start_fake({messages.CREATE: create_slowly})
    with Client([hanging.address, slow.address], timeout=2) as client:
        client.create("/a", bytes(300_000), timeout=WAIT_MAX)


def test_second_server_without_a_leader_is_left_at_once(start_fake, in_order):
    servers = [start_fake({messages.CREATE: handler}) for handler in (unavailable, unavailable, created)]
    with Client([server.address for server in servers]) as client:
        client.create("/a")
    assert len(servers[0].requests) > 1
    assert len(servers[1].requests) == 1


def test_strict_deadline_includes_all_attempts(start_fake):
    server = start_fake({messages.CREATE: unavailable, messages.GET: hang})
    with Client(server.address) as client, strictly_within(0.9):
        with pytest.raises(QuorateError, match=r"UNAVAILABLE|TIMEOUT") as raised:
            client.create("/a", timeout=0.5)
        assert not is_strict() or (raised.value.reason, raised.value.maybe_applied) == ("UNAVAILABLE", True)
        with pytest.raises(Timeout) as raised:
            client.get("/a", timeout=0.2)
        assert (raised.value.reason, raised.value.maybe_applied) == ("TIMEOUT", False)


def test_client_without_a_time_limit_has_a_stall_timeout(start_fake):
    server = start_fake({messages.GET: lambda request, context: reply(messages.GET)})
    with Client(server.address, timeout=math.inf) as client:
        client.get("/a")
        assert client._core._calls.context.stall_timeout == 10


def test_unreachable_servers_are_named(refused_addresses):
    with Client(refused_addresses, fail_fast=True) as client, pytest.raises(QuorateError) as raised:
        client.get("/a")
    assert raised.value.reason == "UNREACHABLE"
    for address in refused_addresses:
        assert f"{address}: " in raised.value.message


def test_client_is_unusable_after_close(start_fake):
    server = start_fake({messages.GET: lambda request, context: reply(messages.GET)})
    client = Client(server.address)
    client.get("/a")
    client.close()
    with pytest.raises(QuorateError, match="create another one") as raised:
        client.get("/a")
    assert raised.value.reason == "CLOSED"


def test_writes_of_a_session_take_effect_in_order(start_fake):
    def create_slowly(request, context):
        time.sleep(0.01)
        return created(request, context)

    server = start_fake({**SESSION_HANDLERS, messages.CREATE: create_slowly})

    async def create():
        async with aio.Client(server.address) as client, client.session() as session:
            await asyncio.gather(*(session.create(f"/{number}") for number in range(10)))

    asyncio.run(create())
    creations = [request for request in server.requests if hasattr(request, "mode")]
    assert [request.path for request in creations] == [f"/{number}" for number in range(10)]
    assert {request.options.request_id.client_id for request in creations} == {b""}
    assert [request.options.request_id.acknowledged_through for request in creations] == list(range(10))


def test_repeated_write_of_a_session_precedes_later_ones(start_fake):
    server = start_fake({**SESSION_HANDLERS, messages.CREATE: fail_once(created)})

    async def create():
        async with aio.Client(server.address) as client, client.session() as session:
            await asyncio.gather(session.create("/first"), session.create("/second"))

    asyncio.run(create())
    paths = [request.path for request in server.requests if hasattr(request, "path")]
    assert paths == ["/first", "/first", "/second"]


def test_end_of_a_transaction_repeats_no_commit(start_fake):
    def apply(request, context):
        return reply(messages.MULTI, committed=True, results=[{}] * len(request.operations))

    server = start_fake({messages.MULTI: apply})
    with Client(server.address) as client:
        with client.transaction() as change:
            change.delete("/a")
            change.commit()
        change.commit()
        with client.transaction() as change:
            change.delete("/a")
            change.commit()
            change.delete("/b")  # after the commit, so the end of the block applies both changes

    async def commit():
        async with aio.Client(server.address) as client, client.transaction() as change:
            change.delete("/a")
            await change.commit()

    asyncio.run(commit())
    assert [len(request.operations) for request in server.requests] == [1, 1, 1, 2, 1]


def test_failed_transaction_can_be_committed_again(start_fake):
    outcomes = iter([False, True])

    def apply(request, context):
        if next(outcomes):
            return reply(messages.MULTI, committed=True, results=[{}])
        return abort(context, grpc.StatusCode.RESOURCE_EXHAUSTED, "DISK_FULL")

    server = start_fake({messages.MULTI: apply})
    with Client(server.address) as client:
        change = client.transaction()
        change.delete("/a")
        with pytest.raises(QuorateError, match="DISK_FULL"):
            change.commit()
        assert change.commit() == [None]


def test_client_is_safe_for_threads(start_fake):
    server = start_fake({messages.CREATE: created})
    with Client(server.address) as client, ThreadPoolExecutor(16) as executor:
        list(executor.map(client.create, [f"/{number}" for number in range(200)]))
    ids = [request.options.request_id.sequence for request in server.requests]
    assert sorted(ids) == list(range(1, 201))


def test_write_remains_in_doubt_when_the_client_closes(start_fake, pool):
    server = start_fake({messages.CREATE: unavailable})
    with Client(server.address) as client:
        writing = pool.submit(client.create, "/a")
        eventually(lambda: len(server.requests) > 1)
    error = writing.exception(WAIT_MAX)
    assert (error.reason, error.maybe_applied) == ("CLOSED", True)


def test_write_that_waited_for_a_token_was_not_sent(start_fake):
    server = start_fake({messages.CREATE: created})
    returning = threading.Event()
    with Client(server.address, token=lambda: returning.wait(WAIT_MAX) and "secret") as client:
        run(client._core._calls.context.connections.get(WAIT_MAX))
        with pytest.raises(Timeout, match="token function") as raised:
            client.create("/a", timeout=0.2)
        assert not raised.value.maybe_applied
        returning.set()
        client.create("/a")


def test_token_can_begin_with_a_byte_order_mark():
    assert Credentials(runtime=None, token="\ufeffabc\r\n").latest() == "abc"


def test_failing_token_function_fails_calls_and_caches(start_fake):
    server = start_fake({})

    def read():
        return b"secret\xff".decode()

    with Client(server.address, token=read) as client:
        for use in (client.get, client.cache):
            with pytest.raises(QuorateError, match="UnicodeDecodeError") as raised:
                use("/a")
            assert raised.value.reason == "AUTH_FAILED"
            assert raised.value.__context__ is None, "the original exception contains the token"


def test_reply_without_a_header_keeps_the_observed_state(start_fake):
    replies = iter([reply(messages.GET), messages.GET.decode(b""), reply(messages.GET)])
    server = start_fake({messages.GET: lambda request, context: next(replies)})
    with Client(server.address) as client:
        for _ in range(3):
            client.get("/a")
    assert [request.options.min_zxid.zxid for request in server.requests] == [0, 100, 100]


def test_client_needs_an_address():
    with pytest.raises(QuorateError, match="address"):
        Client([])


PROGRAM = """
import asyncio, sys
from quorate_client import Client, aio

def use_threads(address):
    client = Client(address)
    session, watch = client.session(), client.watch("/a").__enter__()
    return client, session, watch

async def use_asyncio(address):
    client = aio.Client(address)
    session, watch = await client.session(), await client.watch("/a").__aenter__()
    return client, session, watch

kind, address = sys.argv[1:]
unclosed = use_threads(address) if kind == "threads" else asyncio.run(use_asyncio(address))
"""


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_program_ends_without_closing_its_client(start_fake, kind):
    def watch(requests, context):
        yield reply(messages.WATCH, items=[{"watch_ids": [1], "created": {"zxid": 100}}])
        hang(requests, context)

    server = start_fake({**SESSION_HANDLERS, messages.WATCH: watch})
    command = [sys.executable, "-W", "error", "-c", PROGRAM, kind, server.address]
    result = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_MAX)
    assert (result.returncode, result.stderr) == (0, "")
