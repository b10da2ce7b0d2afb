//! `Delay`: a time in which a client's pings stand behind a large request, or behind replies that it has yet to read.
//!
//! A client gives up after two thirds of its timeout without a packet, so the connection pings in its place. The reply
//! promises that the session lives, and is sent only after the leader has confirmed that. The client may be dead, or
//! this server stuck, so all of this ends one timeout after the last reply to a request.
//!
//! Only a delay that the server causes is a grace period. While the server waits for the client to read, it pings only
//! when the client has just taken bytes. So a frozen client loses its session, and its locks, after one timeout.
//!
//! At the far end of a slow link, a proxy can go on taking bytes for a frozen client. So a client whose pings the
//! server would see also has to send something.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use quorate_jute::ReplyHeader;
use quorate_jute::response::PING_XID;
use quorate_types::{LocalOp, Request};
use tokio::time::{Instant, Sleep};

use super::{ClientConnection, OUTSTANDING_MAX};
use crate::credentials;
use crate::output::Output;

/// When a delay begins, the client's last packet can be a third of its timeout old. So less than a third is left.
const PINGS_PER_TIMEOUT: u32 = 4;

/// Limits the pings for bytes of the client. It is high, because a late ping lets a frozen session last longer.
const ARRIVAL_PINGS_PER_TIMEOUT: u32 = 20;

pub(super) struct Delay {
    /// The first pending request, and since when it is the first.
    first: (u64, Instant),
    next_ping: Pin<Box<Sleep>>,
    /// Bytes of the client have arrived since the last ping.
    has_arrivals: bool,
    /// Tells whether the session was extended.
    ping: Option<BoxFuture<'static, bool>>,
}

impl<I> ClientConnection<I> {
    /// Whether the connection has as many requests as it can take.
    fn is_full(&self) -> bool {
        !self.outgoing.is_empty() || self.pending.len() >= OUTSTANDING_MAX
    }

    fn is_unread(&self) -> bool {
        self.received.awaits_reservation() || self.is_full() && !self.unsent.is_empty()
    }

    /// Whether the server causes this delay, and has not done so for a whole timeout.
    fn is_grace_period(&self, delay: &Delay) -> bool {
        let waits_for_client = self.unsent.backlog_bytes() > 0 && !self.received.awaits_reservation();
        !waits_for_client && delay.first.1.elapsed() < self.session.timeout
    }

    /// Whether the client's silence does not count now, because the connection is not read.
    pub(super) fn is_unheard(&self) -> bool {
        self.delay.as_ref().is_some_and(|delay| self.is_unread() && self.is_grace_period(delay))
    }

    /// Whether to ping for a client that has just taken bytes.
    fn is_ping_due(&self, delay: &Delay, now: Instant) -> bool {
        let interval = self.session.timeout / PINGS_PER_TIMEOUT;
        let pinged_at = delay.next_ping.deadline() - interval;
        if delay.has_arrivals {
            return now >= pinged_at + self.session.timeout / ARRIVAL_PINGS_PER_TIMEOUT;
        }
        let is_reading_ahead = !self.outgoing.is_empty();
        // kazoo sends nothing while it reads one reply.
        let is_long_reply = now >= delay.first.1 + interval;
        let should_be_heard = is_reading_ahead && self.received.expects_pings() && !is_long_reply;
        !should_be_heard && now >= pinged_at + interval
    }

    /// Begins, continues or ends the delay. Adds to `output` only if all earlier output is written.
    pub(super) fn poll_delay(&mut self, output: &mut Output, cx: &mut Context<'_>) {
        let is_reading = self.unsent.take_progress();
        let has_arrivals = self.received.take_progress();
        let is_delayed = self.is_unread() || self.received.has_large_requests();
        // The delay of a full connection goes on between two batches of replies, or its timer would never fire.
        let has_ended = !is_delayed && !self.is_full();
        if has_ended || self.is_closing || !self.api.config.logins.admit(&self.caller.identities) {
            if self.delay.take().is_some() {
                self.receiver.set_unheard(false);
            }
            return;
        }
        let now = Instant::now();
        let interval = self.session.timeout / PINGS_PER_TIMEOUT;
        let first = (self.first_tag, now);
        let begin = || {
            let next_ping = Box::pin(tokio::time::sleep(interval));
            Box::new(Delay { first, next_ping, has_arrivals: false, ping: None })
        };
        let mut delay = self.delay.take().unwrap_or_else(begin);
        if delay.first.0 != self.first_tag {
            delay.first = first;
        }
        delay.has_arrivals |= has_arrivals;
        let waited = now - delay.first.1;
        let is_grace_period = is_delayed && self.is_grace_period(&delay);
        if is_reading && self.is_ping_due(&delay, now)
            || is_grace_period && delay.next_ping.as_mut().poll(cx).is_ready()
        {
            delay.next_ping.as_mut().reset(now + interval);
            delay.has_arrivals = false;
            delay.ping.get_or_insert_with(|| self.ping());
            // The next call polls the new time.
            cx.waker().wake_by_ref();
        }
        if let Some(Poll::Ready(is_extended)) = delay.ping.as_mut().map(|ping| ping.as_mut().poll(cx)) {
            delay.ping = None;
            if is_extended && waited >= interval && self.unsent.is_empty() {
                let header = ReplyHeader { xid: PING_XID, zxid: self.zxid, error: 0 };
                output.put_frame(|output| header.encode(&mut output.encoded));
                self.stats.sent += 1;
            }
        }
        self.delay = Some(delay);
        self.receiver.set_unheard(self.is_unheard());
    }

    /// Extends the session with a call, which does not wait for the requests in the outbox.
    fn ping(&self) -> BoxFuture<'static, bool> {
        let Some(secret) = self.session.secret else { return Box::pin(std::future::ready(true)) };
        let handles = Arc::clone(&self.api.handles);
        let request = Request {
            session: Some((self.session.id, secret)),
            deadline_ms: handles.inbox.deadline_ms(self.session.timeout / PINGS_PER_TIMEOUT),
            ..Request::new(LocalOp::Touch, credentials::keep_alive_caller(&self.caller, self.is_resumed))
        };
        Box::pin(async move { handles.inbox.call(request).await.response.is_ok() })
    }
}
