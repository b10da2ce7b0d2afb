"""Releases a lock and closes a client in a handler of SIGTERM, at one point of a call after another."""

import os
import signal
import sys
from contextlib import suppress
from itertools import count

import limits

from quorate_client import Client, QuorateError

limits.lengthen()
ADDRESSES, OPERATION = sys.argv[1:]
ROOT = f"/signals-{os.getpid()}"

observer = Client(ADDRESSES)
observer.create(ROOT)


def interrupt(point):
    """Sends the signal at the n-th call of a function. Returns whether the operation has that many."""
    client, points, handled = Client(ADDRESSES), count(), []
    session = client.session()
    lock = session.lock(f"{ROOT}/lock")
    marker = session.create(f"{ROOT}/marker", mode="ephemeral")

    def on_signal(*_):
        lock.release()
        is_released = observer.exists(lock.path, consistency="linearizable") is None
        client.close()
        handled.append((is_released, observer.exists(marker.path, consistency="linearizable")))

    def on_call(frame, event, argument):
        if event in ("call", "c_return") and next(points) == point:
            signal.raise_signal(signal.SIGTERM)

    signal.signal(signal.SIGTERM, on_signal)
    with suppress(QuorateError):
        sys.setprofile(on_call)
        if OPERATION == "get":
            session.get(ROOT)
        else:
            session.set(ROOT, b"")
    sys.setprofile(None)
    client.close()
    assert handled in ([], [(True, None)]), (point, handled)
    return bool(handled)


# Every point with QUORATE_TEST_SCALE=20.
points = count(0, max(5 // int(os.environ.get("QUORATE_TEST_SCALE", "1")), 1))
assert next(point for point in points if not interrupt(point)) > 50
observer.close()
