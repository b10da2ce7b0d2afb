"""Starts that wait. `tests/processes/clients/fault_scenarios.rs` has the failures that come later."""

import pytest
from waits import eventually

from quorate_client import Client, NodeExists, QuorateError, health


@pytest.fixture(autouse=True)
def start_timeout_begins_with_the_warning(monkeypatch, caplog):
    """By then the start has a reason to wait, however slow the machine is."""
    wait_for_start = health.Upkeep.wait_for_start

    def wait(upkeep, timeout, task):
        eventually(lambda: timeout is None or caplog.records)
        return wait_for_start(upkeep, timeout, task)

    monkeypatch.setattr(health, "GRACE", 0.1)
    monkeypatch.setattr(health.Upkeep, "wait_for_start", wait)


def test_start_warns_once_and_fails_with_the_reason_of_its_wait(refused_addresses, caplog):
    with Client(refused_addresses) as client, pytest.raises(QuorateError, match="UNREACHABLE"):
        client.cache("/a", start_timeout=3 * health.CHECK_INTERVAL)
    assert caplog.text.count("the cache of /a is not current, trying again error=UNREACHABLE") == 1


def test_second_instance_with_the_same_name_is_told(client):
    services = client.services("/twins")
    with services.register("web", "a") as first:
        with pytest.raises(NodeExists, match="its own name"):
            services.register("web", "a", start_timeout=0.1)
        assert first.health.stale is None
    assert [stale.error.reason for stale in first.health.states()] == ["CLOSED"]
