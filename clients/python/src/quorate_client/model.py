"""The data that calls return."""

from __future__ import annotations

from dataclasses import dataclass, fields
from enum import IntFlag
from operator import attrgetter
from typing import Literal, TypeAlias

from quorate_client.messages import Message, enum_name

Mode: TypeAlias = Literal[
    "persistent",
    "persistent_sequential",
    "ephemeral",
    "ephemeral_sequential",
    "container",
    "ttl",
    "ttl_sequential",
]
"""The kind of a new znode.

- `persistent`: exists until it is deleted.
- `ephemeral`: deleted at the end of its session.
- `container`: deleted some seconds after its last child.
- `ttl`: deleted when it has no children and its data has not changed for the time to live.
- `.._sequential`: a number of ten digits is appended to the path. It grows with every child of the parent.
"""


@dataclass(frozen=True, slots=True)
class Stat:
    """The metadata of a znode, as in ZooKeeper. Times are in milliseconds since 1970, by the leader's clock."""

    czxid: int
    """The txn that created the znode."""
    mzxid: int
    """The txn that last changed the data."""
    pzxid: int
    """The txn that last created or deleted a child."""
    ctime_ms: int
    mtime_ms: int
    version: int
    """Number of changes of the data."""
    cversion: int
    """Number of creations and deletions of children."""
    aversion: int
    """Number of changes of the ACL."""
    ephemeral_owner: int
    """The session that owns the znode; 0 unless it is ephemeral."""
    data_length: int
    num_children: int


_stat_fields = attrgetter(*(field.name for field in fields(Stat)))


@dataclass(frozen=True, slots=True)
class Znode:
    """A znode with its data. `None` is null, which differs from `b""`."""

    path: str
    data: bytes | None
    stat: Stat


@dataclass(frozen=True, slots=True)
class Child:
    """A child in a listing. `stat` and `data` are `None` unless they were requested and the caller may read them."""

    name: str
    stat: Stat | None
    data: bytes | None


class Permission(IntFlag):
    """What an ACL entry allows. `CREATE` and `DELETE` are about children."""

    READ = 1
    WRITE = 2
    CREATE = 4
    DELETE = 8
    ADMIN = 16
    ALL = 31


@dataclass(frozen=True, slots=True)
class AclEntry:
    """Permissions of one identity: `AclEntry(Permission.READ, "world", "anyone")`."""

    permissions: int
    scheme: str
    id: str


@dataclass(frozen=True, slots=True)
class Acl:
    """The ACL of a znode."""

    entries: list[AclEntry]
    stat: Stat


@dataclass(frozen=True, slots=True)
class Access:
    """What the caller may do with a znode, and the ACL entries that allow it."""

    permissions: Permission
    entries: list[AclEntry]


@dataclass(frozen=True, slots=True)
class TreeNode:
    """A znode of a subtree. `data` and `acl` are `None` unless they were requested."""

    path: str
    stat: Stat
    data: bytes | None
    acl: list[AclEntry] | None
    mode: Mode
    ttl: float | None
    """Time to live of a TTL znode, in seconds."""


def data_of(message: Message) -> bytes | None:
    return message.data if message.HasField("data") else None


def stat_of(message: Message) -> Stat:
    return Stat(*_stat_fields(message.stat))


def optional_stat_of(message: Message) -> Stat | None:
    return stat_of(message) if message.HasField("stat") else None


def acl_entries(messages: Message) -> list[AclEntry]:
    return [AclEntry(entry.perms, entry.scheme, entry.id) for entry in messages]


def child(message: Message) -> Child:
    return Child(message.name, optional_stat_of(message), data_of(message))


def tree_node(message: Message) -> TreeNode:
    return TreeNode(
        path=message.path,
        stat=stat_of(message),
        data=data_of(message),
        acl=acl_entries(message.acl.entries) if message.HasField("acl") else None,
        mode=enum_name(message, "mode"),  # type: ignore[arg-type]
        ttl=message.ttl_ms / 1000 if message.ttl_ms else None,
    )
