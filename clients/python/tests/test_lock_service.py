"""Shared locks and leaders, which use `LockService`."""

import asyncio
import signal
import threading
from concurrent.futures import wait

import grpc
import limits
import pytest
from fake_server import HEADER, SESSION_HANDLERS, abort, hang, reply, reply_class
from waits import WAIT_MAX, eventually

from quorate_client import AclEntry, Client, Leader, NoNode, Permission, QuorateError, Timeout, aio, request_ids
from quorate_client.messages import ACQUIRE, GET, OBSERVE, RELEASE
from quorate_client.recipes import leader, reader


def test_readers_share_and_do_not_overtake(client, pool):
    with client.session() as session:
        with session.shared_lock("/shared") as first, session.shared_lock("/shared", timeout=0) as second:
            assert [holder.token for holder in client.lock_holders("/shared")] == [first.token, second.token]
            with session.transaction() as change:
                change.check(second.path, mzxid=second.token)
            with pytest.raises(Timeout):
                session.lock("/shared", timeout=0)
            eventually(lambda: client.count("/shared") == 2)
            writer = pool.submit(session.lock, "/shared")
            eventually(lambda: client.count("/shared") == 3)
            for timeout in (0, 0.2):
                with pytest.raises(Timeout):
                    session.shared_lock("/shared", timeout=timeout)
            eventually(lambda: client.count("/shared") == 3)
        assert first.token < second.token < writer.result(WAIT_MAX).token


def test_wait_for_the_own_session_is_logged(client, caplog):
    with client.session() as session:
        with session.shared_lock("/own"), session.shared_lock("/own"):
            pass
        with session.lock("/own"):
            assert "reentrant" not in caplog.text
            with pytest.raises(Timeout):
                session.shared_lock("/own", timeout=0.1)
    assert "not reentrant path=/own" in caplog.text


def test_wait_keeps_its_place_and_delays_no_write(client, pool, monkeypatch):
    monkeypatch.setattr(reader, "WAIT_MS", 50)
    monkeypatch.setattr(request_ids, "SPAN_MAX", 4)
    with client.session() as session:
        with session.lock("/long"):
            waiting = pool.submit(session.shared_lock, "/long")
            eventually(lambda: client.count("/long") == 2)
            written = session.create("/written", mode="ephemeral")
            for _ in range(request_ids.SPAN_MAX):
                session.set("/written", b"")
            assert not wait([waiting], timeout=0.3).done, "it outlasts several calls"
        lock = waiting.result(WAIT_MAX)
        assert lock.token < written.stat.czxid
        client.delete(lock.path)
        assert isinstance(lock.wait_until_lost(), NoNode)


def test_wait_ends_with_the_session(client, pool):
    with client.session() as holder, holder.lock("/ended"):
        with client.session() as session:
            waiting = pool.submit(session.shared_lock, "/ended")
            eventually(lambda: client.count("/ended") == 2)
        assert waiting.exception(WAIT_MAX).reason == "CLOSED"


def test_refused_reader_leaves_nothing_behind(client):
    client.create("/value", b"1")
    client.create("/denied", acl=[AclEntry(Permission.READ, "world", "anyone")])
    with client.session() as session:
        threads = set(threading.enumerate())
        for path, reason in {"/value": "BAD_ARGUMENTS", "/denied": "NO_AUTH", "relative": "INVALID_PATH"}.items():
            with pytest.raises(QuorateError, match=reason):
                session.shared_lock(path)
        eventually(lambda: set(threading.enumerate()) <= threads)
        assert session.ephemerals() == []


def test_asyncio_cancels_readers_and_follows_leaders(shared_server):
    async def main():
        async with aio.Client(shared_server.grpc) as client, client.session() as session:
            leaders = client.follow_leader("/elected")
            assert await anext(leaders) is None
            async with session.lock("/elected", data=b"host-7") as lock:
                expected = Leader(lock.path, lock.token, b"host-7", session.id)
                assert await anext(leaders) == await client.leader("/elected") == expected
                for delay in (0.001, 0.003, 0.01, 0.3):
                    with pytest.raises(asyncio.TimeoutError):
                        await asyncio.wait_for(session.shared_lock("/elected"), delay)
                while await client.count("/elected") > 1:
                    await client.sync()
            assert await anext(leaders) is None
            async with session.shared_lock("/elected", data=b"reader"):
                assert (await anext(leaders)).data == b"reader"

    asyncio.run(asyncio.wait_for(main(), WAIT_MAX))


@pytest.mark.usefixtures("in_order")
@pytest.mark.parametrize("failure", [signal.SIGKILL, signal.SIGSTOP], ids=["dies", "hangs"])
def test_waiting_and_following_move_to_another_server(start_ensemble, pool, monkeypatch, failure):
    monkeypatch.setattr(leader, "SILENCE_MAX", 0.2)
    monkeypatch.setattr(reader, "WAIT_MS", 1000)
    if failure == signal.SIGSTOP:
        monkeypatch.delenv("QUORATE_SYNC_LIMIT_MS")
        limits.change(CONNECT_TIMEOUT=2)
    ensemble = start_ensemble()
    addresses = ensemble.addresses
    with Client(addresses[1:]) as other, Client(addresses) as waiter, Client(addresses) as observer:
        for client in (waiter, observer):
            limits.leave_silent_servers_soon(client)
        lock = other.session().lock("/lock", data=b"first")
        leaders = observer.follow_leader("/lock")
        assert next(leaders).data == b"first"
        following = pool.submit(next, leaders)
        waiting = pool.submit(waiter.session().shared_lock, "/lock")
        eventually(lambda: other.count("/lock") == 2)
        ensemble.send_signal(1, failure)
        try:
            lock.release()
            assert following.result(WAIT_MAX).token == waiting.result(WAIT_MAX).token
            assert other.count("/lock") == 1
        finally:
            if failure == signal.SIGSTOP:
                ensemble.kill(1)


def test_following_repeats_no_leader_and_ends_with_the_client(client, pool, monkeypatch):
    monkeypatch.setattr(leader, "SILENCE_MAX", 0.01)
    leaders = client.follow_leader("/nobody")
    assert next(leaders) is None
    threading.Timer(0.5, client.close).start()
    assert pool.submit(next, leaders).exception(WAIT_MAX).reason == "CLOSED"


def test_question_has_a_time_limit(start_fake):
    with Client(start_fake({OBSERVE: hang}).address, timeout=3600) as client, pytest.raises(Timeout):
        client.leader("/lock", timeout=0.3)


def test_reads_under_the_lock_require_its_state(start_fake):
    held = reply_class(ACQUIRE)(header={**HEADER, "zxid": 500})
    server = start_fake({**SESSION_HANDLERS, ACQUIRE: lambda *_: held, GET: lambda *_: reply(GET, stat={})})
    with Client(server.address) as client:
        client.session().shared_lock("/lock")
        client.get("/data")
        assert server.requests[-1].options.min_zxid.zxid == 500


@pytest.mark.usefixtures("in_order")
def test_proxy_without_a_route_is_named_and_another_address_releases(start_fake):
    def lose_reply(request, context):
        context.abort(grpc.StatusCode.UNAVAILABLE, "")

    routed = start_fake({**SESSION_HANDLERS, ACQUIRE: lose_reply, RELEASE: lambda *_: reply(RELEASE)})
    with Client([routed.address, start_fake(SESSION_HANDLERS).address]) as client:
        with pytest.raises(QuorateError, match="a proxy has no route to LockService"):
            client.session().shared_lock("/lock")
        eventually(lambda: isinstance(routed.requests[-1], RELEASE.request))
        assert routed.requests[-1].hold.sequence == routed.requests[-2].options.request_id.sequence


def test_try_whose_earlier_call_gave_up_finds_the_lock_held(start_fake):
    def gave_up(request, context):
        abort(context, grpc.StatusCode.NOT_FOUND, "NO_NODE", name="LOCK_LOST")

    with Client(start_fake({**SESSION_HANDLERS, ACQUIRE: gave_up}).address) as client:
        with pytest.raises(Timeout):
            client.session().shared_lock("/lock", timeout=0)
        with pytest.raises(NoNode):
            client.session().shared_lock("/lock")
