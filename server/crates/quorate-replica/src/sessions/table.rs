//! `SessionTable`: the deadline of each session, the local outbox that owns the session, and the local outboxes that
//! are notified when the session ends.
//!
//! The tree contains the open sessions as replicated state. Their deadlines are not replicated: a new leader restarts
//! every timeout (`org.apache.zookeeper.server.SessionTrackerImpl`).
//!
//! Invariant: no session expires before its timeout has passed on a clock that stops while this server is suspended,
//! or leads without hearing from a quorum.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use quorate_tree::GradualMap;
use quorate_types::{Epoch, OutboxId, SessionId};
use smallvec::SmallVec;

use crate::limits::STALL_MS;

/// Size of the buckets in which deadlines are checked, in milliseconds. A session expires at the end of the bucket that
/// contains its deadline.
const BUCKET_MS: u64 = 100;

/// What this server knows about an open session.
#[derive(Clone, Debug, Default)]
struct SessionEntry {
    timeout_ms: u64,
    /// On the clock [`SessionTable::clock_ms`].
    deadline_ms: u64,
    /// Set once the end of the session is proposed: its deadline cannot be extended any more.
    close_reason: Option<CloseReason>,
    /// The bucket in which the deadline is checked; `None` once the deadline was found to have passed.
    bucket: Option<u64>,
    /// Number of [claims](SessionTable::claim) since any other request has extended the session.
    claims: u8,
    /// The time of the first of these claims.
    claimed_ms: u64,
    owner: Option<SessionOwner>,
    /// The outboxes, besides the owner, that are notified when the session ends.
    listeners: SmallVec<[OutboxId; 1]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CloseReason {
    Expired,
    Closed,
}

#[derive(Clone, Debug)]
pub(crate) struct SessionTable {
    sessions: GradualMap<SessionId, SessionEntry>,
    /// The sessions with a [`SessionEntry::bucket`], by that bucket.
    by_bucket: BTreeSet<(u64, SessionId)>,
    /// Monotonic time without the time during which this server was suspended.
    clock_ms: u64,
    /// Sessions whose deadline is at most this have expired.
    expired_ms: u64,
    /// The monotonic time of the last [`SessionTable::advance`].
    last_advance_ms: Option<u64>,
    /// Time that the clock has counted in error. It makes up for that by standing still.
    ahead_ms: u64,
    /// The last argument of [`SessionTable::discount`].
    discounted_ms: u64,
}

impl SessionTable {
    pub(crate) fn new(hash_seed: u64) -> SessionTable {
        SessionTable {
            sessions: GradualMap::new(hash_seed),
            by_bucket: BTreeSet::new(),
            clock_ms: 0,
            expired_ms: 0,
            last_advance_ms: None,
            ahead_ms: 0,
            discounted_ms: 0,
        }
    }

    /// Advances the clock, by at most [`STALL_MS`]. Call it before anything else in a step.
    pub(crate) fn advance(&mut self, monotonic_ms: u64) {
        let passed = monotonic_ms - self.last_advance_ms.unwrap_or(monotonic_ms).min(monotonic_ms);
        self.clock_ms += passed.min(STALL_MS).saturating_sub(self.ahead_ms);
        self.ahead_ms = self.ahead_ms.saturating_sub(passed);
        self.last_advance_ms = Some(monotonic_ms);
    }

    /// Takes the present silence of the quorum off the clock, which has lasted for `silence_ms` so far.
    pub(crate) fn discount(&mut self, silence_ms: u64) {
        self.ahead_ms += silence_ms.saturating_sub(core::mem::replace(&mut self.discounted_ms, silence_ms));
    }

    /// Starts the timeout of a new session, or of any session when this server begins to lead.
    pub(crate) fn start_timeout(&mut self, id: SessionId, timeout_ms: u32) {
        let deadline_ms = self.clock_ms + u64::from(timeout_ms);
        let session = self.sessions.get_or_default(id);
        // The end of the session may have been proposed, and the proposal lost with its leader. Then the timeout starts
        // again, and the session may have left its bucket.
        session.close_reason = None;
        session.claims = 0;
        session.timeout_ms = u64::from(timeout_ms);
        session.deadline_ms = deadline_ms;
        if session.bucket.is_none() {
            session.bucket = Some(bucket(deadline_ms));
            self.by_bucket.insert((bucket(deadline_ms), id));
        }
    }

    /// Extends the deadline of a session. Returns its timeout, or `None` if the session is ending or unknown.
    pub(crate) fn touch(&mut self, id: SessionId) -> Option<u32> {
        let session = self.sessions.get_mut(&id).filter(|session| session.close_reason.is_none())?;
        session.deadline_ms = self.clock_ms + session.timeout_ms;
        session.claims = 0;
        Some(session.timeout_ms as u32)
    }

    /// On a leader: returns whether a client may become the owner of a session.
    ///
    /// A ZooKeeper client claims its session before it can authenticate, and counts the timeout from then. So each
    /// claim that succeeds extends the session. A client without a token must not keep it by reconnecting, so it is
    /// turned away from two thirds of the timeout after its first claim.
    pub(crate) fn claim(&mut self, id: SessionId) -> bool {
        let Some(session) = self.sessions.get_mut(&id).filter(|session| session.close_reason.is_none()) else {
            return true;
        };
        session.claims = session.claims.saturating_add(1);
        if session.claims == 1 {
            session.claimed_ms = self.clock_ms;
        }
        // A second claim may come later: the client's link may have gone silent before it could authenticate.
        let succeeds = session.claims <= 2 || self.clock_ms < session.claimed_ms + session.timeout_ms * 2 / 3;
        if succeeds {
            session.deadline_ms = self.clock_ms + session.timeout_ms;
        }
        succeeds
    }

    pub(crate) fn mark_closing(&mut self, id: SessionId, reason: CloseReason) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.close_reason.get_or_insert(reason);
        }
    }

    /// Whether the end of the session is proposed.
    pub(crate) fn is_closing(&self, id: SessionId) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.close_reason.is_some())
    }

    /// Whether the expiry of the session is proposed.
    pub(crate) fn is_expiring(&self, id: SessionId) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.close_reason == Some(CloseReason::Expired))
    }

    /// Whether half of the session's timeout has passed since its last request to this server.
    pub(crate) fn is_half_over(&self, id: SessionId) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.deadline_ms <= self.clock_ms + session.timeout_ms / 2)
    }

    /// Lets the sessions expire whose deadline passed at least `backlog_ms` ago. Client requests of the last
    /// `backlog_ms` may still wait in the driver.
    pub(crate) fn find_expired(&mut self, backlog_ms: u64) {
        self.expired_ms = self.clock_ms.saturating_sub(backlog_ms.max(self.ahead_ms));
    }

    /// Whether [`SessionTable::next_expired`] has deadlines to check.
    pub(crate) fn has_due(&self) -> bool {
        self.by_bucket.first().is_some_and(|(bucket, _)| bucket * BUCKET_MS <= self.expired_ms)
    }

    /// Returns the next expired session, each once. Passes over at most `alive_max` sessions whose deadline was
    /// extended, and subtracts their number from it.
    pub(crate) fn next_expired(&mut self, alive_max: &mut usize) -> Option<SessionId> {
        let clock_ms = self.expired_ms;
        while *alive_max > 0 && self.has_due() {
            let (_, id) = self.by_bucket.pop_first()?;
            let Some(session) = self.sessions.get_mut(&id) else { continue };
            if session.deadline_ms > clock_ms {
                let next = bucket(session.deadline_ms);
                session.bucket = Some(next);
                self.by_bucket.insert((next, id));
                *alive_max -= 1;
                continue;
            }
            session.bucket = None;
            if session.close_reason.is_none() {
                session.close_reason = Some(CloseReason::Expired);
                return Some(id);
            }
        }
        None
    }

    /// Removes a session that has ended. Returns the reason and the outboxes to notify.
    ///
    /// Only the leader knows the reason for certain, because a txn does not contain it. Other servers assume that a
    /// session has expired if they received none of its requests within the timeout.
    pub(crate) fn remove(&mut self, id: SessionId) -> (CloseReason, SmallVec<[OutboxId; 1]>) {
        let Some(session) = self.sessions.remove(&id) else { return (CloseReason::Closed, SmallVec::new()) };
        if let Some(bucket) = session.bucket {
            self.by_bucket.remove(&(bucket, id));
        }
        let by_deadline = if session.deadline_ms <= self.clock_ms { CloseReason::Expired } else { CloseReason::Closed };
        let mut listeners_and_owner = session.listeners;
        listeners_and_owner.extend(session.owner.map(|owner| owner.outbox));
        (session.close_reason.unwrap_or(by_deadline), listeners_and_owner)
    }

    /// Sets the owner of a session. Returns the previous one if it is another outbox.
    pub(crate) fn set_owner(&mut self, id: SessionId, owner: SessionOwner) -> Option<OutboxId> {
        let previous = self.sessions.get_mut(&id)?.owner.replace(owner)?.outbox;
        (previous != owner.outbox).then_some(previous)
    }

    /// Time until the session expires without further requests, in milliseconds.
    pub(crate) fn remaining_ms(&self, id: SessionId) -> u64 {
        self.sessions.get(&id).map_or(0, |session| session.deadline_ms.saturating_sub(self.clock_ms))
    }

    pub(crate) fn owner(&self, id: SessionId) -> Option<OutboxId> {
        Some(self.sessions.get(&id)?.owner?.outbox)
    }

    /// Removes the owner if it is `outbox`. Returns whether it was.
    pub(crate) fn revoke_owner(&mut self, id: SessionId, outbox: OutboxId) -> bool {
        let owner = self.sessions.get_mut(&id).map(|session| &mut session.owner);
        owner.and_then(|owner| owner.take_if(|owner| owner.outbox == outbox)).is_some()
    }

    /// The sessions that local outboxes own, sorted by id.
    pub(crate) fn owned(&self) -> Vec<(SessionId, SessionOwner)> {
        let mut owned: Vec<_> = self.sessions.iter().filter_map(|(id, session)| Some((*id, session.owner?))).collect();
        owned.sort_unstable_by_key(|(id, _)| *id);
        owned
    }

    /// The owners of sessions with a timeout of at most `timeout_ms`, sorted.
    pub(crate) fn owners_up_to(&self, timeout_ms: u64) -> Vec<OutboxId> {
        let sessions =
            self.sessions.iter().map(|(_, session)| session).filter(|session| session.timeout_ms <= timeout_ms);
        let mut owners: Vec<OutboxId> = sessions.filter_map(|session| Some(session.owner?.outbox)).collect();
        owners.sort_unstable();
        owners
    }

    pub(crate) fn clear(&mut self) {
        self.sessions.clear();
        self.by_bucket.clear();
    }

    /// Adds an outbox to those that are notified when the session ends.
    pub(crate) fn add_listener(&mut self, id: SessionId, outbox: OutboxId) {
        if let Some(session) = self.sessions.get_mut(&id)
            && !session.listeners.contains(&outbox)
        {
            session.listeners.push(outbox);
        }
    }

    /// Whether an outbox of this server owns the session or listens to it.
    pub(crate) fn is_attached(&self, id: SessionId) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.owner.is_some() || !session.listeners.is_empty())
    }

    /// Removes an outbox that was closed, or was attached to another session.
    pub(crate) fn detach(&mut self, id: SessionId, outbox: OutboxId) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.owner = session.owner.filter(|owner| owner.outbox != outbox);
            session.listeners.retain(|listener| *listener != outbox);
        }
    }
}

/// The first bucket that ends no earlier than `deadline_ms`.
fn bucket(deadline_ms: u64) -> u64 {
    deadline_ms.div_ceil(BUCKET_MS)
}

/// A leader's permission to own a session. It is greater than all earlier grants, including those of earlier leaders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Grant {
    pub(crate) epoch: Epoch,
    /// Increases with every grant of this leader.
    pub(crate) number: u64,
}

/// The outbox that owns a session, and its grant. The id of the outbox is unique only within its server.
///
/// A session has at most one owner in the ensemble. An outbox becomes the owner with
/// `LocalOp::AttachSession { exclusive: true }`, which disconnects the previous owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SessionOwner {
    pub(crate) outbox: OutboxId,
    pub(crate) grant: Grant,
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: SessionId = SessionId(5);

    /// Ticks every 50 ms from `from_ms` until `to_ms`, and returns when `ID` expired.
    fn expires_at(sessions: &mut SessionTable, from_ms: u64, to_ms: u64) -> Option<u64> {
        (from_ms..=to_ms).step_by(50).find(|now| {
            sessions.advance(*now);
            sessions.find_expired(0);
            sessions.next_expired(&mut 1).is_some()
        })
    }

    #[test]
    fn session_expires_at_most_one_bucket_after_its_timeout() {
        let mut sessions = SessionTable::new(0);
        sessions.advance(0);
        sessions.start_timeout(ID, 1_000);
        assert_eq!(expires_at(&mut sessions, 50, 900), None);
        assert_eq!(sessions.touch(ID), Some(1_000));
        assert_eq!(expires_at(&mut sessions, 950, 5_000), Some(1_900));
        assert_eq!(sessions.touch(ID), None);
        assert_eq!(expires_at(&mut sessions, 1_950, 5_000), None, "reported once");
        assert_eq!(sessions.remove(ID).0, CloseReason::Expired);
    }

    #[test]
    fn extended_deadlines_are_checked_in_slices() {
        let mut sessions = SessionTable::new(0);
        (1..=ID.0).for_each(|id| sessions.start_timeout(SessionId(id), 100));
        [0, 100].into_iter().for_each(|now| sessions.advance(now));
        (1..ID.0).for_each(|id| _ = sessions.touch(SessionId(id)));
        sessions.find_expired(0);
        assert_eq!((sessions.next_expired(&mut 3), sessions.has_due()), (None, true));
        assert_eq!((sessions.next_expired(&mut 3), sessions.has_due()), (Some(ID), false));
    }

    #[test]
    fn ended_session_leaves_its_bucket() {
        let mut sessions = SessionTable::new(0);
        sessions.start_timeout(ID, 1_000);
        sessions.remove(ID);
        assert!(sessions.by_bucket.is_empty(), "only a leader checks the buckets: other servers would keep the entry");
    }

    #[test]
    fn suspended_time_does_not_expire_sessions() {
        let mut sessions = SessionTable::new(0);
        sessions.advance(0);
        sessions.start_timeout(ID, 1_000);
        assert_eq!(expires_at(&mut sessions, 50, 500), None);
        // A pause of a minute counts as 200 ms.
        assert_eq!(expires_at(&mut sessions, 60_500, 60_750), None);
        assert_eq!(expires_at(&mut sessions, 60_800, 70_000), Some(60_800));
    }

    #[test]
    fn session_expires_again_after_the_proposal_of_its_end_was_lost() {
        for reason in [CloseReason::Closed, CloseReason::Expired] {
            let mut sessions = SessionTable::new(0);
            sessions.advance(0);
            sessions.start_timeout(ID, 1_000);
            sessions.mark_closing(ID, reason);
            assert_eq!(expires_at(&mut sessions, 50, 5_000), None, "its end is proposed");
            // The proposal was lost with a leader; this server leads again.
            sessions.start_timeout(ID, 1_000);
            assert_eq!(expires_at(&mut sessions, 5_050, 7_000), Some(6_000), "{reason:?}");
        }
    }

    #[test]
    fn deadline_tells_why_a_session_has_ended_if_its_end_was_proposed_elsewhere() {
        for (ended_ms, reason) in [(1_700, CloseReason::Closed), (1_800, CloseReason::Expired)] {
            let mut sessions = SessionTable::new(0);
            sessions.advance(0);
            sessions.start_timeout(ID, 1_000);
            (200..=800).step_by(200).for_each(|now| sessions.advance(now));
            assert_eq!(sessions.touch(ID), Some(1_000));
            (900..=ended_ms).step_by(100).for_each(|now| sessions.advance(now));
            assert_eq!(sessions.remove(ID).0, reason);
        }
    }

    #[test]
    fn last_attached_outbox_owns_the_session() {
        let mut sessions = SessionTable::new(0);
        let one = OutboxId(1);
        let two = OutboxId(2);
        sessions.start_timeout(ID, 1_000);
        let owner = |outbox| SessionOwner { outbox, grant: Grant::default() };
        assert_eq!(sessions.set_owner(ID, owner(one)), None);
        assert_eq!(sessions.set_owner(ID, owner(one)), None);
        assert_eq!(sessions.set_owner(ID, owner(two)), Some(one));
        sessions.detach(ID, one);
        sessions.add_listener(ID, one);
        sessions.add_listener(ID, one);
        assert_eq!(sessions.remove(ID).1.as_slice(), [one, two]);
    }
}
