"""`Lane`: the calls of one kind on one link. They take one Channel after another, or unary RPCs."""

from __future__ import annotations

import logging
import math
import time

from quorate_client.errors import from_status
from quorate_client.observed_state import ObservedState
from quorate_client.transport.call import Call
from quorate_client.transport.channel import Channel
from quorate_client.transport.link import Link
from quorate_client.transport.reactor import Reactor
from quorate_client.transport.status import Status
from quorate_client.transport.unary import Unary

PROBE_TIMEOUT = 0.5
"""Time in seconds without a reply to the probe after which a proxy is taken to hold the stream back."""

PROBE_INTERVAL = 60.0
"""Minimum time in seconds between probes while calls are unary."""

IDLE_MAX = 30.0
"""Time in seconds without a call after which a Channel is retired. Proxies cut idle streams after a minute."""

log = logging.getLogger("quorate_client")


class Fallback:
    """Whether the calls of a link are unary RPCs. Its lanes share this."""

    def __init__(self) -> None:
        self.is_active = False
        self._probed_at = 0.0

    def activate(self, reason: str) -> None:
        if not self.is_active:
            log.debug("calls are unary reason=%s", reason)
            self.is_active, self._probed_at = True, time.monotonic()

    def claim_probe(self) -> bool:
        """Returns whether it is time for another probe, which the caller then sends."""
        is_due = time.monotonic() - self._probed_at >= PROBE_INTERVAL
        if is_due:
            self._probed_at = time.monotonic()
        return is_due


class Lane:
    def __init__(self, reactor: Reactor, link: Link, fallback: Fallback, observed: ObservedState) -> None:
        self.replied_at = -math.inf
        """Time of the last reply on a Channel that has shown that the server works."""
        self._reactor = reactor
        self._link = link
        self._fallback = fallback
        self._observed = observed
        self._waiting: dict[Call, None] = {}  # not sent yet, in order
        self._channel: Channel | None = None

    @property
    def reply_due(self) -> float:
        """When the Channel that takes the next call has to send a reply that it owes. For any thread."""
        channel = self._channel
        return math.inf if channel is None or channel.is_retired else channel.reply_due

    def add(self, call: Call) -> None:
        """Sends the call together with all others that arrive before the reactor sleeps."""
        self._waiting[call] = None
        call.forget = self._forget
        self._reactor.defer(self.advance)

    def retire_channel(self, failed: Call) -> None:
        """Retires the Channel if it has carried the call, or has kept it waiting behind a reply that is overdue.

        If the call has got no reply at all, gives up the server of the Channel, also if that has ended meanwhile.
        """
        channel, culprit = self._channel, failed.channel
        if channel is not None and (channel is failed.channel or channel.reply_due <= time.monotonic()):
            channel.is_retired = True
            self._reactor.defer(self.advance)
            culprit = channel
        if failed.is_abandoned and isinstance(culprit, Channel):
            self._link.servers.give_up(culprit.server_id)

    def try_channels_again(self) -> None:
        """Forgets a failed probe."""
        self._fallback.is_active = False
        if self._channel is not None and self._channel.is_overdue:
            self._close(self._channel)

    def advance(self) -> None:
        """Does what is possible after any change: completes calls, replaces the Channel, and sends waiting calls."""
        if self._channel is not None:
            self._serve(self._channel)
        if not self._waiting:
            return
        first = next(iter(self._waiting))
        if not self._link.is_usable:
            self._fail(list(self._waiting), Status.of_disconnection("the connection is closed", is_unsent=True))
        elif self._fallback.is_active or (self._channel is not None and self._channel.is_overdue):
            if self._channel is None and self._fallback.claim_probe():
                self._open(first)
            self._send_unary()
        elif self._channel is None:
            self._open(first)

    def _serve(self, channel: Channel) -> None:
        was_confirmed = channel.is_confirmed
        if channel.receive():
            self.replied_at = time.monotonic()
        if channel.status is not None:
            self._close(channel)
            # Otherwise, a peer that ends each stream right after the probe would get new ones without a pause.
            if not channel.is_confirmed or (self._waiting and not channel.has_carried_calls):
                self._on_refused(channel, channel.status)
            return
        if channel.is_confirmed and not was_confirmed:
            self._fallback.is_active = False
        if not self._link.is_usable or channel.given_up.is_done:
            channel.is_retired = True
        elif self._waiting and channel.is_confirmed and not self._fallback.is_active:
            channel.send(self._waiting)
        if channel.is_retired and channel.is_idle:
            self._close(channel)

    def _on_refused(self, channel: Channel, status: Status) -> None:
        if status.is_disconnected or status.details.reason not in (None, "QUOTA_EXCEEDED"):
            self._fail([call for call in self._waiting if call.metadata == channel.metadata], status)
        else:
            self._fallback.activate(status.message)

    def _open(self, first: Call) -> None:
        self._channel = Channel(self._link, first.metadata, self._observed, self.advance)
        self._reactor.set_timer(self._on_timer, PROBE_TIMEOUT)

    def _close(self, channel: Channel) -> None:
        channel.close()
        self._channel = None
        self._reactor.cancel_timer(self._on_timer)

    def _on_timer(self) -> None:
        channel = self._channel
        if channel is None:
            return
        if not channel.is_confirmed:
            patience = self._link.transfers.postpone(channel.used_at + PROBE_TIMEOUT, PROBE_TIMEOUT) - time.monotonic()
            if patience > 0:
                self._reactor.set_timer(self._on_timer, patience)
                return
            channel.is_overdue = True  # the stream stays open for a late reply
            self._fallback.activate("the probe has no reply")
        remaining = channel.used_at + IDLE_MAX - time.monotonic()
        if remaining > 0:
            self._reactor.set_timer(self._on_timer, remaining)
        else:
            channel.is_retired = True
        self.advance()

    def _send_unary(self) -> None:
        for call in self._waiting:
            if call.claim():
                call.record_sending(time.monotonic(), self._link.transfers.moved_at)
                Unary(self._link, call, self._observed)
        self._waiting.clear()

    def _fail(self, calls: list[Call], status: Status) -> None:
        for call in calls:
            del self._waiting[call]
            error = from_status(status, self._observed)
            error.stated_maybe_applied = False
            call.set_exception(error)

    def _forget(self, call: Call) -> None:
        self._waiting.pop(call, None)
        if self._channel is not None:
            self._channel.forget(call)
        self._reactor.defer(self.advance)
