"""Waiting for other threads and processes."""

import time

PATIENCE = 30
"""Seconds after which a test gives up. No test waits this long unless it fails."""


def eventually(check):
    deadline = time.monotonic() + PATIENCE
    while not check():
        assert time.monotonic() < deadline
        time.sleep(0.01)
