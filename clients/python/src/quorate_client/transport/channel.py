"""`Channel`: one stream of the RPC `SessionService.Channel`, with the calls that wait for their replies on it."""

from __future__ import annotations

import math
import time
from operator import attrgetter

from quorate_client.errors import QuorateError, from_message, from_status
from quorate_client.future import Future
from quorate_client.messages import CHANNEL, ROLE_LOOKING, Message, Metadata, enum_name
from quorate_client.observed_state import ObservedState
from quorate_client.transport.call import Call
from quorate_client.transport.link import Link
from quorate_client.transport.reactor import Action
from quorate_client.transport.status import Status

BATCH_BYTES_MAX = 16 * 1024
"""Size of a message with several calls: a longer one can wait for the server's memory. It also keeps a message below
the servers' limit of 4,096 operations."""

SHARED_BYTES_MAX = 256 * 1024
"""A larger call has the Channel to itself. If the server finds it too large, the Channel ends with all its calls."""

PROXY_BYTES_MAX = 1_000_000
"""Size of all requests of a Channel through a proxy. By default, nginx ends a request at 1 MiB."""

OVERHEAD_BYTES_MAX = 40
"""What an operation needs besides its request: id, time limit, tags, sizes, and the prefix of a message."""

PROBE = CHANNEL.encode(CHANNEL.request(operations=[{"id": 0}]))
"""An operation without content, which every server rejects at once."""

NO_PROGRESS = frozenset({"UNAVAILABLE", "DEADLINE_EXCEEDED"})
"""Errors that a server still sends when it has lost its leader, or its disk hangs."""

_zxid_of = attrgetter("zxid")


class Channel:
    def __init__(self, link: Link, metadata: Metadata, observed: ObservedState, on_change: Action) -> None:
        self.is_confirmed = False
        """Whether the probe has its reply."""
        self.is_overdue = False
        """Whether calls wait no longer for the reply to the probe."""
        self.is_retired = False
        """Whether the Channel takes no more calls."""
        self.used_at = time.monotonic()
        self.reply_due = math.inf
        """The time by which the next reply has to come, while one is owed, even if no caller waits for it any more."""
        self.server_id = 0
        """That in the last header; 0 before the first."""
        self.given_up: Future[None] = Future()
        """Done when the server has stalled on any stream of a balanced connection."""
        self.metadata = metadata
        self._transfers = link.transfers
        self._servers = link.servers
        self._observed = observed
        self._calls: dict[int, Call] = {}
        self._last_id = 0
        self._replied_id = 0
        self._stall_timeout = 0.0  # of the last call
        self._exclusive_id = 0  # of a call above `SHARED_BYTES_MAX` until its reply, even if it is forgotten
        self._sent_bytes = OVERHEAD_BYTES_MAX
        self._stream = link.open(CHANNEL, metadata, on_change)
        self._stream.send(PROBE)

    @property
    def status(self) -> Status | None:
        """Why the stream has ended."""
        return self._stream.status

    @property
    def is_idle(self) -> bool:
        """Whether no caller waits for a reply."""
        return not self._calls

    @property
    def has_carried_calls(self) -> bool:
        return self._last_id > 0

    def send(self, waiting: dict[Call, None]) -> None:
        """Removes as many calls from the beginning of `waiting` as can be sent now, and sends them."""
        while waiting and not self._stream.is_congested:
            request, limit = CHANNEL.request(), self._sent_bytes + BATCH_BYTES_MAX
            now = time.monotonic()
            taken: list[Call] = []
            for call in waiting:
                fits = self._sent_bytes + OVERHEAD_BYTES_MAX + len(call.request) <= limit
                if (taken and not fits) or not self._admit(call):
                    break
                taken.append(call)
                if call.claim():
                    self._add(call, request, now)
            if not taken:
                return
            for call in taken:
                del waiting[call]
            self._stream.send(CHANNEL.encode(request))
            self.used_at = now

    def receive(self) -> bool:
        """Completes the calls whose replies have arrived. Returns whether a reply shows that the server works."""
        has_progressed = False
        while (response := self._stream.take()) is not None:
            self.is_confirmed, self.is_overdue = True, False
            header, items = response.header, response.items
            replies = [items[index].reply for index in range(len(items))]  # faster than the iterator of `items`
            if response.HasField("header"):
                # Before any caller continues, so that its next read has this state as `min_zxid`.
                self._observed.record(header, max([0, *map(_zxid_of, replies)]))
                self._record_server(header.server_id)
            now = time.monotonic()
            if replies:
                # Also before any caller continues, or its next call could find the Channel overdue.
                self._replied_id = max(self._replied_id, replies[-1].id)
                self.reply_due = now + self._stall_timeout if self._replied_id < self._last_id else math.inf
            is_looking = header.role == ROLE_LOOKING
            for reply in replies:
                call = self._calls.pop(reply.id, None)
                if call is not None:
                    call.is_looking = is_looking
                    has_progressed |= _complete(call, reply)
                elif reply.id:  # not the probe
                    has_progressed |= _is_progress(reply)
            if has_progressed and not is_looking:
                self._servers.record_service(now)
            if self._exclusive_id and any(reply.id == self._exclusive_id for reply in replies):
                self._exclusive_id = 0
        return has_progressed

    def forget(self, call: Call) -> None:
        """Drops the reply to a call."""
        if self._calls.get(call.id) is call:
            del self._calls[call.id]

    def close(self) -> None:
        """Ends the stream. Calls without a reply fail with its status, or as lost if a proxy has cut it."""
        self._stream.cancel()
        status = self._stream.status
        assert status is not None
        is_cut = status.details.reason is None and not status.is_disconnected and not status.is_violation
        for call in self._calls.values():
            call.is_cut = is_cut
            if is_cut:  # the status of a proxy does not tell what became of the call
                call.set_exception(QuorateError("CONNECTION_LOST", f"a proxy has cut the Channel: {status.message}"))
            else:
                call.set_exception(from_status(status, self._observed))
        self._calls.clear()

    def _record_server(self, server_id: int) -> None:
        if server_id != self.server_id:
            self.server_id = server_id
            self.given_up = self._servers.given_up(server_id)
            self._servers.record_id(server_id)

    def _admit(self, call: Call) -> bool:
        """Returns whether the call can be sent now. Retires the Channel if the call needs another one."""
        total_bytes = self._sent_bytes + OVERHEAD_BYTES_MAX + len(call.request)
        is_full = self._stream.is_from_proxy and self.has_carried_calls and total_bytes > PROXY_BYTES_MAX
        if is_full or call.metadata != self.metadata:
            self.is_retired = True
        if self.is_retired or self._exclusive_id:
            return False
        return len(call.request) <= SHARED_BYTES_MAX or not self._calls

    def _add(self, call: Call, request: Message, now: float) -> None:
        if self._replied_id >= self._last_id:
            self.reply_due = now + call.stall_timeout
        if now < self.reply_due:
            call.record_sending(now, self._transfers.moved_at)
        self._stall_timeout = call.stall_timeout
        call.channel = self
        call.id = self._last_id = self._last_id + 1
        self._calls[call.id] = call
        self._sent_bytes += OVERHEAD_BYTES_MAX + len(call.request)
        if len(call.request) > SHARED_BYTES_MAX:
            self._exclusive_id = call.id
        content = getattr(request.operations.add(id=call.id, timeout_ms=call.timeout_ms()), call.method.operation)
        content.SetInParent()
        content.MergeFromString(call.request)


def _complete(call: Call, reply: Message) -> bool:
    """Returns whether the reply shows that the server works."""
    result = reply.WhichOneof("result")
    if result == call.method.operation:
        call.set_result(getattr(reply, result))
        return True
    if result == "error":
        error = from_message(reply.error)
        error.zxid = reply.zxid or None
        call.set_exception(error)
    else:
        call.set_exception(QuorateError("PROTOCOL", f"the reply to {call.method.operation} has the result {result}"))
    return _is_progress(reply)


def _is_progress(reply: Message) -> bool:
    return not reply.HasField("error") or enum_name(reply.error, "reason").upper() not in NO_PROGRESS
