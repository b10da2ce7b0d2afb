"""The candidate that stands again, with threads and with asyncio."""

import asyncio
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from queue import Queue

import limits
import pytest
from waits import WAIT_MAX, eventually

from quorate_client import AclEntry, NoNode, Permission, QuorateError, aio
from quorate_client.recipes import candidate as module


@pytest.fixture(autouse=True)
def short_pause(monkeypatch):
    monkeypatch.setattr(module, "PAUSE", 0.01)


class Service:
    """A candidate in another thread. It leads until it is told to stop, and returns when `may_return` is set."""

    def __init__(self, server, loop, pool, path="/leader", session_timeout=limits.LONG, **options):
        self.loop, self.events, self.may_return = loop, Queue(), threading.Event()
        self.may_return.set()
        self.client = aio.Client(server.grpc, **options) if loop else server.client(**options)
        self.candidate = self.client.candidate(path, data=b"me", timeout=session_timeout)
        if loop:
            self.running = asyncio.run_coroutine_threadsafe(self.candidate.run(self.lead_async), loop)
        else:
            self.running = pool.submit(self.candidate.run, self.lead)

    def lead(self, leadership):
        self.events.put(leadership)
        leadership.wait_until_lost()
        self.stop()

    async def lead_async(self, leadership):
        self.events.put(leadership)
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.to_thread(self.stop)

    def stop(self):
        self.events.put("stopping")
        assert self.may_return.wait(WAIT_MAX)

    def next(self):
        return self.events.get(timeout=WAIT_MAX)

    def close(self, resource):
        closing = resource.close()
        if self.loop:
            asyncio.run_coroutine_threadsafe(closing, self.loop).result(WAIT_MAX)


@pytest.fixture(params=["threads", "asyncio"])
def start(request, quorate):
    services, loop = [], asyncio.new_event_loop()

    def start(**options):
        services.append(Service(quorate, loop if request.param == "asyncio" else None, pool, **options))
        return services[-1]

    with ThreadPoolExecutor() as pool:
        pool.submit(loop.run_forever)
        yield start
        for service in services:
            service.close(service.candidate)
            service.close(service.client)
        loop.call_soon_threadsafe(loop.stop)
    loop.close()


def test_stands_again_after_losing_its_place_or_the_leadership(quorate, start, caplog):
    client = quorate.client()
    with client.session() as session, session.lock("/leader") as lock:
        service = start()
        eventually(lambda: client.count("/leader") == 2)
        (waiting,) = {f"/leader/{child.name}" for child in client.children("/leader")} - {lock.path}
        client.delete(waiting)
    first = service.next()
    assert (service.candidate.last_error.reason, client.leader("/leader").data) == ("NO_NODE", b"me")
    client.delete(first.path)
    assert service.next() == "stopping"
    assert service.next().token > first.token
    quorate.end_sessions()
    assert service.next() == "stopping"
    assert service.next().is_held
    # The candidate closes its session if it sees the deletion of its znode before the end of the session.
    lines = [line for line in caplog.messages if not line.startswith("session lost: a server reported")]
    assert [line.partition(" path")[0] for line in lines] == ["candidate stands again"] * 3


def test_reports_a_loss_that_the_work_notices_first(start, monkeypatch):
    """A server can tell the lock's watch that the session has ended before it tells the session."""
    refusals = [QuorateError("SESSION_EXPIRED", "the session has ended")]
    watch, wait_until_lost = aio.Lock._watch_or_look, aio.Lock.wait_until_lost

    async def refuse_once(lock):
        if refusals:
            raise refusals.pop()
        await watch(lock)

    async def wait_late_in_the_background(lock):
        if not threading.current_thread().name.startswith("ThreadPoolExecutor"):
            await lock._session.runtime.wait_any(timeout=1)
        return await wait_until_lost(lock)

    monkeypatch.setattr(aio.Lock, "_watch_or_look", refuse_once)
    monkeypatch.setattr(aio.Lock, "wait_until_lost", wait_late_in_the_background)
    service = start()
    first = service.next()
    assert service.next() == "stopping"
    assert service.next().token > first.token
    assert service.candidate.last_error.reason == "SESSION_EXPIRED"


def test_close_releases_when_the_work_has_returned(quorate, start, monkeypatch, caplog):
    client, leader = quorate.client(), start()
    leadership, waiter = leader.next(), start()
    eventually(lambda: client.count("/leader") == 2)
    waiter.close(waiter.candidate)
    assert (waiter.running.result(WAIT_MAX), client.count("/leader")) == (None, 1)
    monkeypatch.setattr(module, "CLOSE_TIMEOUT", 0.1)
    leader.may_return.clear()
    leader.close(leader.candidate)
    assert (leader.next(), leadership.is_held) == ("stopping", False)
    assert client.leader("/leader").token == leadership.token
    leader.may_return.set()
    assert (leader.running.result(WAIT_MAX), client.leader("/leader"), quorate.end_sessions()) == (None, None, 0)
    assert not caplog.records


def test_ends_when_waiting_cannot_help(quorate, start):
    client = quorate.client()
    client.create("/private", acl=[AclEntry(Permission.READ, "world", "anyone")])
    assert start(path="/private").running.exception(WAIT_MAX).reason == "NO_AUTH"
    assert start(path="relative").running.exception(WAIT_MAX).reason == "INVALID_PATH"
    leader = start()
    leader.next()
    waiter = start()
    eventually(lambda: client.count("/leader") == 2)
    for service in (waiter, leader):
        service.close(service.client)
        assert service.running.exception(WAIT_MAX).reason == "CLOSED"
    assert quorate.end_sessions() == 0


def test_outlasts_an_outage_also_at_the_start(quorate, start):
    leader = start(session_timeout=1)
    leadership = leader.next()
    with paused(quorate):
        assert leader.next() == "stopping"
        late = start(path="/other", timeout=0.3)
        eventually(lambda: late.candidate.last_error)
    assert leader.next().token > leadership.token
    assert late.next().is_held
    assert not leadership.is_held


@contextmanager
def paused(server):
    server._process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        server._process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("has_loop", [False, True])
def test_only_an_error_of_a_leader_ends_it(quorate, has_loop):
    client, tokens = quorate.client(), []

    def lead(leadership):
        tokens.append(leadership.token)
        if len(tokens) == 2:
            client.delete(leadership.path)
            raise ValueError("fenced")
        if len(tokens) == 3:
            raise QuorateError("NO_NODE", "of the work")

    async def lead_async(leadership):
        lead(leadership)

    async def run():
        async with aio.Client(quorate.grpc) as other:
            await other.candidate("/leader").run(lead_async)

    with pytest.raises(NoNode, match="of the work"):
        asyncio.run(run()) if has_loop else client.candidate("/leader").run(lead)
    assert (len(tokens), client.leader("/leader")) == (3, None)


def test_fenced_write_logs_no_traceback_but_another_failure_does(quorate, caplog):
    client = quorate.client()
    candidate = client.candidate("/leader")

    def write(leadership):
        quorate.end_sessions()
        with client.transaction() as change:
            change.check(leadership.path, mzxid=leadership.token)
            change.create("/report")

    def fail(_):
        quorate.end_sessions()
        client.get("/missing")

    turns = iter([write, fail, lambda _: candidate.close()])
    candidate.run(lambda leadership: next(turns)(leadership))
    assert [record.exc_info[1].path for record in caplog.records if record.exc_info] == ["/missing"]


def test_work_can_close_its_candidate_or_be_interrupted(quorate):
    def interrupt(_):
        raise KeyboardInterrupt

    threads = threading.active_count()
    candidate = quorate.client().candidate("/leader")
    with pytest.raises(KeyboardInterrupt):
        candidate.run(interrupt)
    candidate.run(lambda _: candidate.close())
    assert quorate.end_sessions() == 0
    eventually(lambda: threading.active_count() <= threads + 1)  # that of the client


def test_repeated_cancellation_waits_for_the_work(quorate):
    async def cancel():
        events, may_return = asyncio.Queue(), asyncio.Event()

        async def lead(_):
            try:
                events.put_nowait("leading")
                await asyncio.Event().wait()
            finally:
                events.put_nowait("stopping")
                await may_return.wait()

        async with aio.Client(quorate.grpc) as client:
            running = asyncio.create_task(client.candidate("/leader").run(lead))
            for _ in range(2):
                await events.get()
                running.cancel()
            await client.sync()
            await client.create("/after-any-release")
            leader = await client.leader("/leader")
            may_return.set()
            await asyncio.wait({running})
            assert leader is not None
            assert running.cancelled()
            assert await client.leader("/leader") is None

    asyncio.run(cancel())
