"""The cause of a session's loss, in the log and in the errors of its locks."""

import asyncio
import threading

import grpc
import pytest
from fake_server import SESSION_HANDLERS, abort, hang, reply
from waits import WAIT_MAX, eventually

from quorate_client import Client, QuorateError, SessionExpired, aio, keep_alives, messages, session_state
from quorate_client import session as session_module
from quorate_client.session_state import SessionState


class Clock:
    """The clock of sessions, which stands still unless a test moves it."""

    def __init__(self):
        self.now = 0.0

    def run(self, seconds, state):
        """Lets time pass in which the checks of the clock are on time."""
        for _ in range(seconds * 2):
            self.now += 0.5
            state.check_clock()


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    for module in (keep_alives, session_module, session_state):
        monkeypatch.setattr(module, "now", lambda: clock.now)
    check_clock = SessionState.check_clock
    lock = threading.Lock()

    def check_in_turn(state):
        """A session expects only its timer to check the clock, but `Clock.run` does so, too."""
        with lock:
            return check_clock(state)

    monkeypatch.setattr(SessionState, "check_clock", check_in_turn)
    return clock


@pytest.fixture
def causes():
    return []


@pytest.fixture
def state(clock, causes):
    return SessionState(6, 0, causes.append)


@pytest.fixture(params=["threads", "asyncio"])
def open_session(request):
    """Returns a function that opens a session of 300 s. It returns the object that both APIs are built on."""
    clients = []
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()

    async def open_in_loop(address, options):
        clients.append(aio.Client(address, **options))
        return await clients[-1].session()

    def open_session(server, **options):
        if request.param == "asyncio":
            return asyncio.run_coroutine_threadsafe(open_in_loop(server.address, options), loop).result()
        clients.append(Client(server.address, **options))
        return clients[-1].session()._core

    async def close_in_loop():
        for client in clients:
            await client.close()
        await asyncio.gather(*(asyncio.all_tasks() - {asyncio.current_task()}), return_exceptions=True)

    yield open_session
    if request.param == "asyncio":
        asyncio.run_coroutine_threadsafe(close_in_loop(), loop).result()
    else:
        for client in clients:
            client.close()
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


def with_keep_alive(handler):
    return {**SESSION_HANDLERS, messages.KEEP_ALIVE: handler}


def expect_loss(session, caplog, cause):
    eventually(lambda: caplog.records)
    with pytest.raises(SessionExpired) as raised:
        session.ensure_alive()
    assert raised.value.message == f"the session may have expired: {cause}"
    assert [record.levelname for record in caplog.records] == ["WARNING"]
    assert caplog.messages == [f"session lost: {cause} session=0x1"]


def test_loss_says_that_no_server_answered(start_fake, open_session, clock, caplog):
    session = open_session(start_fake(with_keep_alive(hang)))
    clock.run(310, session._state)
    expect_loss(session, caplog, "no server answered for 300.0 s")


def test_pause_is_logged_although_nobody_asks_for_the_state(start_fake, open_session, clock, caplog):
    session = open_session(start_fake(with_keep_alive(hang)))
    clock.now += 400
    expect_loss(session, caplog, "this process did not run for 399.5 s")


def test_loss_says_that_a_server_has_no_leader(start_fake, open_session, clock, caplog):
    refusals = []

    def refuse(requests, context):
        refusals.append(next(requests))
        abort(context, grpc.StatusCode.UNAVAILABLE, "UNAVAILABLE")

    session = open_session(start_fake(with_keep_alive(refuse)))
    eventually(lambda: len(refusals) > 1)
    clock.run(300, session._state)
    expect_loss(session, caplog, "a server refused its keep-alives for 300.0 s: the server replies UNAVAILABLE")


def test_refused_token_counts_while_the_client_waits_for_another(start_fake, open_session, clock, caplog):
    is_refused, is_waiting, may_return = threading.Event(), threading.Event(), threading.Event()

    def refuse(requests, context):
        is_refused.set()
        abort(context, grpc.StatusCode.UNAUTHENTICATED, "AUTH_FAILED")

    def token():
        if is_refused.is_set():
            is_waiting.set()
            may_return.wait(WAIT_MAX)
        return "secret"

    session = open_session(start_fake(with_keep_alive(refuse)), token=token)
    try:
        assert is_waiting.wait(WAIT_MAX)
        clock.run(300, session._state)
        expect_loss(session, caplog, "a server refused its keep-alives for 300.0 s: the server replies AUTH_FAILED")
    finally:
        may_return.set()


@pytest.mark.parametrize("end", ["EXPIRED", "CLOSED", "MOVED"])
def test_loss_says_that_a_server_reported_the_end(start_fake, open_session, clock, caplog, end):
    def report(requests, context):
        yield reply(messages.KEEP_ALIVE, state=f"SESSION_STATE_{end}")

    session = open_session(start_fake(with_keep_alive(report)))
    eventually(lambda: session.has_ended)
    clock.now += 400
    with pytest.raises(QuorateError) as raised:
        session.ensure_alive()
    assert "did not run" not in raised.value.message
    assert caplog.messages == ["session lost: a server reported that it has ended session=0x1"]


def test_close_logs_nothing_and_stops_the_checks(start_fake, clock, caplog):
    with Client(start_fake(SESSION_HANDLERS).address) as client:
        timers = client._core._calls.context.connections.reactor._timers

        def is_checking():
            return any("start_timer" in action.__qualname__ for action in timers.copy())

        with client.session() as session:
            eventually(is_checking)
        eventually(lambda: not is_checking())
        clock.now += 400
        assert session.state == "LOST"
    assert not caplog.records


def test_checks_of_an_asyncio_session_run_in_its_loop_until_it_ends(start_fake, monkeypatch):
    """So a coroutine that blocks the loop, and with it the keep-alives, counts as a pause."""
    threads = []
    monkeypatch.setattr(SessionState, "check_clock", lambda state: threads.append(threading.current_thread()) or 0)

    async def run():
        async with aio.Client(start_fake(SESSION_HANDLERS).address) as client:
            async with client.session() as session:
                await asyncio.to_thread(eventually, lambda: len(threads) > 1)
            await session.runtime.wait_any(session._keeper)
            count = len(threads)
            for _ in range(10):
                await asyncio.sleep(0)
            assert len(threads) == count

    asyncio.run(run())
    assert set(threads) == {threading.current_thread()}


def test_pause_is_the_cause_before_the_check_has_run(state, clock, causes):
    clock.now = 10
    assert state.loss().message == "the session may have expired: this process did not run for 9.5 s"
    clock.run(30, state)
    assert state.loss().message == "the session may have expired: this process did not run for 9.5 s"
    assert causes == ["this process did not run for 9.5 s"]


def test_pause_is_the_cause_if_the_server_reports_the_expiry_first(state, clock, causes):
    clock.now = 10
    state.on_end(QuorateError("SESSION_EXPIRED", "the session has ended: open another one"))
    assert isinstance(state.loss(), SessionExpired)
    assert state.loss().message == "the session has expired: this process did not run for 9.5 s"
    assert causes == ["this process did not run for 9.5 s"]


@pytest.mark.parametrize("pause", [5, 10])
def test_reply_that_waited_for_the_end_of_a_pause_does_not_erase_it(state, clock, causes, pause):
    clock.run(2, state)
    clock.now += pause
    state.on_reply(sent_at=2)
    state.check_clock()
    clock.run(6, state)
    assert set(causes) == {f"this process did not run for {pause - 0.5} s"}


def test_each_loss_has_its_own_cause(state, clock, causes):
    state.on_failure(QuorateError("UNAVAILABLE", "no leader"))
    clock.now = 10
    state.on_reply(sent_at=10)
    assert state.state == "RECONNECTED"
    state.on_failure(QuorateError("CONNECTION_LOST", "the server stopped replying"))
    clock.run(12, state)
    state.on_end(QuorateError("SESSION_EXPIRED", "the session has expired: open another one"))
    assert causes == ["this process did not run for 9.5 s", "no server answered for 6.0 s"]
