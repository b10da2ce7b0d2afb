"""Sessions: how they open, stay alive and end."""

import asyncio
import threading
from types import SimpleNamespace

import grpc
import limits
import pytest
from fake_server import SESSION_HANDLERS, abort, hang, open_session, reply
from waits import WAIT_MAX, eventually, strictly_within

from quorate_client import (
    Client,
    NoAuth,
    QuorateError,
    aio,
    credentials,
    keep_alives,
    messages,
    retry,
    session_state,
    silence,
)
from quorate_client import session as session_module
from quorate_client.stream import Stream


@pytest.mark.parametrize(
    ("state", "reason"),
    [("EXPIRED", "SESSION_EXPIRED"), ("CLOSED", "SESSION_EXPIRED"), ("MOVED", "SESSION_MOVED")],
)
def test_session_reports_its_end(start_fake, state, reason):
    def end(requests, context):
        next(requests)
        yield reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE")
        yield reply(messages.KEEP_ALIVE, state=f"SESSION_STATE_{state}")

    server = start_fake({**SESSION_HANDLERS, messages.KEEP_ALIVE: end})
    with Client(server.address) as client, client.session() as session:
        assert list(session.states())[-1] == "LOST"
        with pytest.raises(QuorateError) as raised:
            session.lock("/a")
        assert raised.value.reason == reason


def outlast_timeout(session, advance):
    """Lets more than the timeout pass. Before each step, the session has read the reply to its last keep-alive."""
    for _ in range(4):
        advance(session.timeout / 3)
        eventually(lambda: session.remaining > session.timeout * 2 / 3)


def test_unknown_state_is_not_final(start_fake, advance):
    def keep_alive(requests, context):
        for _ in requests:
            yield reply(messages.KEEP_ALIVE, state=99)

    server = start_fake({**SESSION_HANDLERS, messages.KEEP_ALIVE: keep_alive})
    with Client(server.address) as client, client.session() as session:
        outlast_timeout(session, advance)
        assert session.state == "CONNECTED"


def test_session_is_lost_as_soon_as_it_closes(start_fake):
    states = []

    def close(request, context):
        states.append(session.state)
        return reply(messages.CLOSE_SESSION)

    server = start_fake({**SESSION_HANDLERS, messages.CLOSE_SESSION: close})
    with Client(server.address) as client:
        session = client.session()
        session.close()
        session.close()
        assert states == ["LOST"]
        with pytest.raises(QuorateError, match="session is closed") as raised:
            session.create("/a")
        assert raised.value.reason == "CLOSED"


def test_rejected_contender_sends_no_further_requests(start_fake):
    def reject(request, context):
        abort(context, grpc.StatusCode.PERMISSION_DENIED, "NO_AUTH")

    server = start_fake({**SESSION_HANDLERS, messages.CREATE: reject})
    with Client(server.address) as client, client.session() as session:
        before = threading.enumerate()
        with pytest.raises(NoAuth):
            session.lock("/lock")
        eventually(lambda: all(thread in before for thread in threading.enumerate() if thread.name == "quorate"))
    assert len([request for request in server.requests if hasattr(request, "path")]) == 1


def test_cancelled_close_still_closes(start_fake):
    is_cancelled, closed = threading.Event(), threading.Event()

    def close(request, context):
        is_cancelled.wait(WAIT_MAX)
        closed.set()
        return reply(messages.CLOSE_SESSION)

    server = start_fake({**SESSION_HANDLERS, messages.CLOSE_SESSION: close})

    async def run():
        async with aio.Client(server.address) as client:
            session = await client.session()
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(session.close(), 0.05)
            is_cancelled.set()
            assert [state async for state in session.states()] == ["LOST"]

    asyncio.run(run())
    assert closed.is_set()


def test_next_stream_opens_at_once_if_the_broken_one_had_a_reply(start_fake, monkeypatch):
    failures, has_reopened = [], threading.Event()
    monkeypatch.setattr(retry, "RETRY", SimpleNamespace(random_wait=lambda count: failures.append(count) or 0))

    def keep_alive(requests, context):
        next(requests)
        yield reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE")
        if len(failures) < 3:
            abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE")
        has_reopened.set()
        yield from SESSION_HANDLERS[messages.KEEP_ALIVE](requests, context)

    server = start_fake({**SESSION_HANDLERS, messages.KEEP_ALIVE: keep_alive})
    with Client(server.address) as client, client.session():
        assert has_reopened.wait(WAIT_MAX)
    assert failures == [0, 0, 0]


def test_server_that_cannot_confirm_a_keep_alive_is_left_at_once(start_fake, in_order):
    refusals, has_moved = [], threading.Event()

    def refuse(requests, context):
        refusals.append(next(requests))
        abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE")

    def confirm(requests, context):
        has_moved.set()
        return SESSION_HANDLERS[messages.KEEP_ALIVE](requests, context)

    servers = [start_fake({**SESSION_HANDLERS, messages.KEEP_ALIVE: handler}) for handler in (refuse, confirm)]
    with Client([server.address for server in servers]) as client, client.session():
        assert has_moved.wait(WAIT_MAX)
    assert len(refusals) == 1


def test_timeout_counts_from_the_sending_of_the_last_confirmed_keep_alive(start_fake, monkeypatch):
    clock, is_confirmed = [0.0], threading.Event()
    for module in (keep_alives, session_state, session_module):
        monkeypatch.setattr(module, "now", lambda: clock[0])

    def confirm_late(requests, context):
        next(requests)
        clock[0] = 200
        yield reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE")
        next(requests)
        is_confirmed.set()
        hang(None, context)

    handlers = {messages.KEEP_ALIVE: confirm_late, messages.SYNC: lambda request, context: reply(messages.SYNC)}
    server = start_fake({**SESSION_HANDLERS, **handlers})
    with Client(server.address) as client, client.session(timeout=300) as session:
        assert is_confirmed.wait(WAIT_MAX)
        session.sync()
        assert session.state == "CONNECTED"
        clock[0] = 300
        assert session.state == "LOST"


def test_registration_waits_longer_before_each_attempt_while_its_watches_are_rejected(start_fake, monkeypatch):
    failures, has_repeated = [], threading.Event()

    def wait(count):
        failures.append(count)
        if len(failures) == 4:
            has_repeated.set()
        return 0

    def create(request, context):
        return reply(messages.CREATE, path=request.path)

    def reject(requests, context):
        abort(context, grpc.StatusCode.RESOURCE_EXHAUSTED, "QUOTA_EXCEEDED")

    monkeypatch.setattr(retry, "REJECTED", SimpleNamespace(random_wait=wait))
    server = start_fake({**SESSION_HANDLERS, messages.CREATE: create, messages.WATCH: reject})
    with Client(server.address) as client, client.services("/services").register("search", "host-7"):
        assert has_repeated.wait(WAIT_MAX)
    assert failures[:4] == [1, 2, 3, 4]


@pytest.fixture
def open_slowly(advance):
    return lambda request, context: advance(limits.LONG) or open_session(request, context)


def test_session_that_expires_while_opening_is_opened_again(start_fake, open_slowly):
    states = iter(["EXPIRED"])

    def keep_alive(requests, context):
        for _ in requests:
            yield reply(messages.KEEP_ALIVE, state=f"SESSION_STATE_{next(states, 'ALIVE')}")

    server = start_fake({**SESSION_HANDLERS, messages.OPEN_SESSION: open_slowly, messages.KEEP_ALIVE: keep_alive})
    with Client(server.address) as client, client.session() as session:
        assert session.state == "CONNECTED"
    assert len([request for request in server.requests if hasattr(request, "timeout_ms")]) == 2


def test_strict_opening_ends_at_the_deadline(start_fake, open_slowly):
    def refuse(requests, context):
        abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE")

    server = start_fake({**SESSION_HANDLERS, messages.OPEN_SESSION: open_slowly, messages.KEEP_ALIVE: refuse})
    with Client(server.address, timeout=1) as client, strictly_within(1.5), pytest.raises(QuorateError) as raised:
        client.session()
    # The deadline can pass during the last attempt.
    assert raised.value.reason in {"UNAVAILABLE", "TIMEOUT"}


@pytest.mark.parametrize("is_asyncio", [False, True])
def test_slow_token_function_does_not_end_a_session(start_fake, monkeypatch, advance, is_asyncio):
    monkeypatch.setattr(credentials, "REREAD_INTERVAL", 0)
    server = start_fake({**SESSION_HANDLERS, messages.GET: lambda request, context: reply(messages.GET)})
    calls, returning = [], threading.Event()

    def token():
        calls.append(None)
        if len(calls) > 1:
            returning.wait(limits.LONG)
        return "secret"

    async def run():
        async with aio.Client(server.address, token=token) as client, client.session() as session:
            await asyncio.to_thread(outlast_timeout, session, advance)
            await client.get("/a")
            assert session.state == "CONNECTED"

    if is_asyncio:
        asyncio.run(run())
    else:
        with Client(server.address, token=token) as client, client.session() as session:
            outlast_timeout(session, advance)
            client.get("/a")
            assert session.state == "CONNECTED"
    eventually(lambda: len(calls) == 2)
    returning.set()


def test_strict_suspension_of_the_machine_is_noticed(start_fake, advance):
    with Client(start_fake(SESSION_HANDLERS).address) as client, client.session() as session:
        states = session.states()
        assert next(states) == "CONNECTED"
        threading.Timer(0.1, advance, [session.timeout]).start()
        with strictly_within(0.1 + silence.RESUME_DELAY_MAX):
            assert next(states) in ("LOST", "RECONNECTED")


@pytest.mark.parametrize("is_asyncio", [False, True])
def test_idle_session_sleeps_until_its_next_keep_alive(start_fake, monkeypatch, advance, is_asyncio):
    address = start_fake(SESSION_HANDLERS).address
    waits, receive = [0], Stream.receive

    def record_wait(stream, timeout, *interrupts):
        waits.append(timeout)
        return receive(stream, timeout, *interrupts)

    def stay_idle(session):
        eventually(lambda: waits[-1] > session.timeout / 4)
        # No timer knows of these leaps, as after a suspension of the machine.
        advance(session.timeout / 4)
        eventually(lambda: waits[-1] <= session.timeout / 12)
        advance(session.timeout / 4)
        eventually(lambda: session.remaining > session.timeout * 3 / 4)

    monkeypatch.setattr(Stream, "receive", record_wait)

    async def run():
        async with aio.Client(address) as client, client.session(timeout=3000) as session:
            await asyncio.to_thread(stay_idle, session)

    if is_asyncio:
        asyncio.run(run())
    else:
        with Client(address) as client, client.session(timeout=3000) as session:
            stay_idle(session)


def test_suspension_is_noticed_while_a_slow_open_is_confirmed(start_fake, advance, pool):
    timeout = 3000

    def open_slowly(request, context):
        advance(timeout / 3)
        return open_session(request, context)

    def answer_after_second_request(requests, context):
        next(requests)
        advance(timeout / 3)
        for _ in requests:
            yield reply(messages.KEEP_ALIVE, state="SESSION_STATE_ALIVE")

    handlers = {messages.OPEN_SESSION: open_slowly, messages.KEEP_ALIVE: answer_after_second_request}
    with Client(start_fake({**SESSION_HANDLERS, **handlers}).address) as client:
        assert pool.submit(client.session, timeout).result(WAIT_MAX).id == 1
