"""Starts that wait. `tests/clients/misfortunes.rs` has the failures that come later."""

import asyncio

import pytest

from quorate_client import Client, NodeExists, QuorateError, aio, health


def test_start_warns_once_and_fails_with_the_reason_of_its_wait(refused_addresses, monkeypatch, caplog):
    monkeypatch.setattr(health, "GRACE", 0.1)
    with Client(refused_addresses) as client, pytest.raises(QuorateError, match="UNREACHABLE"):
        client.cache("/a", start_timeout=3)
    assert caplog.text.count("the cache of /a is not current, trying again error=UNREACHABLE") == 1


def test_second_instance_with_the_same_name_is_told(shared_server):
    async def register_twice():
        async with aio.Client(shared_server.grpc) as client:
            services = client.services("/twins")
            async with services.register("web", "a") as first:
                with pytest.raises(NodeExists, match="its own name"):
                    await services.register("web", "a", start_timeout=2)
                assert first.health.stale is None
            assert [stale.error.reason async for stale in first.health.states()] == ["CLOSED"]

    asyncio.run(register_twice())
