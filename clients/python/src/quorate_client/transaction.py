"""`Changes` and `Transaction`: changes that take effect together, or not at all."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from quorate_client import requests
from quorate_client.calls import Calls
from quorate_client.errors import from_message
from quorate_client.messages import MULTI, Message, MultiOperation
from quorate_client.model import AclEntry, Mode, Stat, Znode, data_of, stat_of


class Changes:
    """Collects changes. Later ones see the effects of earlier ones."""

    def __init__(self, calls: Calls, timeout: float | None) -> None:
        self.calls = calls
        self.timeout = timeout
        self.operations: list[Message] = []
        self.is_sent = False
        """Whether a commit has sent all changes. Then the end of `with` does not send them again."""
        self.results: list[Znode | Stat | None] = []
        """After the commit, a result for each change: `Znode` of `create`, `Stat` of `set` and `set_acl`, otherwise
        `None`."""

    def create(
        self,
        path: str,
        data: bytes | None = None,
        *,
        mode: Mode = "persistent",
        ttl: float | None = None,
        acl: Iterable[AclEntry] | None = None,
    ) -> None:
        """Creates a znode."""
        self._add(create=requests.create(path, data, mode, ttl, acl))

    def set(
        self,
        path: str,
        data: bytes | None,
        *,
        version: int | None = None,
        mzxid: int | None = None,
        upsert: bool = False,
        acl: Iterable[AclEntry] | None = None,
    ) -> None:
        """Sets the data of a znode."""
        self._add(set_data=requests.set_data(path, data, version, mzxid, upsert, acl))

    def delete(self, path: str, *, version: int | None = None, mzxid: int | None = None) -> None:
        """Deletes a znode."""
        self._add(delete={"path": path, **requests.condition(version=version, mzxid=mzxid)})

    def set_acl(
        self, path: str, acl: Iterable[AclEntry], *, aversion: int | None = None, mzxid: int | None = None
    ) -> None:
        """Replaces the ACL of a znode."""
        self._add(set_acl=requests.set_acl(path, acl, aversion, mzxid))

    def check(self, path: str, *, version: int | None = None, mzxid: int | None = None, exists: bool = True) -> None:
        """Requires that a znode exists, optionally unchanged, or with `exists=False` that it does not exist."""
        condition = requests.condition(version=version, mzxid=mzxid, not_exists=None if exists else True)
        self._add(check={"path": path, **condition})

    def _add(self, **operation: Any) -> None:
        self.operations.append(MultiOperation(**operation))
        self.is_sent = False

    async def apply(self) -> list[Znode | Stat | None]:
        """Applies all changes, and returns `results`. If one of them fails, raises its error, and changes nothing."""
        reply = await self.send()
        if not reply.committed:
            errors = [from_message(result.error) for result in reply.results if result.HasField("error")]
            failure = next((error for error in errors if error.reason != "NOT_APPLIED"), errors[0])
            failure.maybe_applied = bool(failure.stated_maybe_applied)
            raise failure
        self.results = [_result(*pair) for pair in zip(self.operations, reply.results, strict=True)]
        return self.results

    async def send(self) -> Message:
        """Returns the `MultiResponse` for the changes."""
        self.is_sent = True
        return await self.calls.write(MULTI, operations=self.operations, timeout=self.timeout)


class Transaction(Changes):
    """Collects changes, and applies them together at the end of `async with`: see `Client.transaction`."""

    async def commit(self) -> list[Znode | Stat | None]:
        """Applies all changes, and returns `results`. Another call applies them again.

        The end of `async with` does this, unless the block has done it after the last change or raises an exception.
        """
        return await self.apply()

    async def __aenter__(self) -> Transaction:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None and not self.is_sent:
            await self.commit()


def _result(operation: Message, result: Message) -> Znode | Stat | None:
    match result.WhichOneof("result"):
        case "create":
            return Znode(result.create.path, data_of(operation.create), stat_of(result.create))
        case "set_data":
            return stat_of(result.set_data)
        case "set_acl":
            return stat_of(result.set_acl)
        case _:
            return None
