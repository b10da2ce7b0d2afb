"""Watches and caches at a server that ends their streams from time to time."""

import asyncio

from waits import WAIT_MAX

from quorate_client import aio
from quorate_client.testing import Server


def test_nobody_notices_the_end_of_a_stream(program, caplog):
    async def follow(server):
        # A watch on the connection of a session is not ended, so the lock has its own client.
        writer, reader = server.client(), server.client()
        writer.create("/n", b"0")
        with writer.session().lock("/lock") as lock, reader.watch("/n", initial=True, data=True) as watch:
            assert [next(watch).type, next(watch).type] == ["created", "synced"]
            async with aio.Client(server.grpc) as client, client.cache("/n", int) as cache:
                connections = {core._calls.context.connections: set() for core in (reader._core, client)}
                number = 0
                while any(len(used - {None}) < 3 for used in connections.values()):
                    number += 1
                    await cache.wait_for(writer.set("/n", b"%d" % number).mzxid)
                    event = next(watch)
                    assert (event.type, int(event.data), cache.value) == ("changed", number, number)
                    assert (watch.health.stale, cache.health.stale, lock.is_held) == (None, None, True)
                    for owner, used in connections.items():
                        used.add(owner.usable())

    with Server("--watch-age-max-ms", "1000") as server:
        asyncio.run(asyncio.wait_for(follow(server), WAIT_MAX))
    assert not caplog.records
