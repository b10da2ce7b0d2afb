//! SessionPromise, OneHolder, NotApplied: what the contenders for a lock were told holds. No session expires while its
//! client counts on it, two clients never believe that they hold the lock, and a write that was reported as not applied
//! never takes effect.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_types::{Change, ChangeKind, SessionId};

/// The ephemeral znode that the contenders create.
pub(crate) const LOCK: &str = "/e/lock";

/// Clocks count whole milliseconds.
const TOLERANCE_US: u64 = 2_000;

#[derive(Default)]
pub(crate) struct Promises {
    /// How much faster than the clients' clocks a server's may be, in parts per million.
    drift: u64,
    /// Until when the client of each session counts on it.
    alive_until_us: BTreeMap<SessionId, u64>,
    ended_us: BTreeMap<SessionId, u64>,
    /// The sessions that have acquired the lock, and have not begun to release it.
    holders: BTreeSet<SessionId>,
    /// By the data of a creation of the lock: whether it was applied, or was reported as not applied.
    is_applied: BTreeMap<Bytes, bool>,
    pub(crate) acquired: u64,
}

impl Promises {
    pub(crate) fn new(drift: u64) -> Promises {
        Promises { drift, ..Promises::default() }
    }

    /// A request has succeeded that opens a session, attaches it or keeps it alive.
    pub(crate) fn on_kept_alive(&mut self, session: SessionId, sent_us: u64, timeout_us: u64) {
        let until_us = sent_us + timeout_us * 1_000_000 / (1_000_000 + self.drift) - TOLERANCE_US;
        let alive_until_us = self.alive_until_us.entry(session).or_default();
        *alive_until_us = until_us.max(*alive_until_us);
        self.check_session(session);
    }

    /// The end of a session is committed. Contenders never close theirs.
    pub(crate) fn on_session_ended(&mut self, session: SessionId, now_us: u64) {
        self.ended_us.insert(session, now_us);
        self.check_session(session);
    }

    fn check_session(&self, session: SessionId) {
        if let (Some(until_us), Some(ended_us)) = (self.alive_until_us.get(&session), self.ended_us.get(&session)) {
            let early_us = until_us.saturating_sub(*ended_us);
            assert!(early_us == 0, "SessionPromise: {session} expires {early_us} us before its keep-alive runs out");
        }
    }

    pub(crate) fn on_acquired(&mut self, session: SessionId, now_us: u64) {
        self.acquired += 1;
        self.holders.insert(session);
        let believers: Vec<_> = self.holders.iter().filter(|holder| self.alive_until_us[holder] > now_us).collect();
        assert!(believers.len() <= 1, "OneHolder: {believers:?} hold the lock");
    }

    pub(crate) fn on_release(&mut self, session: SessionId) {
        self.holders.remove(&session);
    }

    pub(crate) fn on_not_applied(&mut self, token: Bytes) {
        self.set_outcome(token, false);
    }

    pub(crate) fn on_commit(&mut self, change: &Change) {
        if change.path == LOCK && change.kind == ChangeKind::Created {
            self.set_outcome(change.data.clone().expect("the lock has data"), true);
        }
    }

    fn set_outcome(&mut self, token: Bytes, is_applied: bool) {
        let earlier = self.is_applied.insert(token.clone(), is_applied);
        assert!(earlier != Some(!is_applied), "NotApplied: {token:?} was reported as not applied, and is applied");
        assert!(earlier.is_none(), "AckedWrites: {token:?} is applied twice");
    }
}
