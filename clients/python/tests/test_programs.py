"""The client in programs that fork, handle signals, use gevent, or have several event loops."""

import asyncio
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path

import limits
import pytest
from fake_server import SESSION_HANDLERS, hang, reply
from waits import WAIT_MAX, strictly_within

from quorate_client import Client, QuorateError, aio, messages

PROGRAMS = Path(__file__).parent / "programs"


def run_program(name, *arguments, is_quiet=True):
    command = [sys.executable, PROGRAMS / name, *arguments]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=WAIT_MAX)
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


def test_strict_handler_that_interrupts_a_wait_ends_in_time_without_replies(start_fake):
    def get(request, context):
        signal.pthread_kill(main_thread, signal.SIGUSR1)
        hang(request, context)

    def shut_down(*_):
        with strictly_within(1.5):  # all sessions share one time limit
            held.release()
            client.close()

    main_thread = threading.get_ident()
    handlers = {
        messages.CREATE: lambda request, context: reply(messages.CREATE, path=f"{request.path}0000000001"),
        messages.LIST_CHILDREN: lambda request, context: reply(
            messages.LIST_CHILDREN, children=[{"name": f"{server.requests[-2].path.rpartition('/')[2]}0000000001"}]
        ),
        messages.GET: get,
        messages.DELETE: hang,
    }
    server = start_fake({**SESSION_HANDLERS, **handlers}, threads=32)
    limits.change(CLOSE_TIMEOUT=0.5, RELEASE_TIMEOUT=0.5)
    client = Client(server.address)
    sessions = [client.session() for _ in range(20)]
    held = sessions[0].lock("/lock")
    previous = signal.signal(signal.SIGUSR1, shut_down)
    try:
        with pytest.raises(QuorateError, match="CLOSED"):
            client.get("/a")
    finally:
        signal.signal(signal.SIGUSR1, previous)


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
