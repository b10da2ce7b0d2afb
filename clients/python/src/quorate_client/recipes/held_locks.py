"""`HeldLocks`: the locks that a session holds, so that a wait for one of them does not go unnoticed.

Locks are not reentrant. Such a wait is no error, because threads may share a session, and another may be the holder.
"""

from __future__ import annotations

import logging
import posixpath
import threading

log = logging.getLogger("quorate_client")


class HeldLocks:
    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._held: dict[str, dict[str, bool]] = {}  # for each directory and znode, whether the lock is shared

    def add(self, znode: str, *, is_shared: bool) -> None:
        with self._mutex:
            self._held.setdefault(posixpath.dirname(znode), {})[znode] = is_shared

    def remove(self, znode: str) -> None:
        directory = posixpath.dirname(znode)
        with self._mutex:
            holders = self._held.get(directory, {})
            holders.pop(znode, None)
            if not holders:
                self._held.pop(directory, None)

    def warn_if_blocking(self, directory: str, *, is_shared: bool) -> None:
        with self._mutex:
            holders = list(self._held.get(directory.rstrip("/") or "/", {}).values())
        if holders and not (is_shared and all(holders)):
            log.warning("waiting for a lock that this session holds; locks are not reentrant path=%s", directory)
