//! `Staleness`: measures how old the state of this server may be, and decides which reads the server may serve from it.
//!
//! ZooKeeper promises that a client sees a change within a bounded time, or notices an outage. A server cannot know the
//! age of its state by itself: it may have just started, or been disconnected or suspended, or its disk may be slow. So
//! it regularly requests a read index from its leader, as for a linearizable read. Once everything up to that index is
//! applied, the state is as new as the request. While its state may be too old, a server uses a read index for every
//! non-`LOCAL` read, and closes the connections of clients that expect notifications.

use quorate_types::{Consistency, LocalOp, Request, WatchOp, Zxid};

use crate::agreement::Serving;
use crate::context::Context;
use crate::limits::STALL_MS;
use crate::unanswered::{Awaits, Waiting};

/// Number of read index requests within the maximum staleness.
const REFRESHES_PER_MAX: u64 = 4;

#[derive(Debug)]
pub(crate) struct Staleness {
    max_ms: u64,
    /// The state contains everything that was committed at this time; `None` if that is unknown.
    as_of_ms: Option<u64>,
    /// A read index, and the time of its request. Once the read index is applied, the state contains everything that
    /// was committed at that time.
    expected: Option<(Zxid, u64)>,
    /// Time of the last request for a read index; `None` if a new one is due.
    requested_ms: Option<u64>,
    /// Whether the state was current at the end of the last turn.
    was_current: bool,
    /// Whether this server has begun without data, and has not been current yet. Any znode could be missing.
    is_filling: bool,
    /// Since when the state may be too old, while clients still expect a current one.
    stale_since_ms: Option<u64>,
    /// When this server last lost its leader, or its leadership.
    leader_lost_ms: u64,
    /// The end of the last turn, and of the last turn that followed a pause of this process.
    flushed_ms: u64,
    resumed_ms: u64,
}

impl Staleness {
    pub(crate) fn new(max_ms: u64) -> Staleness {
        let as_of_ms = None;
        let expected = None;
        let requested_ms = None;
        let stale_since_ms = None;
        let leader_lost_ms = 0;
        let flushed_ms = 0;
        let resumed_ms = 0;
        Staleness {
            max_ms,
            as_of_ms,
            expected,
            requested_ms,
            was_current: false,
            is_filling: false,
            stale_since_ms,
            leader_lost_ms,
            flushed_ms,
            resumed_ms,
        }
    }

    fn is_current(&self, now_ms: u64) -> bool {
        self.as_of_ms.is_some_and(|as_of_ms| now_ms <= as_of_ms + self.max_ms)
    }

    /// Whether the state may be too old for a request, so that the request needs a read index.
    pub(crate) fn is_too_old_for(&self, request: &Request<LocalOp>, cx: &Context) -> bool {
        match request.op {
            // Only the leader knows whether the session is alive: see `keep_alives`.
            LocalOp::Touch => true,
            LocalOp::Watch(WatchOp::Cancel(_) | WatchOp::RemoveWatches { .. } | WatchOp::UpdateCaller)
            | LocalOp::Status
            | LocalOp::Inspect(_) => false,
            _ if self.is_current(cx.now_ms()) => false,
            LocalOp::Tenants(_) | LocalOp::Snapshot => request.consistency != Consistency::Local,
            _ => request.consistency != Consistency::Local || self.is_filling || cx.tree.applied() == Zxid::ZERO,
        }
    }

    /// Requests a read index from the leader, if that is due.
    pub(crate) fn refresh(&mut self, cx: &mut Context) {
        let now_ms = cx.now_ms();
        if cx.agreement.is_standalone_leader() {
            self.on_read_index(cx.tree.applied(), now_ms);
        } else if cx.agreement.serving() != Serving::No && self.is_refresh_due(now_ms) {
            self.requested_ms = Some(now_ms);
            cx.wait(Awaits::ReadIndex(cx.pipeline.turn), Waiting::Staleness { requested_ms: now_ms });
        }
        self.on_applied(cx.tree.applied());
    }

    pub(crate) fn on_leader_found(&mut self, cx: &mut Context) {
        self.requested_ms = None;
        self.refresh(cx);
    }

    pub(crate) fn on_leader_lost(&mut self, now_ms: u64) {
        self.leader_lost_ms = now_ms;
    }

    /// For how long no leader may have heard from this server; `None` if that is a short time, or if it answers no
    /// reads anyway.
    pub(crate) fn isolated_ms(&self, cx: &Context) -> Option<u64> {
        let silence_ms = cx.agreement.zab.silence_ms();
        let limit_ms = cx.config.timing.sync_limit_ms;
        if cx.agreement.serving() != Serving::No {
            // Agreement may be more patient than the sessions can afford.
            return (silence_ms >= limit_ms).then_some(silence_ms);
        }
        let as_of_ms = self.as_of_ms?;
        // Unless this server was paused, it has noticed the loss within the limit.
        let last_contact_ms = match self.resumed_ms > as_of_ms {
            true => as_of_ms,
            false => self.leader_lost_ms.saturating_sub(silence_ms.max(limit_ms)).max(as_of_ms),
        };
        Some(cx.now_ms().saturating_sub(last_contact_ms))
    }

    fn is_refresh_due(&self, now_ms: u64) -> bool {
        self.requested_ms.is_none_or(|requested_ms| now_ms >= requested_ms + self.max_ms / REFRESHES_PER_MAX)
    }

    /// Stores a confirmed read index: the state at `zxid` contains everything that was committed at `requested_ms`.
    pub(crate) fn on_read_index(&mut self, zxid: Zxid, requested_ms: u64) {
        // An earlier read index that is not applied yet is kept, because it is applied first.
        self.expected.get_or_insert((zxid, requested_ms));
    }

    fn on_applied(&mut self, zxid: Zxid) {
        if let Some((_, requested_ms)) = self.expected.take_if(|(expected, _)| *expected <= zxid) {
            self.as_of_ms = self.as_of_ms.max(Some(requested_ms));
        }
    }

    pub(crate) fn flush(&mut self, applied: Zxid, now_ms: u64) {
        self.on_applied(applied);
        self.was_current = self.is_current(now_ms);
        self.is_filling = (self.is_filling || applied == Zxid::ZERO) && !self.was_current;
        if now_ms > core::mem::replace(&mut self.flushed_ms, now_ms) + STALL_MS {
            self.resumed_ms = now_ms;
        }
    }

    pub(crate) fn was_current(&self) -> bool {
        self.was_current
    }

    /// Returns `true`, once, when clients that expect a current state have to be disconnected. If this server was only
    /// suspended, its state is soon current again, so there is time for one more read index first.
    pub(crate) fn take_due_disconnect(&mut self, now_ms: u64) -> bool {
        if self.as_of_ms.is_none() || self.is_current(now_ms) {
            self.stale_since_ms = None;
            return false;
        }
        let since_ms = *self.stale_since_ms.get_or_insert(now_ms);
        let is_due = now_ms >= since_ms + self.max_ms / REFRESHES_PER_MAX;
        if is_due {
            self.as_of_ms = None;
            self.stale_since_ms = None;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_is_as_new_as_the_applied_read_index() {
        let mut staleness = Staleness::new(1_000);
        assert!(!staleness.is_current(0), "the age is unknown");
        staleness.on_read_index(Zxid(5), 100);
        staleness.on_applied(Zxid(4));
        assert!(!staleness.is_current(100), "it is not applied");
        staleness.on_read_index(Zxid(9), 400);
        staleness.on_applied(Zxid(5));
        assert!(staleness.is_current(1_100) && !staleness.is_current(1_101));
        staleness.on_read_index(Zxid(9), 800);
        staleness.on_applied(Zxid(20));
        assert!(staleness.is_current(1_800) && !staleness.is_current(1_801));
    }

    #[test]
    fn clients_are_disconnected_once_after_another_read_index_request() {
        let mut staleness = Staleness::new(1_000);
        assert!(!staleness.take_due_disconnect(9_000), "it was never current");
        staleness.on_read_index(Zxid(1), 9_000);
        staleness.on_applied(Zxid(1));
        assert!(!staleness.take_due_disconnect(10_000));
        assert!(!staleness.take_due_disconnect(10_050), "the server may have been suspended");
        assert!(!staleness.take_due_disconnect(10_250));
        staleness.on_read_index(Zxid(1), 10_250);
        staleness.on_applied(Zxid(1));
        assert!(!staleness.take_due_disconnect(10_300), "it was suspended");
        assert!(!staleness.take_due_disconnect(11_300));
        assert!(staleness.take_due_disconnect(11_550));
        assert!(!staleness.take_due_disconnect(11_600), "once");
    }
}
