"""The timers of the reactor."""

import threading
import time

import pytest

from quorate_client.transport.reactor import COARSE_STEP, Reactor


def test_coarse_timers_share_their_times_and_are_never_late():
    reactor = Reactor()
    delays = [1 + index / 1000 for index in range(1000)]
    began = time.monotonic()
    for delay in delays:
        reactor.set_coarse_timer(lambda: None, delay)
    ended = time.monotonic()
    times = list(reactor._timers.values())
    assert all(began + delay - COARSE_STEP <= due <= ended + delay for delay, due in zip(delays, times, strict=True))
    assert len({round(due / COARSE_STEP, 1) for due in times}) < 100


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_later_timer_fires_after_the_first_one_is_gone(is_cancelled):
    reactor = Reactor()
    first = threading.Event()
    second = threading.Event()
    reactor.set_timer(first.set, 0.01)
    reactor.set_timer(second.set, 0.05)
    if is_cancelled:
        reactor.cancel_timer(first.set)
    reactor.start()
    assert second.wait(120)
    assert first.is_set() != is_cancelled
    reactor.stop()
