//! `Unanswered`: requests that were begun and have to wait, and answers that are not valid yet. Each of them names what
//! it waits for.
//!
//! Not here: requests that only wait for earlier ones of the same client, whose order is that of [`crate::pipeline`].

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use quorate_types::{
    Code, Error, LocalOp, OutboxId, Proposal, Request, Response, Route, ServerId, SessionId, Tag, TenantName, Zxid,
};
use quorate_zab::ConnectionId;

use crate::limits;
use crate::outbox::response_bytes;

/// What a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Awaits {
    /// A leader that can decide the request.
    Leader,
    /// The next batch of keep-alives, which then waits for a read index.
    Batch,
    /// The leader's confirmation of what was committed at the end of this turn (Ongaro, *Consensus: Bridging Theory and
    /// Practice*, 6.4). The leader is asked once, for all requests of a turn.
    ReadIndex(u64),
    /// Until everything up to this zxid is applied.
    Applied(Zxid),
}

#[derive(Debug)]
pub(crate) enum Waiting {
    Write(HeldWrite),
    Local(LocalRequest),
    /// A request for the ownership of a session.
    Claim {
        requester: Requester,
        session: SessionId,
    },
    /// An answer that is valid once everything up to `barrier` is applied, and on an unconfirmed leader only if that
    /// server still leads.
    Answer {
        requester: Requester,
        barrier: Zxid,
        response: Response,
    },
    /// This server's own request, to measure the age of its state.
    Staleness {
        requested_ms: u64,
    },
}

/// A write that no leader has decided.
#[derive(Debug)]
pub(crate) struct HeldWrite {
    pub(crate) requester: Requester,
    pub(crate) request: Request<Proposal>,
    pub(crate) wait_until_ms: u64,
    /// The client's deadline leaves no time for another attempt.
    pub(crate) is_last_attempt: bool,
}

/// When a local request arrived, which determines the read indexes that cover it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Arrival {
    pub(crate) turn: u64,
    /// The last txn that this server knew to be committed.
    pub(crate) commit: Zxid,
    /// The request is a keep-alive whose session was not valid on this server, so the leader has not heard of it. If
    /// this server only has not known the session yet, the keep-alive arrives anew once it does.
    pub(crate) is_unheard: bool,
}

#[cfg(test)]
impl Arrival {
    pub(crate) fn in_turn(turn: u64) -> Arrival {
        Arrival { turn, commit: Zxid::ZERO, is_unheard: false }
    }
}

/// A request that this server answers itself.
#[derive(Debug)]
pub(crate) struct LocalRequest {
    pub(crate) outbox: OutboxId,
    pub(crate) tag: Tag,
    pub(crate) request: Request<LocalOp>,
    pub(crate) wait_until_ms: u64,
    pub(crate) arrival: Arrival,
    /// Set once this request has, or waits for, a read index. `min_zxid` of the request is then at least this index, as
    /// soon as the leader has confirmed it.
    pub(crate) has_read_index: bool,
    /// A later write of the same ordered outbox is applied next, so the request cannot wait.
    pub(crate) is_due: bool,
}

impl LocalRequest {
    pub(crate) fn new(outbox: OutboxId, tag: Tag, request: Request<LocalOp>, arrival: Arrival, now_ms: u64) -> Self {
        let wait_until_ms = request.deadline_ms.min(now_ms + limits::MIN_ZXID_WAIT_MS);
        LocalRequest { outbox, tag, request, wait_until_ms, arrival, has_read_index: false, is_due: false }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Unanswered {
    /// By what they wait for, then in the order of their arrival.
    entries: BTreeMap<(Awaits, u64), Waiting>,
    last_number: u64,
    /// The keys of the entries of this server's clients.
    keys: BTreeMap<(OutboxId, Tag), (Awaits, u64)>,
    /// The keys of the answers for clients of learners, oldest first. Their entries may be gone.
    remote_answers: VecDeque<(Awaits, u64)>,
    requests: Usage,
    /// The requests of each tenant.
    of_tenants: BTreeMap<TenantName, Usage>,
    answer_bytes: usize,
    /// Since when this server has no leader, while other servers may have one.
    leaderless_since_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Usage {
    count: usize,
    bytes: usize,
}

impl HeldWrite {
    pub(crate) fn new(requester: Requester, request: Request<Proposal>, now_ms: u64) -> HeldWrite {
        let remaining_ms = request.deadline_ms.saturating_sub(now_ms);
        let (wait_ms, is_last_attempt) = match requester {
            Requester::Local(..) if remaining_ms > limits::LEADER_WAIT_MS + limits::REFUSAL_MARGIN_MS => {
                (limits::LEADER_WAIT_MS, false)
            }
            Requester::Local(..) => (remaining_ms - limits::REFUSAL_MARGIN_MS.min(remaining_ms / 2), true),
            // An earlier rejection is not needed: if this server stops leading, the learner answers the client.
            Requester::Remote { .. } => (remaining_ms, true),
        };
        HeldWrite { requester, request, wait_until_ms: now_ms.saturating_add(wait_ms), is_last_attempt }
    }
}

impl Waiting {
    /// `None` for this server itself.
    pub(crate) fn requester(&self) -> Option<Requester> {
        match self {
            Waiting::Write(HeldWrite { requester, .. })
            | Waiting::Claim { requester, .. }
            | Waiting::Answer { requester, .. } => Some(*requester),
            Waiting::Local(LocalRequest { outbox, tag, .. }) => Some(Requester::Local(*outbox, *tag)),
            Waiting::Staleness { .. } => None,
        }
    }

    /// The tenant and the memory of a request. `None` for everything else, which is never refused.
    fn request(&self) -> Option<(Option<&TenantName>, usize)> {
        match self {
            Waiting::Write(HeldWrite { request, .. }) => Some((request.caller.tenant.as_ref(), request.memory_bytes())),
            Waiting::Local(LocalRequest { request, .. }) => {
                Some((request.caller.tenant.as_ref(), request.memory_bytes()))
            }
            Waiting::Claim { .. } => Some((None, 0)),
            Waiting::Answer { .. } | Waiting::Staleness { .. } => None,
        }
    }

    fn answer_bytes(&self) -> usize {
        match self {
            Waiting::Answer { response, .. } => size_of::<Waiting>() + response_bytes(response),
            Waiting::Write(_) | Waiting::Local(_) | Waiting::Claim { .. } | Waiting::Staleness { .. } => 0,
        }
    }

    fn wait_until_ms(&self) -> u64 {
        match self {
            Waiting::Write(held) => held.wait_until_ms,
            Waiting::Local(local) => local.wait_until_ms,
            // They end with the leader.
            Waiting::Claim { .. } | Waiting::Answer { .. } | Waiting::Staleness { .. } => u64::MAX,
        }
    }
}

impl Unanswered {
    /// # Errors
    /// If too many requests wait: [`Code::Throttled`], or [`Code::Unavailable`] for a write, so that its client tries
    /// another server.
    pub(crate) fn add(&mut self, awaits: Awaits, waiting: Waiting) -> Result<(), Error> {
        if let Some((tenant, bytes)) = waiting.request() {
            if !self.has_capacity(tenant, bytes) {
                let code = if matches!(waiting, Waiting::Write(_)) { Code::Unavailable } else { Code::Throttled };
                let detail =
                    "too many requests wait here for a leader or a later state; try again, or at another server";
                return Err(Error::new(code, detail));
            }
            self.requests.add(bytes);
            if let Some(tenant) = tenant {
                self.of_tenants.entry(tenant.clone()).or_default().add(bytes);
            }
        }
        self.answer_bytes += waiting.answer_bytes();
        self.last_number += 1;
        let key = (awaits, self.last_number);
        match waiting.requester().and_then(Requester::local) {
            Some(request) => _ = self.keys.insert(request, key),
            None if matches!(waiting, Waiting::Answer { .. }) => self.remote_answers.push_back(key),
            None => {}
        }
        self.entries.insert(key, waiting);
        Ok(())
    }

    pub(crate) fn get(&self, outbox: OutboxId, tag: Tag) -> Option<&Waiting> {
        self.entries.get(self.keys.get(&(outbox, tag))?)
    }

    /// Takes a local request, or the answer to a write if the state at `applied` is sufficient for it.
    pub(crate) fn take_of(&mut self, outbox: OutboxId, tag: Tag, applied: Zxid) -> Option<Waiting> {
        match self.get(outbox, tag)? {
            Waiting::Local(_) => {}
            Waiting::Answer { barrier, .. } if *barrier <= applied => {}
            _ => return None,
        }
        self.remove(self.keys[&(outbox, tag)])
    }

    /// On a leader: takes the next answer for a learner that was decided before the txn `commit` was proposed. That
    /// commit confirms the leader as a read index would.
    pub(crate) fn next_confirmed_answer(&mut self, commit: Zxid) -> Option<Waiting> {
        loop {
            let key = *self.remote_answers.front()?;
            if matches!(self.entries.get(&key), Some(Waiting::Answer { barrier, .. }) if *barrier >= commit) {
                return None;
            }
            self.remote_answers.pop_front();
            if let Some(answer) = self.remove(key) {
                return Some(answer);
            }
        }
    }

    fn remove(&mut self, key: (Awaits, u64)) -> Option<Waiting> {
        let waiting = self.entries.remove(&key)?;
        self.on_taken(&waiting);
        Some(waiting)
    }

    /// Whether another request may wait. Tenants leave room for each other.
    fn has_capacity(&self, tenant: Option<&TenantName>, bytes: usize) -> bool {
        let all = self.requests;
        let count_max = limits::WAITING_REQUESTS_MAX;
        let bytes_max = limits::WAITING_BYTES_MAX;
        let own = tenant.map(|tenant| self.of_tenants.get(tenant).copied().unwrap_or_default());
        all.count < count_max
            && all.bytes + bytes <= bytes_max
            && own.is_none_or(|own| {
                own.count == 0
                    || (own.count < limits::share(count_max, all.count, own.count)
                        && own.bytes + bytes <= limits::share(bytes_max, all.bytes, own.bytes))
            })
    }

    /// Whether no request or answer waits, and none is counted.
    pub(crate) fn is_idle(&self) -> bool {
        (self.requests, self.answer_bytes) == (Usage::default(), 0) && self.of_tenants.is_empty()
    }

    /// Bytes of the answers that are not valid yet.
    pub(crate) fn answer_bytes(&self) -> usize {
        self.answer_bytes
    }

    pub(crate) fn has(&self, awaits: Awaits) -> bool {
        self.entries.range((awaits, 0)..=(awaits, u64::MAX)).next().is_some()
    }

    /// Takes everything that waits for this.
    pub(crate) fn take(&mut self, awaits: Awaits) -> Vec<Waiting> {
        self.take_where((awaits, 0), (awaits, u64::MAX), |_| true).into_iter().map(|(_, waiting)| waiting).collect()
    }

    /// Whether the state at `applied` is sufficient for anything that waits.
    pub(crate) fn has_applied(&self, applied: Zxid) -> bool {
        self.first_applied(applied).is_some()
    }

    /// Takes the next entry for which the state at `applied` is sufficient.
    pub(crate) fn next_applied(&mut self, applied: Zxid) -> Option<Waiting> {
        self.remove(self.first_applied(applied)?)
    }

    fn first_applied(&self, applied: Zxid) -> Option<(Awaits, u64)> {
        let first = (Awaits::Applied(Zxid::ZERO), 0);
        let last = (Awaits::Applied(applied), u64::MAX);
        self.entries.range(first..=last).next().map(|(key, _)| *key)
    }

    /// The turns for which a new leader has to be asked.
    pub(crate) fn turns(&self) -> Vec<u64> {
        let first = (Awaits::ReadIndex(0), 0);
        let last = (Awaits::ReadIndex(u64::MAX), u64::MAX);
        let turns = self.entries.range(first..=last).filter_map(|((awaits, _), _)| match awaits {
            Awaits::ReadIndex(turn) => Some(*turn),
            Awaits::Leader | Awaits::Batch | Awaits::Applied(_) => None,
        });
        let mut turns: Vec<u64> = turns.collect();
        turns.dedup();
        turns
    }

    /// The clients of this server whose writes wait for a leader.
    pub(crate) fn held_writes(&self) -> impl Iterator<Item = (OutboxId, Tag, &HeldWrite)> {
        let held = self.entries.range((Awaits::Leader, 0)..=(Awaits::Leader, u64::MAX));
        held.filter_map(|(_, waiting)| match waiting {
            Waiting::Write(held) => held.requester.local().map(|(outbox, tag)| (outbox, tag, held)),
            _ => None,
        })
    }

    /// The keep-alives that wait.
    pub(crate) fn keep_alives(&self) -> impl Iterator<Item = &LocalRequest> {
        self.entries.values().filter_map(|waiting| match waiting {
            Waiting::Local(local) if matches!(local.request.op, LocalOp::Touch) => Some(local),
            _ => None,
        })
    }

    /// Lets the write that was held last wait at most until `wait_until_ms`, if that write is from `requester`.
    pub(crate) fn limit_wait(&mut self, requester: Requester, wait_until_ms: u64) {
        let last = self.entries.range_mut((Awaits::Leader, 0)..=(Awaits::Leader, u64::MAX)).next_back();
        if let Some((_, Waiting::Write(last))) = last
            && last.requester == requester
        {
            last.wait_until_ms = last.wait_until_ms.min(wait_until_ms);
        }
    }

    /// Shortens the waits of requests once this server is probably cut off. Keep-alives and last attempts wait on,
    /// because their clients gain nothing by an earlier error.
    pub(crate) fn shorten_waits(&mut self, is_leaderless: bool, now_ms: u64) {
        self.leaderless_since_ms = is_leaderless.then(|| self.leaderless_since_ms.unwrap_or(now_ms));
        if self.leaderless_since_ms.is_none_or(|since_ms| now_ms < since_ms + limits::CUT_OFF_AFTER_MS) {
            return;
        }
        for waiting in self.entries.values_mut() {
            let wait_until_ms = match waiting {
                Waiting::Write(held) if !held.is_last_attempt => &mut held.wait_until_ms,
                Waiting::Local(local) if !matches!(local.request.op, LocalOp::Touch) => &mut local.wait_until_ms,
                _ => continue,
            };
            *wait_until_ms = (*wait_until_ms).min(now_ms + limits::CUT_OFF_WAIT_MS);
        }
    }

    pub(crate) fn take_timed_out(&mut self, now_ms: u64) -> Vec<(Awaits, Waiting)> {
        let last = (Awaits::Applied(Zxid(u64::MAX)), u64::MAX);
        self.take_where((Awaits::Leader, 0), last, |waiting| waiting.wait_until_ms() <= now_ms)
    }

    /// Keeps only what can wait for the next leader. Returns the requests of local clients that were refused, or not
    /// decided: none of them has taken effect. All other unanswered writes have an unknown outcome. Ordered outboxes with
    /// such requests are closed already.
    pub(crate) fn on_leader_lost(&mut self, is_open: impl Fn(OutboxId) -> bool) -> BTreeSet<(OutboxId, Tag)> {
        let last = (Awaits::Applied(Zxid(u64::MAX)), u64::MAX);
        let ended = self.take_where((Awaits::Leader, 0), last, |waiting| match waiting {
            // Neither sent to a leader nor proposed. Learners answer their own clients.
            Waiting::Write(held) => !held.requester.local().is_some_and(|(outbox, _)| is_open(outbox)),
            Waiting::Local(_) => false,
            // They depend on a leader that no longer leads.
            Waiting::Claim { .. } | Waiting::Answer { .. } | Waiting::Staleness { .. } => true,
        });
        let refused = ended.into_iter().filter_map(|(_, waiting)| match waiting {
            Waiting::Claim { requester, .. } | Waiting::Answer { requester, response: Err(_), .. } => requester.local(),
            _ => None,
        });
        refused.collect()
    }

    fn take_where(
        &mut self,
        first: (Awaits, u64),
        last: (Awaits, u64),
        is_taken: impl Fn(&Waiting) -> bool,
    ) -> Vec<(Awaits, Waiting)> {
        let taken = self.entries.extract_if(first..=last, |_, waiting| is_taken(waiting));
        let taken: Vec<(Awaits, Waiting)> = taken.map(|((awaits, _), waiting)| (awaits, waiting)).collect();
        for (_, waiting) in &taken {
            self.on_taken(waiting);
        }
        taken
    }

    fn on_taken(&mut self, waiting: &Waiting) {
        self.answer_bytes -= waiting.answer_bytes();
        if let Some(request) = waiting.requester().and_then(Requester::local) {
            self.keys.remove(&request);
        }
        let Some((tenant, bytes)) = waiting.request() else { return };
        self.requests.remove(bytes);
        if let Some(tenant) = tenant
            && let Some(own) = self.of_tenants.get_mut(tenant)
        {
            own.remove(bytes);
            if *own == Usage::default() {
                self.of_tenants.remove(tenant);
            }
        }
    }

    /// The number of requests that wait, and their bytes.
    #[cfg(test)]
    pub(crate) fn requests(&self) -> (usize, usize) {
        (self.requests.count, self.requests.bytes)
    }
}

impl Usage {
    fn add(&mut self, bytes: usize) {
        self.count += 1;
        self.bytes += bytes;
    }

    fn remove(&mut self, bytes: usize) {
        self.count -= 1;
        self.bytes -= bytes;
    }
}

/// The client that gets the answer to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// A client of this server.
    Local(OutboxId, Tag),
    /// A client of the learner `server`. The answer is sent to the learner's replica on `connection`.
    Remote { connection: ConnectionId, server: ServerId, outbox: OutboxId, tag: Tag },
}

impl Requester {
    /// `None` for the client of a learner.
    pub(crate) fn local(self) -> Option<(OutboxId, Tag)> {
        match self {
            Requester::Local(outbox, tag) => Some((outbox, tag)),
            Requester::Remote { .. } => None,
        }
    }

    /// Returns the route that the txn contains, so that the client's server answers once it has applied the txn. `me`
    /// is this server.
    pub(crate) fn route(self, me: ServerId) -> Route {
        match self {
            Requester::Local(outbox, tag) => Route { server: me, outbox, tag },
            Requester::Remote { server, outbox, tag, .. } => Route { server, outbox, tag },
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;

    use quorate_types::Caller;

    use super::*;

    fn local(tag: u64, tenant: Option<&TenantName>) -> Waiting {
        let caller = Caller { tenant: tenant.cloned(), ..Caller::anonymous() };
        let request = Request::new(LocalOp::Sync, Arc::new(caller)).with(LocalOp::Sync);
        let outbox = OutboxId(1);
        let wait_until_ms = 10 * tag;
        let tag = Tag(tag);
        Waiting::Local(LocalRequest {
            outbox,
            tag,
            request,
            wait_until_ms,
            arrival: Arrival::in_turn(1),
            has_read_index: true,
            is_due: false,
        })
    }

    fn tags(waiting: impl IntoIterator<Item = Waiting>) -> Vec<u64> {
        let tag = |waiting| match waiting {
            Waiting::Local(LocalRequest { tag, .. }) => tag.0,
            other => panic!("{other:?}"),
        };
        waiting.into_iter().map(tag).collect()
    }

    #[test]
    fn requests_continue_in_the_order_of_what_they_wait_for() {
        let mut unanswered = Unanswered::default();
        for (tag, zxid) in [(1, 7), (2, 5), (3, 7), (4, 9)] {
            unanswered.add(Awaits::Applied(Zxid(zxid)), local(tag, None)).unwrap();
        }
        unanswered.add(Awaits::ReadIndex(3), local(5, None)).unwrap();
        assert!(!unanswered.has_applied(Zxid(4)) && unanswered.has_applied(Zxid(5)));
        let applied: Vec<Waiting> = core::iter::from_fn(|| unanswered.next_applied(Zxid(8))).collect();
        assert_eq!(tags(applied), [2, 1, 3]);
        assert_eq!((tags(unanswered.take(Awaits::ReadIndex(3))), unanswered.requests().0), ([5].into(), 1));
    }

    #[test]
    fn requests_that_time_out_leave_no_turns() {
        let mut unanswered = Unanswered::default();
        for turn in 1..=3 {
            unanswered.add(Awaits::ReadIndex(turn), local(turn, None)).unwrap();
            unanswered.add(Awaits::ReadIndex(turn), local(turn, None)).unwrap();
        }
        assert_eq!(unanswered.turns(), [1, 2, 3]);
        assert_eq!(tags(unanswered.take_timed_out(20).into_iter().map(|(_, waiting)| waiting)), [1, 1, 2, 2]);
        assert_eq!(unanswered.turns(), [3]);
    }

    #[test]
    fn lost_leader_ends_what_depended_on_it() {
        let mut unanswered = Unanswered::default();
        let client = |tag| Requester::Local(OutboxId(1), Tag(tag));
        let error = Error::new(Code::NoNode, "");
        let answer = |tag, response| Waiting::Answer { requester: client(tag), barrier: Zxid(9), response };
        unanswered.add(Awaits::Applied(Zxid(9)), answer(1, Err(error))).unwrap();
        unanswered.add(Awaits::ReadIndex(2), answer(2, Ok(quorate_types::Reply::Synced))).unwrap();
        unanswered.add(Awaits::ReadIndex(2), local(3, None)).unwrap();
        assert!(unanswered.answer_bytes() > 0);
        assert_eq!(unanswered.on_leader_lost(|_| true), [(OutboxId(1), Tag(1))].into());
        assert_eq!(unanswered.answer_bytes(), 0);
        assert_eq!(tags(unanswered.take(Awaits::ReadIndex(2))), [3]);
    }

    #[test]
    fn tenants_leave_room_for_each_other() {
        let mut unanswered = Unanswered::default();
        let max = limits::WAITING_REQUESTS_MAX;
        let mut fill = |tenant: Option<&str>| {
            let tenant = tenant.map(|name| TenantName::new(name).unwrap());
            (1..).take_while(|tag| unanswered.add(Awaits::Leader, local(*tag, tenant.as_ref())).is_ok()).count()
        };
        assert_eq!([Some("a"), Some("b"), None].map(&mut fill), [max / 2, max / 4, max / 4]);
        assert_eq!(fill(Some("c")), 0);
        unanswered.take(Awaits::Leader);
        assert_eq!(unanswered.requests(), (0, 0));
        assert!(unanswered.of_tenants.is_empty());
    }
}
