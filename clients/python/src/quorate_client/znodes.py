"""`Znodes`: the calls that read and change znodes. A client and its sessions have all of them."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Callable, Iterable
from datetime import datetime

from quorate_client import messages, requests
from quorate_client.calls import Calls, Consistency
from quorate_client.errors import from_message
from quorate_client.messages import Message
from quorate_client.model import (
    Access,
    Acl,
    AclEntry,
    Child,
    Mode,
    Permission,
    Stat,
    TreeNode,
    Znode,
    acl_entries,
    child,
    data_of,
    optional_stat_of,
    stat_of,
    tree_node,
)
from quorate_client.observed_state import Freshness
from quorate_client.past import point_in_past, receive_root
from quorate_client.recipes.update import update
from quorate_client.resource import Resource
from quorate_client.retry import Attempts
from quorate_client.stream import EndOfStreamError, Stream
from quorate_client.transaction import Transaction
from quorate_client.watch import Watch


class Znodes(Resource):
    """Paths are absolute. `timeout` is in seconds, by default that of the client.

    Reads take a `consistency`: `"session"` never returns an older state than earlier replies to this client,
    `"linearizable"` includes every write that was acknowledged before the read, and `"local"` returns the server's
    state, however old it is. The default is `"linearizable"` until a write or a linearizable read of this client has
    succeeded, and `"session"` from then on.
    """

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self.runtime = calls.context.runtime

    async def create(
        self,
        path: str,
        data: bytes | None = None,
        *,
        mode: Mode = "persistent",
        ttl: float | None = None,
        parents: bool = False,
        acl: Iterable[AclEntry] | None = None,
        timeout: float | None = None,
    ) -> Znode:
        """Creates a znode. For a sequential znode, the `path` of the result includes its number.

        Ephemeral znodes need a session. `ttl` is the time to live of a TTL znode, in seconds. `parents` also creates
        missing ancestors. Without an `acl`, the znode is as private as its parent.
        """
        request = requests.create(path, data, mode, ttl, acl)
        reply = await self._calls.write(messages.CREATE, **request, create_parents=parents, timeout=timeout)
        return Znode(reply.path, data, stat_of(reply))

    async def get(self, path: str, *, consistency: Consistency | None = None, timeout: float | None = None) -> Znode:
        """Reads a znode."""
        reply = await self._calls.read(messages.GET, path=path, consistency=consistency, timeout=timeout)
        return Znode(path, data_of(reply), stat_of(reply))

    async def get_many(
        self, paths: Iterable[str], *, consistency: Consistency | None = None, timeout: float | None = None
    ) -> dict[str, Znode]:
        """Reads up to 4,096 znodes with 1 MiB as of one zxid. Returns those that exist, by path."""
        paths, found = list(paths), {}
        gets = [{"get": {"path": path}} for path in paths]
        reply = await self._calls.read(messages.MULTI_READ, operations=gets, consistency=consistency, timeout=timeout)
        for path, result in zip(paths, reply.results, strict=True):
            if not result.HasField("error"):
                found[path] = Znode(path, data_of(result.get), stat_of(result.get))
            elif (error := from_message(result.error)).reason != "NO_NODE":
                raise error
        return found

    async def exists(
        self, path: str, *, consistency: Consistency | None = None, timeout: float | None = None
    ) -> Stat | None:
        """Returns the stat of a znode; `None` if it does not exist."""
        reply = await self._calls.read(messages.EXISTS, path=path, consistency=consistency, timeout=timeout)
        return optional_stat_of(reply)

    async def set(
        self,
        path: str,
        data: bytes | None,
        *,
        version: int | None = None,
        mzxid: int | None = None,
        upsert: bool = False,
        acl: Iterable[AclEntry] | None = None,
        timeout: float | None = None,
    ) -> Stat:
        """Sets the data of a znode.

        With the `mzxid` or the `version` of an earlier stat, the call fails with `BadVersion` if the znode has changed
        since. Only `mzxid` detects that it was deleted and created again. `upsert` creates a missing znode, with `acl`.
        """
        request = requests.set_data(path, data, version, mzxid, upsert, acl)
        return stat_of(await self._calls.write(messages.SET_DATA, **request, timeout=timeout))

    async def update(self, path: str, change: Callable[[bytes | None], bytes]) -> Znode:
        """Replaces the data of a znode by `change(data)`, without losing changes of other clients.

        If another client changes the znode first, `change` is called again with the new data. For a missing znode its
        argument is `None`; the znode is then created, with its parents.
        """
        return await update(self, path, change)

    async def delete(
        self,
        path: str,
        *,
        version: int | None = None,
        mzxid: int | None = None,
        recursive: bool = False,
        recursive_max: int = 0,
        timeout: float | None = None,
    ) -> int:
        """Deletes a znode, with `recursive` also its descendants. Returns the number of deleted znodes.

        If there are more than `recursive_max` znodes, the call fails with `TOO_MANY`; 0 stands for the upper limit,
        10,000. For `version` and `mzxid`, see `set`.
        """
        condition = requests.condition(version=version, mzxid=mzxid)
        limits = {"recursive": recursive, "recursive_max": recursive_max}
        reply = await self._calls.write(messages.DELETE, path=path, **condition, **limits, timeout=timeout)
        return int(reply.deleted)

    async def children(
        self,
        path: str,
        *,
        stat: bool = False,
        data: bool = False,
        consistency: Consistency | None = None,
        timeout: float | None = None,
    ) -> AsyncIterator[Child]:
        """Iterates over the children, ordered by name. `stat` and `data` say what to read besides the names."""
        after = ""
        while True:
            page = await self._calls.read(
                messages.LIST_CHILDREN,
                path=path,
                after=after,
                with_stat=stat,
                with_data=data,
                consistency=consistency,
                timeout=timeout,
            )
            for message in page.children:
                yield child(message)
            if not page.more or not page.children:
                return
            after = page.children[-1].name

    async def tree(
        self,
        path: str,
        *,
        data: bool = False,
        acl: bool = False,
        depth: int | None = None,
        at_zxid: int | None = None,
        at_time: datetime | None = None,
        consistency: Consistency | None = None,
    ) -> AsyncIterator[TreeNode]:
        """Iterates over a znode and its descendants as of one zxid, parents first.

        If the connection breaks after the first znode, the iteration raises an error: begin again.

        To read the tree as it was, give `at_zxid` or `at_time`. `at_zxid` is the state with all txns up to and
        including that zxid. `at_time` needs a time zone, and is the state after the last txn whose time on the leader's
        clock is not later. You get the znodes that you could read then and may read now. The iteration raises `NoNode`
        if the znode did not exist then, and `COMPACTED` if the server's history does not reach back that far.
        """
        point = point_in_past(at_zxid, at_time)
        context = self._calls.context
        options, freshness = self._calls.read_options(consistency), Freshness(context.observed)
        request = {"path": path, "with_data": data, "with_acl": acl, "depth_max": depth, "options": options}
        deadline = time.monotonic() + context.timeout

        async def start(wait: float) -> tuple[Stream, Message]:
            stream = await Stream.open(context, messages.STREAM_TREE, deadline - time.monotonic(), wait=wait)
            try:
                freshness.add_to(options)
                stream.send(messages.STREAM_TREE.request(**request, **point), is_last=True)
                stream.record_call()
                if point:
                    return stream, await receive_root(stream, context.stall_timeout)
                return stream, await stream.receive_within(context.stall_timeout)
            except BaseException:
                stream.close()
                raise

        attempts = Attempts(is_write=False, is_repeatable=True, fail_fast=context.fail_fast, freshness=freshness)
        stream, message = await context.repeat(attempts, deadline, start)
        try:
            while True:
                for node in message.nodes:
                    yield tree_node(node)
                    await context.runtime.let_others_run()
                message = await stream.receive_within(context.stall_timeout)
        except EndOfStreamError:
            return
        finally:
            stream.close()

    async def count(self, path: str, *, consistency: Consistency | None = None, timeout: float | None = None) -> int:
        """Returns the number of descendants."""
        method = messages.COUNT_DESCENDANTS
        reply = await self._calls.read(method, path=path, consistency=consistency, timeout=timeout)
        return int(reply.count)

    async def get_acl(self, path: str, *, consistency: Consistency | None = None, timeout: float | None = None) -> Acl:
        """Reads the ACL. Digests are masked for callers who may not change it."""
        reply = await self._calls.read(messages.GET_ACL, path=path, consistency=consistency, timeout=timeout)
        return Acl(acl_entries(reply.acl.entries), stat_of(reply))

    async def set_acl(
        self,
        path: str,
        acl: Iterable[AclEntry],
        *,
        aversion: int | None = None,
        mzxid: int | None = None,
        timeout: float | None = None,
    ) -> Stat:
        """Replaces the ACL. Fails with `BadVersion` if the `aversion` or `mzxid` of the znode is not the given one."""
        request = requests.set_acl(path, acl, aversion, mzxid)
        return stat_of(await self._calls.write(messages.SET_ACL, **request, timeout=timeout))

    async def check_access(
        self, path: str, *, consistency: Consistency | None = None, timeout: float | None = None
    ) -> Access:
        """Returns what this caller may do with a znode."""
        reply = await self._calls.read(messages.CHECK_ACCESS, path=path, consistency=consistency, timeout=timeout)
        return Access(Permission(reply.perms), acl_entries(reply.entries))

    async def sync(self, *, timeout: float | None = None) -> None:
        """Waits until the server has applied all writes that were committed before the call."""
        await self._calls.read(messages.SYNC, timeout=timeout)

    def transaction(self, *, timeout: float | None = None) -> Transaction:
        """Collects changes in a `with` block. At its end they take effect together, or not at all."""
        return Transaction(self._calls, timeout)

    def watch(
        self,
        path: str,
        *,
        children: bool = False,
        recursive: bool = False,
        initial: bool = False,
        data: bool = False,
        previous_data: bool = False,
        after: int | tuple[int, int] | None = None,
        exclude: Iterable[str] = (),
    ) -> Watch:
        """Iterates over the changes of a znode, exactly once and in order, also when connections and servers fail.

        - `children`: only creations and deletions, of the znode and its children.
        - `recursive`: all changes of the znode and its descendants.
        - `initial`: the present state first, as `created` events, then `synced`.
        - `data`, `previous_data`: include the data after and before each change.
        - `after`: the zxid, or `(event.zxid, event.index)`, after which the watch starts; by default the newest one.
        - `exclude`: types of events to leave out.
        """
        kind = "RECURSIVE" if recursive else "CHILDREN" if children else "NODE"
        zxid, index = after if isinstance(after, tuple) else (after, None)
        request = messages.WatchCreate(
            watch_id=1,
            path=path,
            kind=f"WATCH_KIND_{kind}",
            start_zxid=zxid,
            start_index=index,
            send_initial=initial,
            with_data=data,
            with_previous_data=previous_data,
            exclude=[f"EVENT_TYPE_{name.upper()}" for name in exclude],
        )
        return Watch(self._calls, request)
