"""Waiting for request ids and for earlier writes."""

import asyncio
import threading
import time

import pytest

from quorate_client import Timeout
from quorate_client.messages import RequestId
from quorate_client.request_ids import SPAN_MAX, RequestIds
from quorate_client.runtime.event_loop import EventLoop
from quorate_client.runtime.threads import Threads, run
from quorate_client.signals import Turns


def test_finished_writes_do_not_extend_the_wait_for_a_request_id():
    async def wait():
        ids = RequestIds(EventLoop(), bytes(16))
        writes = [await ids.begin(RequestId(), time.monotonic() + 1) for _ in range(SPAN_MAX)]
        began = time.monotonic()
        waiting = asyncio.ensure_future(ids.begin(RequestId(), began + 0.2))
        for write in writes[1:]:  # the first one stays in flight, so the next id has to wait
            ids.finish(write)
            await asyncio.sleep(0.01)
            if waiting.done():
                break
        with pytest.raises(Timeout):
            await waiting
        assert time.monotonic() - began < 0.5

    asyncio.run(wait())


def test_many_callers_that_gave_up_do_not_block_later_ones():
    turns = Turns(Threads())

    async def give_up():
        async with turns.next(time.monotonic()):
            pass

    async def take_turn():
        async with turns.next(time.monotonic() + 5):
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
        is_cancelled.wait(5)  # code outside of the runtime cannot be interrupted
        steps.append("first call")
        runtime.ensure_open()  # a client does this before each call
        steps.append("second call")

    task = runtime.spawn(work())
    task.cancel()
    is_cancelled.set()
    assert run(runtime.wait_any(task, timeout=5))
    with pytest.raises(asyncio.CancelledError):
        task.result()
    assert steps == ["first call"]
