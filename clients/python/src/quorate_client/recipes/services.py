"""Services: registration and discovery. An instance is the ephemeral znode `PATH/SERVICE/INSTANCE`."""

from __future__ import annotations

import logging
import random
from typing import TYPE_CHECKING

from quorate_client import retry
from quorate_client.errors import NodeExists, NoNode, QuorateError
from quorate_client.model import Znode
from quorate_client.recipes.cache import CachedZnodes
from quorate_client.recipes.directory import create_in_directory
from quorate_client.recipes.waiting import persist, wait_until_gone, wait_until_replaced
from quorate_client.resource import Opening, Resource
from quorate_client.runtime import Task
from quorate_client.session_state import now
from quorate_client.signals import Signal

if TYPE_CHECKING:
    from quorate_client.client import Client
    from quorate_client.session import Session

log = logging.getLogger("quorate_client")


class Services:
    """The services below a path: see `Client.services`."""

    def __init__(self, client: Client, path: str) -> None:
        self._client = client
        self._path = path.rstrip("/")

    def register(
        self, service: str, instance: str, data: bytes | None = None, *, timeout: float = 10
    ) -> Opening[Registration]:
        """Registers an instance during `with`. `data` is for the callers of the service, for example an address.

        If this process fails, the instance is listed until its session expires after `timeout` seconds.
        """
        directory = f"{self._path}/{service}"
        return Opening(Registration(self._client, directory, instance, data, timeout).start())

    def follow(self, service: str) -> Opening[Instances]:
        """Follows the instances of a service during `with`."""
        directory = f"{self._path}/{service}"
        watch = self._client.watch(directory, recursive=True, initial=True, data=True)
        return Opening(Instances(self._client.runtime, watch, directory).start())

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
    """A registered instance. If its session is lost or its znode is deleted, it is registered again."""

    def __init__(self, client: Client, directory: str, instance: str, data: bytes | None, timeout: float) -> None:
        self.path = f"{directory}/{instance}"
        """The znode of the instance."""
        self._client = client
        self._directory = directory
        self._data = data
        self._timeout = timeout
        self._has_succeeded = False
        self._failures = 0  # since a session lasted longer than its timeout
        self._changed = Signal()
        self._maintainer: Task[None] | None = None

    async def start(self) -> Registration:
        """Returns when the znode exists."""
        self._maintainer = self._client.runtime.spawn(self._maintain())
        try:
            while not self._has_succeeded:
                changed = self._changed.next()
                if not self._has_succeeded:
                    await self._client.runtime.wait_any(changed, self._maintainer)
                if self._maintainer.is_done:
                    self._maintainer.result()  # raises why the ensemble refuses the instance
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
        """Keeps the znode in one session after another. After the first success, fails only with `CLOSED`."""
        runtime = self._client.runtime
        while True:
            try:
                async with await persist(runtime, lambda: _open(self._client, self._timeout)) as session:
                    opened_at = now()
                    try:
                        await session.while_alive(self._keep_znode(session))
                    finally:
                        # If sessions end sooner, the waits grow: the ensemble may reject each watch of the znode.
                        if now() - opened_at > session.timeout:
                            self._failures = 0
            except QuorateError as error:
                is_lost = error.reason in ("SESSION_EXPIRED", "SESSION_MOVED")
                if error.reason == "CLOSED" or not (is_lost or self._has_succeeded):
                    raise
                level = logging.INFO if is_lost else logging.WARNING
                log.log(level, "instance not registered, retrying path=%s error=%s", self.path, error)
            await runtime.wait_any(timeout=retry.REJECTED.random_wait(self._failures))
            self._failures += 1

    async def _keep_znode(self, session: Session) -> None:
        """Creates the znode whenever it does not exist."""
        while True:
            await persist(session.runtime, lambda: self._create(session))
            self._has_succeeded = True
            self._changed.notify()
            await wait_until_gone(session, self.path)

    async def _create(self, session: Session) -> None:
        """Creates the znode. Waits until that of an earlier session is gone."""
        while True:
            try:
                await create_in_directory(session, self.path, self._data, "ephemeral")
                return
            except NodeExists:
                # A caller that may not read the znode gets `NO_AUTH` until the znode is deleted.
                stat = await persist(session.runtime, lambda: session.exists(self.path), also=frozenset({"NO_AUTH"}))
            if stat is None:
                continue
            if stat.ephemeral_owner == session.id:
                return
            # A delayed attempt of this session can create the next znode.
            await wait_until_replaced(session, self.path, stat.czxid)


async def _open(client: Client, timeout: float) -> Session:
    return await client.session(timeout)
