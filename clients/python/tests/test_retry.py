"""Rules for sending a call again."""

import pytest

from quorate_client import QuorateError
from quorate_client.retry import Attempts, Backoff


def error(reason, *, stated=None, retry_after=None):
    failure = QuorateError(reason, "text", retry_after=retry_after)
    failure.stated_maybe_applied = stated
    return failure


def test_waits_grow_to_the_cap():
    backoff = Backoff(0.01, 2)
    assert [backoff.bound(failures) for failures in (0, 1, 2, 7, 8, 1000)] == [0, 0.02, 0.04, 1.28, 2, 2]
    assert all(0 <= backoff.random_wait(8) <= 2 for _ in range(100))


@pytest.mark.parametrize(
    ("reason", "stated", "is_repeatable", "is_repeated"),
    [
        ("UNAVAILABLE", None, True, True),
        ("UNAVAILABLE", None, False, False),
        ("UNAVAILABLE", False, False, True),
        ("CONNECTION_LOST", None, False, False),
        ("THROTTLED", None, False, True),
        ("THROTTLED", True, False, False),
        ("UNREACHABLE", None, False, True),
        ("TIMEOUT", None, True, False),
        ("NO_NODE", None, True, False),
    ],
)
def test_only_harmless_calls_are_repeated(reason, stated, is_repeatable, is_repeated):
    attempts = Attempts(is_write=True, is_repeatable=is_repeatable)
    assert (attempts.wait_after(error(reason, stated=stated), 10) is not None) == is_repeated


def test_wait_ends_before_the_deadline():
    attempts = Attempts(is_write=True, is_repeatable=True)
    assert attempts.wait_after(error("THROTTLED", retry_after=3), 3.3) >= 3
    assert attempts.wait_after(error("THROTTLED", retry_after=3), 3.1) is None, "the reply might arrive too late"
    assert Attempts(is_write=False, is_repeatable=True).wait_after(error("THROTTLED", retry_after=3), 3.1) >= 3


def test_write_in_doubt_has_no_retry_delay_for_its_caller():
    for maybe_applied, retry_after in ((True, None), (False, 30)):
        failure = error("UNAVAILABLE", stated=maybe_applied, retry_after=30)
        assert Attempts(is_write=True, is_repeatable=True).wait_after(failure, 10) is None
        assert failure.retry_after == retry_after


def test_unreachable_servers_end_the_call_with_fail_fast():
    attempts = Attempts(is_write=False, is_repeatable=True, fail_fast=True)
    assert attempts.wait_after(error("UNREACHABLE"), 10) is None


def test_doubt_about_a_write_remains():
    def maybe_applied(*errors, is_write=True):
        attempts = Attempts(is_write=is_write, is_repeatable=True)
        for failure in errors:
            attempts.wait_after(failure, 10)
        return errors[-1].maybe_applied

    assert maybe_applied(error("CONNECTION_LOST"))
    assert not maybe_applied(error("CONNECTION_LOST"), is_write=False)
    assert not maybe_applied(error("UNAVAILABLE", stated=False))
    assert not maybe_applied(error("UNREACHABLE"))
    assert maybe_applied(error("CONNECTION_LOST"), error("UNREACHABLE"))
    assert maybe_applied(error("CONNECTION_LOST"), error("CLOSED", stated=False))
    assert maybe_applied(error("CONNECTION_LOST"), error("SESSION_EXPIRED"))
    assert not maybe_applied(error("SESSION_EXPIRED"))
    assert maybe_applied(error("CONNECTION_LOST"), error("NO_AUTH"))
    assert not maybe_applied(error("NO_AUTH"))
    assert maybe_applied(error("CONNECTION_LOST"), error("NODE_EXISTS"))
    assert maybe_applied(error("CONNECTION_LOST"), error("UNAVAILABLE", stated=False), error("BAD_VERSION"))
