"""Waiting for request ids and for earlier writes."""

import asyncio
import threading
import time
from types import SimpleNamespace

import pytest
from waits import WAIT_MAX

from quorate_client import Timeout, request_ids
from quorate_client.messages import RequestId
from quorate_client.request_ids import SPAN_MAX, RequestIds
from quorate_client.runtime.threads import Threads, run
from quorate_client.signals import Turns


def test_finished_writes_do_not_extend_the_wait_for_a_request_id(monkeypatch):
    timeouts = []

    async def finish_a_write_after_a_second(finished, **options):
        timeouts.append(options["timeout"])
        if options["timeout"] > 0:
            ids.finish(writes.pop())  # the first one stays in flight, so the next id has to wait
        return finished.is_done

    monkeypatch.setattr(request_ids, "time", SimpleNamespace(monotonic=lambda: len(timeouts)))
    ids = RequestIds(SimpleNamespace(wait_any=finish_a_write_after_a_second), bytes(16))
    writes = [run(ids.begin(RequestId(), deadline=3)) for _ in range(SPAN_MAX)]
    with pytest.raises(Timeout):
        run(ids.begin(RequestId(), deadline=3))
    assert timeouts == [3, 2, 1, 0]


def test_many_callers_that_gave_up_do_not_block_later_ones():
    turns = Turns(Threads())

    async def give_up():
        async with turns.next(time.monotonic()):
            pass

    async def take_turn():
        async with turns.next(time.monotonic() + WAIT_MAX):
            return True

    first = turns.next()
    holder = threading.Thread(target=lambda: run(first.__aenter__()))
    holder.start()
    holder.join()
    for _ in range(1000):
        with pytest.raises(Timeout):
            run(give_up())
    threading.Timer(0.05, lambda: run(first.__aexit__(None, None, None))).start()
    assert run(take_turn())


def test_cancelled_task_makes_no_further_call():
    runtime, steps = Threads(), []
    is_cancelled = threading.Event()

    async def work():
        is_cancelled.wait(WAIT_MAX)  # code outside of the runtime cannot be interrupted
        steps.append("first call")
        runtime.ensure_open()  # a client does this before each call
        steps.append("second call")

    task = runtime.spawn(work())
    task.cancel()
    is_cancelled.set()
    assert run(runtime.wait_any(task, timeout=WAIT_MAX))
    with pytest.raises(asyncio.CancelledError):
        task.result()
    assert steps == ["first call"]
