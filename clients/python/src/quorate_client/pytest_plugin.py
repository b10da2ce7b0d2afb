"""Fixtures with a server. Put `pytest_plugins = ["quorate_client.pytest_plugin"]` in your top `conftest.py`.

pytest does not load it unasked, because that would import `ssl` before a project's tests can apply gevent's patches.
"""

from collections.abc import Iterator

import pytest

from quorate_client.testing import Server


@pytest.fixture
def quorate() -> Iterator[Server]:
    """An empty server for this test alone."""
    with Server() as server:
        yield server


@pytest.fixture
def quorate_env(quorate: Server, monkeypatch: pytest.MonkeyPatch) -> Server:
    """The same server, which `Client.from_env` and child processes also use during this test."""
    monkeypatch.setenv("QUORATE_SERVER", quorate.grpc)
    for name in ("CA", "CERT", "KEY", "SERVER_NAME", "PASSWORD_FILE", "TOKEN_FILE", "TOKEN", "TENANT"):
        monkeypatch.delenv(f"QUORATE_{name}", raising=False)
    return quorate
