"""`WatchState`: the position of a watch, and how it continues after a broken stream. No I/O.

Each change is returned exactly once, in order. A watch cannot continue within its initial state, because those events
have no order. If the stream breaks there, the watch returns `reset`, and then the whole initial state again.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

from quorate_client.errors import QuorateError
from quorate_client.messages import Message, enum_name
from quorate_client.model import Stat, data_of, stat_of

EventType: TypeAlias = Literal["created", "changed", "deleted", "synced", "reset", "unspecified"]

INDEX_MAX = 2**32 - 1
"""Stands for the end of a txn."""


@dataclass(frozen=True, slots=True)
class Event:
    """A change of a znode, or a mark in the stream of changes.

    - `created`, `changed`, `deleted`: a change. In an initial state, `created` means that the znode exists.
    - `synced`: the initial state is complete. Changes follow.
    - `reset`: discard everything received so far. The present state follows, and then `synced`.
    - `unspecified`: a kind of change that is newer than this client.
    """

    type: EventType
    path: str
    """The changed znode; for a mark, the watched znode."""
    zxid: int
    """The txn of the change."""
    index: int = INDEX_MAX
    """Index of the change within its txn."""
    stat: Stat | None = None
    """After the change; for a deletion, the last one."""
    data: bytes | None = None
    """After the change, if requested."""
    previous_data: bytes | None = None
    """Before the change, if requested and known."""


class Batch(NamedTuple):
    """The changes of one txn, a part of the initial state, or nothing if only the position has advanced."""

    zxid: int
    events: list[Event]


class WatchState:
    def __init__(self, request: Message) -> None:
        """`request`: the `WatchCreate` with the settings of the watch."""
        self._request = request
        self._timeline_id = 0
        self._caller_id = 0
        self._has_initial_events = False
        self.started_zxid: int | None = None
        """All changes after this txn are returned; `None` until a server has started the watch."""
        self.position: tuple[int, int] | None = None
        """Zxid and index of the last change that was returned; `None` before the end of the initial state."""

    def next_request(self, options: Message) -> Message:
        """Returns the request that starts or continues the watch. `options` are those of a read."""
        request = type(self._request)()
        request.CopyFrom(self._request)
        request.options.MergeFrom(options)
        # Only a watch that can start again does so for a token with other roles.
        request.access.caller_id = self._caller_id if request.send_initial else 0
        if self.position is not None:
            request.send_initial = False
            request.start_zxid, request.start_index = self.position
            if request.start_index == INDEX_MAX:
                request.ClearField("start_index")
            if self._timeline_id:
                request.options.timeline_id = self._timeline_id
        return request

    def on_item(self, item: Message, timeline_id: int) -> Batch | None:
        """Processes an item of the stream, except `canceled`."""
        self._timeline_id = timeline_id
        match item.WhichOneof("item"):
            case "created":
                self._caller_id = item.created.caller_id
                self._on_created(item.created.zxid)
            case "events":
                return self._on_events(item.events.events)
            case "synced":
                self.position = item.synced.zxid, INDEX_MAX
                return Batch(item.synced.zxid, [Event("synced", self._request.path, item.synced.zxid)])
            case "progress" if self.position is not None:
                self.position = max(self.position, (item.progress.zxid, INDEX_MAX))
                return Batch(item.progress.zxid, [])
        return None

    def _on_created(self, zxid: int) -> None:
        self.started_zxid = self.started_zxid or zxid
        if self.position is None and not self._request.send_initial:
            request = self._request
            index = request.start_index if request.HasField("start_index") else INDEX_MAX
            self.position = (request.start_zxid, index) if request.HasField("start_zxid") else (zxid, INDEX_MAX)

    def _on_events(self, events: Sequence[Message]) -> Batch | None:
        if self.position is None:
            self._has_initial_events = True
        else:
            # A server may repeat events after the watch has continued.
            events = [event for event in events if (event.zxid, event.index) > self.position]
            if not events:
                return None
            self.position = events[-1].zxid, events[-1].index
        return Batch(events[-1].zxid, [_event(event) for event in events])

    def on_break(self) -> Batch | None:
        """Prepares the next stream after the present one has broken."""
        if self.position is not None or not self._has_initial_events:
            return None
        self._has_initial_events = False
        zxid = self.started_zxid or 0
        return Batch(zxid, [Event("reset", self._request.path, zxid)])

    def on_canceled(self, canceled: Message, error: QuorateError) -> Batch | None:
        """Prepares the next stream after a server has canceled the watch. Raises the error if the watch has failed."""
        match error.reason:
            # The next stream begins with the initial state. After a new ensemble has replaced the data, this fails with
            # `ZXID_UNKNOWN` until `ObservedState` gives up the old state.
            case "COMPACTED" | "ZXID_UNKNOWN" if self._request.send_initial and self.started_zxid is not None:
                if self.position is not None:
                    self.position, self._has_initial_events = None, True
            case "LAGGED" if self.position is not None:
                self.position = max(self.position, (canceled.resume_zxid, INDEX_MAX))
            case _ if not error.is_retryable:
                error.zxid = canceled.compacted_zxid if canceled.HasField("compacted_zxid") else None
                raise error
        return self.on_break()


def _event(event: Message) -> Event:
    return Event(
        type=enum_name(event, "type"),  # type: ignore[arg-type]
        path=event.path,
        zxid=event.zxid,
        index=event.index,
        stat=stat_of(event),
        data=data_of(event),
        previous_data=event.previous_data if event.HasField("previous_data") else None,
    )
