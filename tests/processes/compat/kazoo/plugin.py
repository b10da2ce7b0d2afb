"""A pytest plugin for kazoo's tests: separate ports for concurrent runs, the tests that do not apply, a race, and a
check of what the servers log."""

import os
import random
import re
import socket

import pytest
from kazoo.protocol.connection import ConnectionHandler
from kazoo.tests.util import wait

# The ports that a worker uses, relative to its lowest port: five for each of three servers, which are ten ports apart.
# Quorate's gRPC API is 5000 ports above the ZooKeeper API. All ports are below the range from which the system assigns
# free ports.
PORT_OFFSETS = [first + port for first in (0, 10, 20) for port in range(5)]
PORT_OFFSETS += [offset + 5000 for offset in PORT_OFFSETS]
# Range of the ports of the ZooKeeper API.
FIRST_PORT, LAST_PORT = 12000, 27000
# Distance between two candidates for the lowest port, which is more than the servers of one worker take.
CANDIDATE_STEP = 50
# A port that a worker keeps, relative to its lowest port, so that no other run takes the ports before it.
RESERVATION = CANDIDATE_STEP - 1
# What no server may ever log: a panic or an internal error.
FORBIDDEN = re.compile(r'panicked at|ERROR.*(internal error|code="?INTERNAL)')


def is_free(port):
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            listener.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def reserve(lowest_port):
    """Returns a socket that reserves the ports from `lowest_port` on, or `None` if another run has reserved them."""
    reservation = socket.socket()
    try:
        # Without `SO_REUSEADDR`, no other socket can bind the port until this one is closed.
        reservation.bind(("127.0.0.1", lowest_port + RESERVATION))
    except OSError:
        reservation.close()
        return None
    return reservation


def pytest_configure(config):
    if config.getoption("numprocesses", None) and "PYTEST_XDIST_WORKER" not in os.environ:
        return  # This process only distributes the tests.
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:])
    # Each worker has its own range of 500 ports, so that workers do not take ports from each other.
    first = FIRST_PORT + worker * 500
    candidates = [port for port in range(first, first + 500, CANDIDATE_STEP) if port + CANDIDATE_STEP <= LAST_PORT]
    random.shuffle(candidates)
    for lowest_port in candidates:
        config.port_reservation = reserve(lowest_port)
        if config.port_reservation and all(is_free(lowest_port + offset) for offset in PORT_OFFSETS):
            break
    else:
        raise pytest.UsageError(f"too few free ports in {first}..{first + 500} and 5000 above: stop other servers")
    os.environ["ZOOKEEPER_PORT_OFFSET"] = str(lowest_port)


def pytest_collection_modifyitems(items):
    # These check kazoo's own build, and need its own KDC. `tests/processes/compat/kerberos` tests kazoo with Kerberos.
    items[:] = [item for item in items if not any(name in item.nodeid for name in ("test_build.py", "GSSAPI"))]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Fails a test during which a server logs a forbidden line. Servers inherit the standard error that pytest
    captures, and the report of the teardown has that of all phases."""
    report = yield
    if report.when == "teardown" and not report.failed:
        lines = [line for line in report.capstderr.splitlines() if FORBIDDEN.search(line)]
        if lines:
            report.outcome = "failed"
            report.longrepr = "\n".join(["a server has logged what must never happen:", *lines])
    return report


@pytest.fixture(autouse=True)
def log_in_after_the_first_request(request, monkeypatch):
    """This test expects a refusal to fail the first request of `start`. If it comes sooner, kazoo reports a timeout."""
    if request.node.name != "test_invalid_sasl_auth":
        return
    log_in = ConnectionHandler._authenticate_with_sasl

    def wait_and_log_in(connection, *arguments):
        wait(lambda: connection.client._queue)
        log_in(connection, *arguments)

    monkeypatch.setattr(ConnectionHandler, "_authenticate_with_sasl", wait_and_log_in)
