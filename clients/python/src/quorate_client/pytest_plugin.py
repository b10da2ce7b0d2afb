"""The fixture `quorate`. Put `pytest_plugins = ["quorate_client.pytest_plugin"]` in your top `conftest.py`.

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
