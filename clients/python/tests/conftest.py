import os
import random
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import limits
import pytest
import server_log
from ensemble import Ensemble
from fake_server import THREAD_NAME, FakeServer
from raw_server import RawServer

from quorate_client import keep_alives, session, session_state
from quorate_client.testing import Server, find_program

pytest_plugins = ["quorate_client.pytest_plugin"]

server_log.check_each_server()


@pytest.fixture(autouse=True)
def no_client_variables(monkeypatch):
    for name in ("SERVER", "CA", "CERT", "KEY", "SERVER_NAME", "PASSWORD_FILE", "TOKEN_FILE", "TOKEN", "TENANT"):
        monkeypatch.delenv(f"QUORATE_{name}", raising=False)


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch):
    for name in ("HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.lower(), raising=False)


@pytest.fixture(autouse=True)
def long_limits():
    limits.lengthen()


@pytest.fixture
def caplog(caplog):
    """Ignores the tasks of earlier tests' clients, which can log a moment after `close` has returned.

    Also ignores fake servers: gRPC logs an error whenever a handler returns without a reply, as `hang` does.
    """
    earlier = {thread for thread in threading.enumerate() if thread.name == "quorate"}

    def is_of_this_test(record):
        thread = threading.current_thread()
        return thread not in earlier and not thread.name.startswith(THREAD_NAME)

    caplog.handler.addFilter(is_of_this_test)
    yield caplog
    caplog.handler.removeFilter(is_of_this_test)


@pytest.fixture
def advance(monkeypatch):
    """Returns a function that advances the clock of sessions by some seconds."""
    now, steps = session_state.now, []
    for module in (keep_alives, session, session_state):
        monkeypatch.setattr(module, "now", lambda: now() + sum(steps))
    return steps.append


@pytest.fixture
def pool():
    pool = ThreadPoolExecutor()
    yield pool
    pool.shutdown(wait=False)


def run_servers(kind):
    servers = []

    def start(*arguments, **options):
        servers.append(kind(*arguments, **options))
        return servers[-1]

    yield start
    for server in servers:
        server.stop()


@pytest.fixture
def start_fake():
    """Returns a function that starts a `FakeServer`, which is stopped at the end of the test."""
    yield from run_servers(FakeServer)


@pytest.fixture
def start_raw():
    """The same for a `RawServer`."""
    yield from run_servers(RawServer)


@pytest.fixture
def refused_addresses():
    """Two addresses that refuse connections: the sockets of this test do not listen."""
    with socket.socket() as first, socket.socket() as second:
        for bound in (first, second):
            bound.bind(("127.0.0.1", 0))
        yield [f"127.0.0.1:{bound.getsockname()[1]}" for bound in (first, second)]


@pytest.fixture
def in_order(monkeypatch):
    """Makes clients use their addresses in the given order."""
    monkeypatch.setattr(random, "sample", lambda items, count: list(items))


@pytest.fixture
def silent_address():
    """An address that accepts connections and never replies."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield f"127.0.0.1:{server.getsockname()[1]}"


@pytest.fixture(scope="session")
def pems(tmp_path_factory):
    """Files with a certificate for `server.test` and 127.0.0.1, which is its own CA, and with its key."""
    cert, key = (tmp_path_factory.mktemp("tls") / name for name in ("cert.pem", "key.pem"))
    request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=DNS:server.test,IP:127.0.0.1"
    subprocess.run(["openssl", *request.split(), "-out", cert, "-keyout", key], check=True, capture_output=True)
    return cert, key


@pytest.fixture(scope="session")
def program():
    if "QUORATE_BIN" not in os.environ:
        pytest.skip("needs the server: set QUORATE_BIN to the path of the program `quorate`")
    os.environ["QUORATE_SYNC_LIMIT_MS"] = "10000"  # so that a busy machine causes no election
    return find_program()


@pytest.fixture
def quorate(program, quorate):
    """The library's fixture, skipped without the program."""
    return quorate


@pytest.fixture(scope="session")
def shared_server(program):
    with Server() as server:
        yield server


@pytest.fixture
def client(shared_server):
    with shared_server.client() as client:
        yield client


@pytest.fixture
def start_ensemble(program, tmp_path):
    """Returns a function that starts an `Ensemble` for one test, which may kill its servers."""
    yield from run_servers(lambda: Ensemble(program, tmp_path))
