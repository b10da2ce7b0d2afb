"""Clients with kazoo that write until standard input ends: `load.py ADDRESSES FIRST_CLIENT COUNT`.

Prints a line for each write, as `load.rs` describes. Fails if a session or a lock is lost, or a watch misses a change.
"""

import contextlib
import itertools
import logging
import os
import random
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import BadVersionError, ConnectionLoss, NodeExistsError
from kazoo.recipe.lock import Lock
from kazoo.retry import KazooRetry

ADDRESSES, FIRST, COUNT = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
REGISTERS = [f"/registers/{number}" for number in range(4)]
PAUSE_S = 0.02
TIMEOUT_S = 40

stopping = threading.Event()
printing = threading.Lock()
clients = []


class SharedLock(Lock):
    """Deletes its own earlier znode, as `load.rs` explains."""

    def _get_predecessor(self, node):
        for child in self.client.get_children(self.path):
            if child.startswith(self.prefix) and child != node:
                self._delete_node(child)
        return super()._get_predecessor(node)


def fail(text):
    print(f"load.py: {text}", file=sys.stderr, flush=True)
    os._exit(1)


def connect():
    """Opens a session that must last. Its client reconnects about as often as Java's."""
    retry = {"max_tries": -1, "max_delay": 1}
    client = KazooClient(ADDRESSES, TIMEOUT_S, connection_retry=KazooRetry(**retry), command_retry=KazooRetry(**retry))
    client.add_listener(lambda state: fail("a session was lost") if state == KazooState.LOST else None)
    client.start()
    clients.append((client, client.client_id))
    return client


def record(kind, number, write):
    """Prints the line for a write. `write` is the text about it, and a function that returns its result."""
    subject, send = write
    start = time.monotonic_ns()
    try:
        result = send()
    except BadVersionError:
        result = "bad-version"
    except ConnectionLoss:
        result = "lost"
    with printing:
        print(kind, number, start, time.monotonic_ns(), subject, result, flush=True)


def set_register(client, value):
    path, expected = random.choice(REGISTERS), -1
    if value % 4 == 0:
        expected = client.retry(client.exists, path).version

    def send():
        stat = client.set(path, str(value).encode(), expected)
        return f"{stat.version} {stat.mzxid}"

    return f"{path} {value} {expected}", send


def append_to_log(client, value):
    return value, lambda: client.create(f"/log/{value}-", sequence=True)


def write(client, number):
    for value in itertools.count((number + 1) * 1_000_000):
        if stopping.wait(PAUSE_S):
            return
        if value % 2 == 0:
            record("set", number, set_register(client, value))
        else:
            record("log", number, append_to_log(client, value))


def compete(client):
    """Takes a lock in turns with the other programs. Its holder has to find no other one."""
    lock = SharedLock(client, "/locks/shared", extra_lock_patterns=["-lock-"])
    while not stopping.wait(PAUSE_S):
        if not lock.acquire(timeout=TIMEOUT_S):
            fail("the lock is not passed on")
        with contextlib.suppress(NodeExistsError):
            client.retry(client.create, "/locks/holder", ephemeral=True)
        if client.retry(client.exists, "/locks/holder").ephemeralOwner != session_of(client):
            fail("two clients hold the lock")
        client.retry(client.delete, "/locks/holder", recursive=True)
        lock.release()


def session_of(client):
    return next(session for other, (session, _) in clients if other is client)


def signal(writer, watcher):
    """Writes each value when a watch has reported the one before."""
    path, seen = writer.create(f"/signal-{FIRST}", b"0"), threading.Condition()
    last = [0]

    @watcher.DataWatch(path)
    def on_change(data, _stat):
        with seen:
            last[0] = int(data)
            seen.notify()

    for value in itertools.count(1):
        if stopping.wait(PAUSE_S):
            return
        writer.retry(writer.set, path, str(value).encode())
        with seen:
            if not seen.wait_for(lambda value=value: last[0] == value, TIMEOUT_S):
                fail(f"the watch has missed {value}")


def main():
    logging.disable(logging.CRITICAL)
    threading.excepthook = lambda failure: fail("".join(traceback.format_exception(failure.exc_value)))
    writers = [connect() for _ in range(COUNT)]
    first, last = writers[0], writers[-1]
    for path in ["/log", "/locks/shared", *REGISTERS]:
        with contextlib.suppress(NodeExistsError):
            first.create(path, b"0", makepath=True)
    held = first.Lock(f"/locks/held-{FIRST}")
    held.acquire()
    tasks = [(write, (client, FIRST + index)) for index, client in enumerate(writers)]
    tasks += [(compete, (connect(),)), (signal, (first, last))]
    threads = [threading.Thread(target=task, args=arguments) for task, arguments in tasks]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    stopping.set()
    for thread in threads:
        thread.join()
    if last.Lock(held.path).acquire(blocking=False):
        fail("the lock was not kept")
    for client, session in clients:
        client.retry(client.exists, "/")
        if client.client_id != session:
            fail("a client has another session")
        client.state_listeners.clear()
        client.stop()


main()
