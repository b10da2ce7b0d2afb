"""The directories of recipes: containers, which the ensemble deletes some seconds after their last child, unless they
have data."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from quorate_client import messages, requests
from quorate_client.errors import NodeExists, QuorateError
from quorate_client.model import Mode, Znode

if TYPE_CHECKING:
    from quorate_client.znodes import Znodes


async def create_in_directory(znodes: Znodes, path: str, data: bytes | None, mode: Mode) -> Znode:
    """Creates a znode, and its directory if that is missing.

    Does not repeat a sequential creation that may have taken effect.
    """
    while True:
        try:
            return await znodes.create(path, data, mode=mode)
        except QuorateError as error:
            if error.reason != "NO_PARENT" or (error.maybe_applied and mode.endswith("sequential")):
                raise
        with suppress(NodeExists):
            request = requests.create(path.rpartition("/")[0], None, "container", None, None)
            await znodes._calls.write(messages.CREATE, **request, create_parents=True, keep_value=True)
