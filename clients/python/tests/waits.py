"""How tests wait: for an outcome, and with one deadline. Only strict tests check that something is quick."""

import os
import time
from contextlib import contextmanager

WAIT_MAX = 120
"""Seconds after which a test gives up. No test waits this long unless it fails."""


def eventually(check):
    deadline = time.monotonic() + WAIT_MAX
    while not check():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def is_strict():
    """Whether the machine is idle, so that limits of time hold: `tests/run --long strict`."""
    assert "::test_strict_" in os.environ["PYTEST_CURRENT_TEST"], "strict tests are selected by their names"
    return "QUORATE_TEST_STRICT" in os.environ


@contextmanager
def strictly_within(seconds):
    began = time.monotonic()
    yield
    assert not is_strict() or time.monotonic() - began <= seconds
