"""The client with real servers. The conformance vectors in `tests/conformance` check each operation."""

import asyncio
import os
import subprocess
import sys
import threading
from pathlib import Path

import limits
import pytest
from waits import WAIT_MAX, eventually, is_strict

from quorate_client import (
    AclEntry,
    Client,
    NoAuth,
    NoNode,
    Permission,
    QuorateError,
    SessionExpired,
    Timeout,
    aio,
    messages,
)
from quorate_client.recipes.waiting import wait_until_gone
from quorate_client.runtime.threads import run

PACKAGE = Path(__file__).parents[1]
EXAMPLES = sorted((PACKAGE / "examples").glob("*.py"))


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: path.stem)
def test_example_runs(example, shared_server):
    environment = {**os.environ, "QUORATE_SERVER": shared_server.grpc}
    result = subprocess.run([sys.executable, "-W", "error", example], env=environment, capture_output=True, text=True)
    assert (result.returncode, result.stderr) == (0, "")
    assert "fencing token" in result.stdout


def test_many_znodes_are_read_together(client):
    created = client.create("/many", b"1")
    assert client.get_many(["/many/absent", "/many"]) == {"/many": created}
    assert client.get_many([]) == {}
    client.create("/many/hidden", acl=[AclEntry(Permission.WRITE, "world", "anyone")])
    with pytest.raises(NoAuth):
        client.get_many(["/many", "/many/hidden"])


def test_lock_has_one_holder_at_a_time(client, pool):
    with client.session() as first, client.session() as second:
        lock = first.lock("/lock")
        assert lock.is_held
        for timeout in (0, 0.2):
            with pytest.raises(Timeout):
                second.lock("/lock", timeout=timeout)
        assert len(list(client.children("/lock"))) == 1, "the others have left the queue"
        waiting = pool.submit(second.lock, "/lock")
        eventually(lambda: client.count("/lock") == 2)
        lock.release()
        with waiting.result(WAIT_MAX) as next_lock:
            assert next_lock.token > lock.token
            assert not lock.is_held


def test_deleted_znode_loses_the_lock(client):
    with client.session() as session:
        lock = session.lock("/lost")
        client.delete(lock.path)
        assert lock.wait_until_lost().reason == "NO_NODE"
        change = session.transaction()
        change.check(lock.path, mzxid=lock.token)
        with pytest.raises(NoNode):
            change.commit()
        with pytest.raises(NoNode, match="lost"):
            lock.release()


def test_cancelled_contender_leaves_the_queue(shared_server, client):
    async def cancel():
        async with aio.Client(shared_server.grpc) as other, other.session() as session:
            async with session.lock("/cancelled"):
                waiting = asyncio.ensure_future(wait_for_lock(session))
                await asyncio.to_thread(eventually, lambda: client.count("/cancelled") == 2)
                waiting.cancel()
                with pytest.raises(asyncio.CancelledError):
                    await waiting
            async with session.lock("/cancelled", timeout=WAIT_MAX):
                pass

    async def wait_for_lock(session):
        await session.lock("/cancelled")

    asyncio.run(cancel())


def test_cancelled_release_continues_in_the_background(shared_server):
    async def cancel():
        async with aio.Client(shared_server.grpc) as client, client.session() as session:
            lock = await session.lock("/released")
            delete, session.delete = session.delete, lambda *_, **__: asyncio.sleep(WAIT_MAX)
            releasing = asyncio.ensure_future(lock.release())
            await asyncio.sleep(0)
            session.delete = delete
            releasing.cancel()
            with pytest.raises(asyncio.CancelledError):
                await releasing
            async with session.lock("/released", timeout=WAIT_MAX):
                pass

    asyncio.run(cancel())


def test_contender_keeps_its_znode_after_failures(shared_server):
    """The reply to the creation of the znode is lost, and the first attempt to read the znode fails."""

    def fail_once(session, name, *, before):
        call, failures = getattr(session, name), [True]

        async def fail(*args, **options):
            if failures and before:
                failures.pop()
                raise QuorateError("UNAVAILABLE", "text")
            result = await call(*args, **options)
            if failures and options.get("mode") == "ephemeral_sequential":
                failures.pop()
                raise QuorateError("CONNECTION_LOST", "text", maybe_applied=True)
            return result

        setattr(session, name, fail)

    async def lock():
        async with aio.Client(shared_server.grpc) as client, client.session() as session:
            await client.create("/kept", mode="container")
            fail_once(session, "create", before=False)
            fail_once(session, "get", before=True)
            async with session.lock("/kept", timeout=WAIT_MAX) as lock:
                assert [f"/kept/{child.name}" async for child in client.children("/kept")] == [lock.path]

    asyncio.run(lock())


def test_client_that_fails_fast_keeps_waiting_for_a_deletion(shared_server, monkeypatch):
    with Client(shared_server.grpc, fail_fast=True) as client:
        connections, failures = client._core._calls.context.connections, [True]
        connect = connections.get

        async def get(*arguments):
            if failures:
                failures.pop()
                raise QuorateError("UNREACHABLE", "text")
            return await connect(*arguments)

        monkeypatch.setattr(connections, "get", get)
        run(wait_until_gone(client._core, "/absent"))


def test_lost_leadership_cancels_the_work(shared_server):
    async def lead():
        async with aio.Client(shared_server.grpc) as client, client.session() as session:
            assert await session.lead("/leader", finish) == "done"
            steps = []

            async def work(leadership):
                try:
                    await client.delete(leadership.path)
                    await asyncio.sleep(WAIT_MAX)
                    steps.append("not cancelled")
                finally:
                    steps.append("cleaned up")

            with pytest.raises(NoNode):
                await session.lead("/leader", work)
            assert steps == ["cleaned up"]

    async def finish(leadership):
        return "done"

    asyncio.run(lead())


def test_instance_is_registered_again(client):
    services = client.services("/services")
    with services.register("search", "host-7", b"10.0.0.7:80") as registration, services.follow("search") as search:
        first = search.pick()
        assert (first.data, registration.path) == (b"10.0.0.7:80", "/services/search/host-7")
        client.delete(registration.path)
        eventually(lambda: search.get("host-7", first) != first)
    assert not list(client.children("/services/search"))


def test_instance_is_registered_in_another_session(client):
    with client.services("/sessions").register("search", "host-7") as registration:
        first = client.exists(registration.path).ephemeral_owner
        calls = client._core._calls
        (session,) = calls.context.sessions
        # The server closes the session. Its calls can fail before its keep-alive reports the end.
        run(calls.manage_session(messages.CLOSE_SESSION, session=session._credential))
        eventually(lambda: (stat := client.exists(registration.path)) and stat.ephemeral_owner != first)


def test_instance_waits_until_an_unreadable_znode_is_deleted(client):
    path = "/hidden/search/host-7"
    client.create("/hidden/search", parents=True)
    client.create(path, acl=[AclEntry(Permission.ALL ^ Permission.READ, "world", "anyone")])
    threading.Timer(0.3, client.delete, [path]).start()
    with client.services("/hidden").register("search", "host-7"):
        assert client.exists(path).ephemeral_owner


def test_refused_instance_is_reported(client):
    client.create("/private", acl=[AclEntry(Permission.READ, "world", "anyone")])
    with pytest.raises(NoAuth):
        client.services("/private").register("search", "host-7")


def test_closed_client_has_no_instances(client, shared_server, caplog):
    with Client(shared_server.grpc) as other:
        for number in range(5):
            other.services("/closing").register("search", f"host-{number}")
        other.cache_children("/closing/search")
    assert not list(client.children("/closing/search"))
    assert not caplog.records, "nothing went wrong"


def test_cached_value_keeps_the_last_valid_one(client, caplog):
    client.create("/limit", b"1")
    with client.cache("/limit", int) as limit:
        assert limit.value == 1
        limit.wait_for(client.set("/limit", b"2").mzxid)
        assert limit.value == 2
        limit.wait_for(client.set("/limit", b"many").mzxid)
        assert limit.value == 2
        assert isinstance(limit.problem, ValueError)
        assert "ValueError" in caplog.text
        assert "many" not in caplog.text, "the data can be secret"
        client.delete("/limit")
        eventually(lambda: limit.value is None)


def test_cached_tree_is_a_mapping(client):
    created = client.create("/tree/a/b", b"x", parents=True)
    with client.cache_tree("/tree") as tree, client.cache_children("/tree") as children:
        assert list(tree) == ["/tree", "/tree/a", "/tree/a/b"]
        assert tree["/tree/a/b"] == created
        assert list(children) == ["a"]
        items = iter(tree.items())
        next(items)
        client.delete("/tree/a/b")
        eventually(lambda: len(tree) == 2)
        assert [path for path, _ in items] == ["/tree/a", "/tree/a/b"], "the state at the beginning of the iteration"


def test_concurrent_updates_are_not_lost(client):
    def increment():
        for _ in range(10):
            client.update("/counters/visits", lambda data: b"%d" % (int(data or 0) + 1))

    threads = [threading.Thread(target=increment) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert client.get("/counters/visits").data == b"40"


def test_closed_watch_ends_its_iteration(client):
    with client.watch("/closed") as watch:
        threading.Timer(0.2, watch.close).start()
        assert list(watch) == []


def test_threads_end_with_the_client(shared_server):
    before = threading.active_count()
    with Client(shared_server.grpc) as client:
        session = client.session()
        session.create("/ephemeral", mode="ephemeral")
        next(iter(client.watch("/ephemeral", initial=True)))
    eventually(lambda: threading.active_count() <= before)
    with Client(shared_server.grpc) as client:
        assert client.exists("/ephemeral") is None, "the session was closed with its client"


def test_strict_lost_leader_causes_no_error(start_ensemble, advance):
    limits.change(CLOSE_TIMEOUT=0.1)  # no server is left at the end
    ensemble = start_ensemble()
    with Client(ensemble.addresses) as client, client.session(4 if is_strict() else limits.LONG) as session:
        client.create("/counter", b"0")
        states = session.states()
        assert next(states) == "CONNECTED"
        with client.watch("/counter", data=True) as watch, session.lock("/lock") as lock:
            for number in range(1, 101):
                if number == 50:
                    ensemble.kill_leader()
                client.set("/counter", b"%d" % number)
            assert [int(next(watch).data) for _ in range(100)] == list(range(1, 101))
            assert lock.is_held
            assert 0 < session.remaining <= session.timeout
            ensemble.kill_all()
            eventually(lambda: session.state == "SUSPENDED")
            advance(session.timeout)
            assert next(states) == "LOST"
            assert not lock.is_held
            assert session.remaining == 0
            assert isinstance(lock.wait_until_lost(), SessionExpired)
            with pytest.raises(QuorateError):
                lock.release()
