"""The client in programs that fork, handle signals, use gevent, or have several event loops."""

import asyncio
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest
from fake_server import SESSION_HANDLERS, hang, reply
from waits import PATIENCE

from quorate_client import Client, QuorateError, aio, calls, messages
from quorate_client.recipes import lock

PROGRAMS = Path(__file__).parent / "programs"


def run_program(name, *arguments, is_quiet=True):
    command = [sys.executable, PROGRAMS / name, *arguments]
    result = subprocess.run(command, capture_output=True, text=True, timeout=10 * PATIENCE)
    assert result.returncode == 0, result.stderr
    assert not (is_quiet and result.stderr)


def test_forked_children_make_their_own_clients(shared_server):
    run_program("forks.py", shared_server.grpc)


def test_greenlets_in_forked_children_leave_the_connection_alone(shared_server):
    # `threading` prints a `KeyError` for each inherited greenlet that ends in a child.
    run_program("forks.py", shared_server.grpc, "gevent", is_quiet=False)


@pytest.mark.parametrize("operation", ["get", "set"])
def test_signal_handler_releases_a_lock_and_closes_the_client(shared_server, operation):
    run_program("signals.py", shared_server.grpc, operation)


def test_greenlets_share_a_client(shared_server):
    run_program("greenlets.py", shared_server.grpc)


def test_sessions_are_closed_at_exit(start_fake):
    server = start_fake(SESSION_HANDLERS)
    run_program("at_exit.py", server.address)
    assert [request.DESCRIPTOR.name for request in server.requests].count("CloseRequest") == 2


def test_handler_that_interrupts_a_wait_ends_in_time_without_replies(start_fake, monkeypatch):
    def get(request, context):
        signal.pthread_kill(main_thread, signal.SIGUSR1)
        hang(request, context)

    def shut_down(*_):
        began = time.monotonic()
        held.release()
        client.close()
        durations.append(time.monotonic() - began)

    main_thread, durations = threading.get_ident(), []
    handlers = {
        messages.CREATE: lambda request, context: reply(messages.CREATE, path=f"{request.path}0000000001"),
        messages.LIST_CHILDREN: lambda request, context: reply(
            messages.LIST_CHILDREN, children=[{"name": f"{server.requests[-2].path.rpartition('/')[2]}0000000001"}]
        ),
        messages.GET: get,
        messages.DELETE: hang,
    }
    server = start_fake({**SESSION_HANDLERS, **handlers}, threads=32)
    monkeypatch.setattr(calls, "CLOSE_TIMEOUT", 0.5)
    monkeypatch.setattr(lock, "RELEASE_TIMEOUT", 0.5)
    client = Client(server.address, timeout=PATIENCE)
    sessions = [client.session(60) for _ in range(20)]
    held = sessions[0].lock("/lock")
    previous = signal.signal(signal.SIGUSR1, shut_down)
    try:
        with pytest.raises(QuorateError, match="CLOSED"):
            client.get("/a")
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert durations[0] < 8, "all sessions share one time limit"


def test_asyncio_client_outlives_its_event_loop(shared_server):
    client = aio.Client(shared_server.grpc)

    async def give_up():
        connecting = asyncio.ensure_future(client.sync())
        await asyncio.sleep(0)
        assert not connecting.done()

    async def use():
        async with client.session() as session, session.lock("/loops") as held, client.cache(held.path) as cached:
            assert cached.value == b""

    asyncio.run(give_up())
    asyncio.run(use())
    asyncio.run(use())
    asyncio.run(client.close())
