"""Update: replaces the data of a znode without losing changes of other clients."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from quorate_client import retry
from quorate_client.errors import BadVersion, NodeExists, NoNode
from quorate_client.model import Znode

if TYPE_CHECKING:
    from quorate_client.znodes import Znodes


async def update(znodes: Znodes, path: str, change: Callable[[bytes | None], bytes]) -> Znode:
    """Writes `change(data)` if the znode has not changed meanwhile, otherwise begins again: see `Client.update`."""
    conflicts = 0
    while True:
        try:
            old = await znodes.get(path)
        except NoNode:
            old = None
        data = change(None if old is None else old.data)
        try:
            if old is None:
                return await znodes.create(path, data, parents=True)
            return Znode(path, data, await znodes.set(path, data, mzxid=old.stat.mzxid))
        except (NodeExists, NoNode, BadVersion) as error:
            # A delayed attempt at a creation can still succeed. One at a replacement cannot: an mzxid never comes back.
            if old is None and error.maybe_applied:
                raise
            conflicts += 1
        await znodes.runtime.wait_any(timeout=retry.CONTENTION.random_wait(conflicts))
