"""Services: registration and discovery. An instance is the ephemeral znode `PATH/SERVICE/INSTANCE`."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

from quorate_client.calls import Calls
from quorate_client.errors import NodeExists, NoNode, QuorateError
from quorate_client.health import START_PATIENCE, Health, Upkeep
from quorate_client.model import Znode
from quorate_client.recipes.cache import CachedZnodes
from quorate_client.recipes.directory import create_in_directory
from quorate_client.recipes.waiting import persist, wait_until_gone, wait_until_replaced
from quorate_client.resource import Opening, Resource
from quorate_client.runtime import Task

if TYPE_CHECKING:
    from quorate_client.client import Client
    from quorate_client.session import Session


class Services:
    """The services below a path: see `Client.services`."""

    def __init__(self, client: Client, calls: Calls, path: str) -> None:
        self._client = client
        self._calls = calls
        self._path = path.rstrip("/")

    def register(
        self,
        service: str,
        instance: str,
        data: bytes | None = None,
        *,
        timeout: float = 10,
        start_timeout: float | None = None,
    ) -> Opening[Registration]:
        """Registers an instance during `with`. `data` is for the callers of the service, for example an address.

        If this process fails, the instance is listed until its session expires after `timeout` seconds.
        `start_timeout` is as for `Client.cache`.
        """
        path = f"{self._path}/{service}/{instance}"
        upkeep = self._calls.context.upkeep(f"the registration of {path}")
        return Opening(Registration(self._client, upkeep, path, data, timeout).start(start_timeout))

    def follow(self, service: str, *, start_timeout: float | None = None) -> Opening[Instances]:
        """Follows the instances of a service during `with`."""
        return Opening(Instances(self._calls, f"{self._path}/{service}", only_children=True).start(start_timeout))

    async def names(self) -> list[str]:
        """Returns the names of the services that have instances, or had some until recently."""
        try:
            return [child.name async for child in self._client.children(self._path or "/")]
        except NoNode:
            return []


class Instances(CachedZnodes):
    """The instances of a service, by name. A failed instance is listed until its session expires."""

    def pick(self) -> Znode | None:
        """Returns a random instance; `None` if there is none."""
        instances = list(self.values())
        return random.choice(instances) if instances else None


class Registration(Resource):
    """A registered instance. If its session has expired or its znode is deleted, it is registered again."""

    def __init__(self, client: Client, upkeep: Upkeep, path: str, data: bytes | None, timeout: float) -> None:
        self.path = path
        """The znode of the instance."""
        self.health: Health = upkeep
        """Stale while the instance may not be listed."""
        self._upkeep = upkeep
        self._client = client
        self._data = data
        self._timeout = timeout
        self._maintainer: Task[None] | None = None

    async def start(self, timeout: float | None) -> Registration:
        """Returns when the znode exists."""
        self._upkeep.expect(START_PATIENCE)
        self._maintainer = self._client.runtime.spawn(self._maintain())
        try:
            await self._upkeep.wait_for_start(timeout, self._maintainer)
        except BaseException:
            await self.close()
            raise
        return self

    async def close(self) -> None:
        """Removes the instance."""
        if self._maintainer is not None and self._client.runtime.is_open:
            self._maintainer.cancel()
            await self._client.runtime.wait_any(self._maintainer)

    async def _maintain(self) -> None:
        """Keeps a lost session until a server says that it has ended: after an outage, it still has the znode."""
        session = None
        try:
            while True:
                try:
                    if session is None or session.has_ended:
                        session = await self._client.session(self._timeout)
                    if session.state == "LOST":
                        # A call shows why the keep-alives fail, for example because the token has expired.
                        await session.ephemerals()
                        session.ensure_alive()
                    await session.while_alive(self._keep_znode(session))
                except QuorateError as error:
                    is_lost = error.reason in ("SESSION_EXPIRED", "SESSION_MOVED")
                    await self._upkeep.recover(error, can_start=error.is_retryable or is_lost)
        finally:
            self._upkeep.end()
            if session is not None:
                await session.close()

    async def _keep_znode(self, session: Session) -> None:
        """Creates the znode whenever it does not exist."""
        while True:
            await persist(session.runtime, lambda: self._create(session))
            self._upkeep.confirm()
            await wait_until_gone(session, self.path)

    async def _create(self, session: Session) -> None:
        """Creates the znode. Waits until that of an earlier session is gone."""
        while True:
            try:
                await create_in_directory(session, self.path, self._data, "ephemeral")
                return
            except NodeExists:
                # A caller that may not read the znode gets `NO_AUTH` until the znode is deleted.
                if self._upkeep.has_worked and self.path in await session.ephemerals():
                    return
                stat = await persist(session.runtime, lambda: session.exists(self.path), also=frozenset({"NO_AUTH"}))
            if stat is None:
                continue
            if stat.ephemeral_owner == session.id:
                return
            text = "another owner has this znode: wait until its session ends, or give each instance its own name"
            self._upkeep.interrupt(QuorateError("NODE_EXISTS", text, path=self.path))
            # A delayed attempt of this session can create the next znode.
            await wait_until_replaced(session, self.path, stat.czxid)
