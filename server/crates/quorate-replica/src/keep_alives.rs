//! `KeepAlives`: gets keep-alives to the leader before they are answered, in batches.
//!
//! The answer to a keep-alive promises that the session lives for its timeout, counted from when the client sent the
//! request. Only a leader expires sessions, so a keep-alive is answered like a linearizable read, after a read index:
//!
//! - A learner reports the session before it asks for the read index, on the same connection. So the leader has
//!   extended the session when it confirms the index. A new leader gets the report again.
//! - The confirmation shows that no later leader was established before. A later one restarts all timeouts.
//! - If the leader has already proposed the expiry of the session, it says so before it confirms the index: see
//!   [`crate::sessions::Sessions::on_touched`].
//!
//! A read index costs all servers more than the keep-alive itself, so keep-alives wait for each other. They do not if
//! that could hurt: when other requests wait behind them, or when half of their session's timeout has passed.

use alloc::vec::Vec;

use quorate_types::SessionId;

use crate::context::Context;
use crate::limits::KEEP_ALIVE_BATCH_MS;
use crate::messages::ToLeader;
use crate::unanswered::{Awaits, LocalRequest, Waiting};

#[derive(Debug, Default)]
pub(crate) struct KeepAlives {
    /// On a learner: the sessions to report before the next read index.
    unreported: Vec<SessionId>,
    /// Whether keep-alives wait for [`Awaits::Batch`].
    has_batch: bool,
    /// The next batch does not wait for `next_batch_ms`.
    is_urgent: bool,
    next_batch_ms: u64,
}

impl KeepAlives {
    /// Notes a keep-alive that has extended its session on this server.
    pub(crate) fn on_heard(&mut self, session: SessionId, cx: &Context) {
        if cx.agreement.is_following() {
            self.unreported.push(session);
        }
    }

    /// Lets a keep-alive wait for the read index of the next batch.
    pub(crate) fn add_to_batch(&mut self, local: LocalRequest, cx: &mut Context) {
        self.has_batch = true;
        self.is_urgent |= cx.pipeline.get_mut(local.outbox).is_some_and(|lane| lane.begin_to_await_batch());
        cx.wait(Awaits::Batch, Waiting::Local(local));
    }

    /// Lets the next batch begin without delay.
    pub(crate) fn hurry(&mut self) {
        self.is_urgent = true;
    }

    /// When the next batch is due, on the monotonic clock.
    pub(crate) fn wake_ms(&self) -> u64 {
        if self.has_batch { self.next_batch_ms } else { u64::MAX }
    }

    /// Requests the read index for the batch, if that is due. Call it before agreement sends the requests of this turn.
    pub(crate) fn flush(&mut self, cx: &mut Context) {
        if self.has_batch && (self.is_urgent || cx.now_ms() >= self.next_batch_ms) {
            self.has_batch = false;
            self.is_urgent = false;
            self.next_batch_ms = cx.now_ms() + KEEP_ALIVE_BATCH_MS;
            for waiting in cx.unanswered.take(Awaits::Batch) {
                if let Waiting::Local(local) = &waiting
                    && let Some(lane) = cx.pipeline.get_mut(local.outbox)
                {
                    lane.awaits_batch = false;
                }
                cx.wait(Awaits::ReadIndex(cx.pipeline.turn), waiting);
            }
        }
        // Any read index covers the keep-alives that wait behind other requests of their lanes.
        if cx.last_asking_turn == cx.pipeline.turn {
            self.report(cx);
        }
    }

    pub(crate) fn report(&mut self, cx: &mut Context) {
        if !self.unreported.is_empty() {
            cx.agreement.send_to_leader(&ToLeader::Touched(core::mem::take(&mut self.unreported)));
        }
    }
}
