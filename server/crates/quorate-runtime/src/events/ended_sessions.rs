//! `EndedSessions`: the recent ends of sessions.
//!
//! Each tenant has a queue of its own for each cause, so that neither the sessions of another tenant nor orderly closes
//! push out an expiry. Only if all queues together are too large does one lose an entry because of others, and then it
//! is the largest. Evicted entries are still counted: after 100,000 expiries, an operator sees ten and the number of
//! the rest.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_proto::peer::v1::EventsQuestion;
use quorate_proto::v1::{ClusterEvent, ListEventsResponse};
use quorate_replica::decision::{EndCause, EndedSession, Ephemeral};
use quorate_tree::LockRole;
use quorate_types::{Now, TenantId, TenantName, Zxid};

use super::session_event::{self, Viewer};

/// Maximum memory of one queue: some 600 sessions with one lock each.
const QUEUE_BYTES_MAX: usize = 256 * 1024;

/// Maximum memory of all queues.
const BYTES_MAX: usize = 4 * 1024 * 1024;

/// Approximate memory of a queue without entries.
const QUEUE_BYTES: usize = 256;

/// Maximum number of sessions in a list.
const LISTED_MAX: usize = 100;

/// Maximum memory of the sessions in a list, which has each path twice. Far below the limit for an answer to a query.
const LISTED_BYTES_MAX: usize = 256 * 1024;

/// Maximum number of sessions from one queue in a list without a filter.
const LISTED_OF_QUEUE_MAX: usize = 10;

/// Evicted entries are counted together if they are at most this far apart.
const BURST_GAP_MS: u64 = 600_000;

#[derive(Default)]
pub(super) struct EndedSessions {
    queues: BTreeMap<Key, Queue>,
    /// Each queue with its memory.
    by_size: BTreeSet<(usize, Key)>,
    bytes: usize,
    /// The last [`Queue::evicted_through`] of the queues with holdings that were removed.
    evicted_through: Zxid,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    tenant: Option<(TenantId, TenantName)>,
    cause: &'static str,
    /// Whether the sessions had ephemerals, besides places in the queues of locks.
    has_holdings: bool,
    /// Only a list with a filter has these sessions.
    is_routine: bool,
}

#[derive(Default)]
struct Queue {
    /// The oldest first, each with the monotonic time of its arrival.
    entries: VecDeque<(u64, EndedSession)>,
    bytes: usize,
    /// The last burst of evicted entries, and the arrival of the last one.
    evicted: Option<(u64, Omitted)>,
    /// The txn of the last evicted entry.
    evicted_through: Zxid,
}

/// Sessions that are only counted.
#[derive(Clone, Copy)]
struct Omitted {
    count: u64,
    first_time_ms: i64,
    time_ms: i64,
}

impl EndedSessions {
    pub(super) fn add(&mut self, session: EndedSession, now: Now) {
        let waits = session.ephemerals.iter().filter(|ephemeral| is_waiter(ephemeral)).count();
        let has_holdings = session.ephemeral_count as usize > waits;
        // If the cause is unknown here, the leader lists the session.
        let is_routine = session.cause == EndCause::Unknown || may_be_orderly(&session.cause) && !has_holdings;
        let key = Key { tenant: session.tenant.clone(), cause: (&session.cause).into(), has_holdings, is_routine };
        self.change(&key, |queue| {
            queue.bytes += bytes_of(&session);
            queue.entries.push_back((now.monotonic_ms, session));
        });
        while self.queues.get(&key).is_some_and(|queue| queue.bytes > QUEUE_BYTES_MAX && queue.entries.len() > 1) {
            self.change(&key, Queue::evict_oldest);
        }
        while self.bytes > BYTES_MAX
            && let Some((_, largest)) = self.by_size.last().cloned()
        {
            self.change(&largest, Queue::evict_oldest);
        }
    }

    /// Changes a queue, and keeps the sizes up to date.
    fn change(&mut self, key: &Key, change: impl FnOnce(&mut Queue)) {
        let queue = self.queues.entry(key.clone()).or_default();
        if self.by_size.remove(&(queue.bytes, key.clone())) {
            self.bytes -= QUEUE_BYTES + queue.bytes;
        }
        change(queue);
        if queue.entries.is_empty() {
            if key.has_holdings {
                self.evicted_through = self.evicted_through.max(queue.evicted_through);
            }
            self.queues.remove(key);
        } else {
            self.by_size.insert((queue.bytes, key.clone()));
            self.bytes += QUEUE_BYTES + queue.bytes;
        }
    }

    /// Whether the txn at `zxid` is certainly none of the added ends of sessions with holdings. With a `tenant`, the
    /// sessions of other tenants do not matter.
    pub(super) fn excludes(&self, zxid: Zxid, tenant: Option<&TenantName>) -> bool {
        let matters = |key: &Key| {
            let is_of_other = key.tenant.as_ref().zip(tenant).is_some_and(|((_, name), own)| name != own);
            key.has_holdings && !is_of_other
        };
        let may_have_it = |queue: &Queue| {
            zxid <= queue.evicted_through
                || queue.entries.binary_search_by_key(&zxid, |(_, session)| session.zxid).is_ok()
        };
        zxid > self.evicted_through && !self.queues.iter().any(|(key, queue)| matters(key) && may_have_it(queue))
    }

    /// Lists the sessions that have ended since a monotonic time.
    pub(super) fn list(&self, question: &EventsQuestion, viewer: &Viewer, since_ms: u64) -> ListEventsResponse {
        let has_filter = question.session_id != 0 || !question.path.is_empty();
        let matches = |session: &EndedSession| {
            // Clients that poll a lock give up their places all the time.
            let is_news = |ephemeral: &Ephemeral| !is_waiter(ephemeral) || !may_be_orderly(&session.cause);
            let is_wanted = |ephemeral: &Ephemeral| is_news(ephemeral) && viewer.sees_below(ephemeral, &question.path);
            (question.session_id == 0 || question.session_id == session.id.0)
                && (question.path.is_empty() || session.ephemerals.iter().any(is_wanted))
        };
        let mut omitted: BTreeMap<&str, Omitted> = BTreeMap::new();
        let mut omit = |cause, more: Omitted| {
            omitted.entry(cause).and_modify(|before| before.add(more)).or_insert(more);
        };
        // Each with its rank in its queue: the queues take turns, so that a long one hides no other.
        let mut found = Vec::new();
        for (key, queue) in &self.queues {
            let is_skipped = match question.session_id {
                0 if has_filter => key.is_routine && !key.has_holdings,
                0 => key.is_routine,
                _ => false,
            };
            if is_skipped || !viewer.sees_tenant(key.tenant.as_ref()) {
                continue;
            }
            if let Some((at_ms, evicted)) = queue.evicted
                && at_ms >= since_ms
            {
                omit(key.cause, evicted);
            }
            let recent = queue.entries.iter().rev().take_while(|(at_ms, _)| *at_ms >= since_ms);
            let sessions = recent.map(|(_, session)| session).filter(|session| matches(session));
            found.extend(sessions.enumerate());
        }
        found.sort_by_key(|(rank, session)| (*rank, Reverse(session.zxid)));
        let mut listed = Vec::new();
        let mut bytes = 0;
        for (rank, session) in found {
            if (has_filter || rank < LISTED_OF_QUEUE_MAX) && listed.len() < LISTED_MAX && bytes < LISTED_BYTES_MAX {
                bytes += bytes_of(session);
                listed.push(session);
            } else {
                omit((&session.cause).into(), Omitted::of(session));
            }
        }
        listed.sort_by_key(|session| session.zxid);
        let mut response = ListEventsResponse::default();
        if has_filter {
            response.complete_since_ms = omitted.values().map(|omitted| omitted.time_ms).max();
        } else {
            response.events.extend(omitted.into_iter().map(|(cause, omitted)| omitted.event(cause)));
        }
        response.events.extend(listed.into_iter().map(|session| session_event::of(session, viewer)));
        response
    }
}

impl Queue {
    fn evict_oldest(&mut self) {
        let (at_ms, session) = self.entries.pop_front().expect("empty queues are removed");
        self.bytes -= bytes_of(&session);
        let mut evicted = Omitted::of(&session);
        if let Some((before_ms, before)) = self.evicted
            && at_ms <= before_ms + BURST_GAP_MS
        {
            evicted.add(before);
        }
        self.evicted = Some((at_ms, evicted));
        if self.entries.capacity() > 2 * self.entries.len() {
            self.entries.shrink_to_fit();
        }
        self.evicted_through = session.zxid;
    }
}

impl Omitted {
    fn of(session: &EndedSession) -> Omitted {
        Omitted { count: 1, first_time_ms: session.time_ms, time_ms: session.time_ms }
    }

    fn add(&mut self, other: Omitted) {
        self.count += other.count;
        self.first_time_ms = self.first_time_ms.min(other.first_time_ms);
        self.time_ms = self.time_ms.max(other.time_ms);
    }

    fn event(self, cause: &str) -> ClusterEvent {
        let Omitted { count, first_time_ms, time_ms } = self;
        let kind = "sessions_ended".to_owned();
        let text = format!("more sessions ended with the cause {cause}");
        ClusterEvent { time_ms, first_time_ms, count, kind, cause: cause.to_owned(), text, ..ClusterEvent::default() }
    }
}

/// Whether the owner may have closed the session itself.
pub(super) fn may_be_orderly(cause: &EndCause) -> bool {
    matches!(cause, EndCause::ClosedByOwner | EndCause::EndedByZookeeper | EndCause::Unknown)
}

fn is_waiter(ephemeral: &Ephemeral) -> bool {
    matches!(ephemeral.role, Some(LockRole::Waiter | LockRole::PermitWaiter))
}

fn bytes_of(session: &EndedSession) -> usize {
    let client =
        session.client.as_ref().map_or(0, |client| client.api.len() + client.address.len() + client.caller.len());
    let operator = match &session.cause {
        EndCause::EndedByOperator(operator) => operator.identity.len() + operator.ip.len(),
        _ => 0,
    };
    let paths: usize = session.ephemerals.iter().map(|ephemeral| size_of::<Ephemeral>() + ephemeral.path.len()).sum();
    size_of::<(u64, EndedSession)>() + client + operator + paths
}
