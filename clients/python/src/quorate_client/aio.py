"""The asyncio client of Quorate, a coordination service with ZooKeeper's model."""

from quorate_client.client import Client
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
from quorate_client.health import Health, Stale
from quorate_client.model import Access, Acl, AclEntry, Child, Permission, Stat, TreeNode, Znode
from quorate_client.recipes.cache import CachedValue, CachedZnodes
from quorate_client.recipes.candidate import Candidate
from quorate_client.recipes.leader import Leader, Leaders
from quorate_client.recipes.lock import Lock
from quorate_client.recipes.services import Instances, Registration, Services
from quorate_client.session import Session
from quorate_client.transaction import Transaction
from quorate_client.watch import Watch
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
