"""The Python client of Quorate, a coordination service with ZooKeeper's model.

This module is for threads. `quorate_client.aio` has the same classes for asyncio.
"""

from quorate_client.blocking import (
    CachedValue,
    CachedZnodes,
    Candidate,
    Client,
    Health,
    Instances,
    Leaders,
    Lock,
    Registration,
    Services,
    Session,
    Transaction,
    Watch,
)
from quorate_client.errors import (
    BadVersion,
    NoAuth,
    NodeExists,
    NoNode,
    NotEmpty,
    QuorateError,
    SessionExpired,
    Timeout,
)
from quorate_client.health import Stale
from quorate_client.model import Access, Acl, AclEntry, Child, Permission, Stat, TreeNode, Znode
from quorate_client.recipes.leader import Leader
from quorate_client.watch_state import Event

__all__ = [
    "Access",
    "Acl",
    "AclEntry",
    "BadVersion",
    "CachedValue",
    "CachedZnodes",
    "Candidate",
    "Child",
    "Client",
    "Event",
    "Health",
    "Instances",
    "Leader",
    "Leaders",
    "Lock",
    "NoAuth",
    "NoNode",
    "NodeExists",
    "NotEmpty",
    "Permission",
    "QuorateError",
    "Registration",
    "Services",
    "Session",
    "SessionExpired",
    "Stale",
    "Stat",
    "Timeout",
    "Transaction",
    "TreeNode",
    "Watch",
    "Znode",
]
