"""`ObservedState`: the newest state that a reply has shown. Reads require at least that state, from any server."""

from __future__ import annotations

import logging
import time
from typing import NamedTuple

from quorate_client.messages import CONSISTENCY_LOCAL, Message, ZxidBound

OLD_TIMELINE_MAX = 6.0
"""After a restore of a backup, servers that are behind send the old timeline for at most this time in seconds. If no
reply has the timeline of the newest state for longer, the data was replaced by that of a new ensemble with the same
cluster id."""

log = logging.getLogger("quorate_client")


class State(NamedTuple):
    cluster_id: int
    timeline_id: int
    zxid: int


class ObservedState:
    """Only the thread of the transport records states. Other threads read them without a lock."""

    def __init__(self) -> None:
        self.newest: State | None = None
        self.is_synced = False
        """Whether a write or a linearizable read has succeeded. Until then, `newest` may lack an acknowledged write."""
        self._replaced_since: float | None = None  # time of the first reply with another timeline than `newest`

    def record(self, header: Message, zxid: int = 0) -> None:
        """Records the header of a reply, or the state in an error. `zxid`: that of a reply on a Channel."""
        fields, newest = (header.cluster_id, header.timeline_id, max(header.zxid, zxid)), self.newest
        if fields == newest and self._replaced_since is None:
            return
        state = State(*fields)
        if newest is None:
            self.newest = state
        elif state.cluster_id != newest.cluster_id:
            # Servers of the new ensemble would reject requests with the old id.
            self.newest = state
            log.warning("cluster id changed old=%#x new=%#x", newest.cluster_id, state.cluster_id)
        elif state.timeline_id == newest.timeline_id or not (state.timeline_id and newest.timeline_id):
            self.newest = state if state.zxid >= newest.zxid else newest
        else:
            now = time.monotonic()
            self._replaced_since = self._replaced_since or now
            if state.zxid < newest.zxid and now - self._replaced_since <= OLD_TIMELINE_MAX:
                return
            self.newest = state
        self._replaced_since = None

    def bound(self) -> Message | None:
        """Returns the newest state as the `min_zxid` of a request; `None` before the first reply."""
        newest = self.newest
        return None if newest is None else ZxidBound(cluster_id=newest.cluster_id, zxid=newest.zxid)

    def is_replaced(self, state: State) -> bool:
        """Returns whether servers report other data than that of an earlier state."""
        if self._replaced_since is not None:
            return True
        newest = self.newest or state
        return (newest.cluster_id, newest.timeline_id) != (state.cluster_id, state.timeline_id)


class Freshness:
    """The `min_zxid` that the client adds to one read, anew for each attempt."""

    def __init__(self, observed: ObservedState) -> None:
        self._observed = observed
        self._required: State | None = None

    def add_to(self, options: Message) -> None:
        """Requires the newest state, unless the read is local or has a `min_zxid` of its caller."""
        if options.consistency == CONSISTENCY_LOCAL or (self._required is None and options.HasField("min_zxid")):
            return
        self._required = newest = self._observed.newest
        if newest is not None:
            bound = options.min_zxid
            bound.cluster_id, bound.zxid = newest.cluster_id, newest.zxid

    def is_replaced(self) -> bool:
        """Returns whether the last attempt has required a state of data that was replaced."""
        return self._required is not None and self._observed.is_replaced(self._required)
