//! `TenantQueues`: the client items that are read and not begun. Each tenant has a queue, and callers without a tenant share
//! one. Of each connection, at most one batch is here: the API reads no more requests until that batch is done.
//!
//! The queues are visited by deficit round robin (Shreedhar and Varghese, 1995), so that a flood of one tenant does not
//! delay the others. At each visit, a queue gets a credit of operations, and large requests count as several
//! operations. While no other queue waits, the credit does not limit the visit.
//!
//! While the writes of a tenant have to wait, the reads and pings of its other connections pass them.

use std::collections::{HashMap, VecDeque};

use foldhash::fast::FixedState;
use quorate_types::{Op, Request, Tag, TenantName};

use super::ClientItem;
use super::tenant_traffic::Cost;

/// Operations that a queue can process in one visit. While several tenants use the server,
/// a turn can process twice this number, so that it serves at least two queues.
const CREDIT: isize = 16;

/// Bytes of a request that count as one more operation.
const OPERATION_BYTES: usize = 4 * 1024;

/// Time after which the requests of a client that has gone are dropped, in milliseconds. Otherwise clients that try again
/// and again could fill the memory while the replica is busy. Most requests are processed sooner, also if their client
/// does not wait for the reply.
const GONE_MS: u64 = 1_000;

/// Time for which the server counts as shared after two successive items of different tenants, in milliseconds.
const SHARED_MS: u64 = 1_000;

/// A client item, and the monotonic time at which it arrived, or an earlier time.
pub struct Arrived {
    pub item: ClientItem,
    pub since_ms: u64,
}

#[derive(Default)]
pub(crate) struct TenantQueues {
    /// The queue of callers without a tenant.
    common: TenantQueue,
    /// The queues of tenants, which are not empty.
    tenants: HashMap<TenantName, TenantQueue, FixedState>,
    /// The queues that are not empty, in the order of their visits. `None` stands for `common`.
    order: VecDeque<Option<TenantName>>,
    /// The tenant of the last item.
    last_tenant: Option<TenantName>,
    /// Until when the server counts as shared.
    shared_until_ms: u64,
}

#[derive(Default)]
pub(crate) struct TenantQueue {
    /// `None` for callers without a tenant.
    pub(crate) tenant: Option<TenantName>,
    items: VecDeque<Arrived>,
    /// Items that reached the front while writes had to wait. They come before `items`.
    held: VecDeque<Arrived>,
    /// What the tenant was served in this visit.
    pub(crate) served: Cost,
    /// Whether other queues wait, so that the credit limits this visit.
    has_others: bool,
    /// Negative if the last request took more than the credit.
    credit: isize,
}

impl TenantQueues {
    pub(crate) fn add(&mut self, arrived: Arrived) {
        let tenant = arrived.item.tenant();
        if tenant != self.last_tenant.as_ref() {
            self.last_tenant = tenant.cloned();
            self.shared_until_ms = arrived.since_ms + SHARED_MS;
        }
        let queue = match tenant {
            None => &mut self.common,
            Some(tenant) => self.tenants.entry(tenant.clone()).or_default(),
        };
        if queue.is_empty() {
            queue.tenant = tenant.cloned();
            self.order.push_back(queue.tenant.clone());
        }
        queue.items.push_back(arrived);
    }

    /// Whether several tenants use the server at the moment.
    pub(crate) fn are_shared(&self, now_ms: u64) -> bool {
        now_ms < self.shared_until_ms
    }

    /// Takes the next queue with credit. [`TenantQueues::end`] or [`TenantQueues::put_back`] returns it.
    pub(crate) fn begin(&mut self) -> Option<TenantQueue> {
        loop {
            let mut queue = match self.order.pop_front()? {
                None => std::mem::take(&mut self.common),
                Some(tenant) => self.tenants.remove(&tenant).unwrap_or_default(),
            };
            queue.has_others = !self.order.is_empty();
            queue.credit = queue.credit.min(0) + CREDIT;
            if queue.has_credit() {
                return Some(queue);
            }
            // After a large request, a queue needs several credits.
            self.end(queue);
        }
    }

    pub(crate) fn end(&mut self, queue: TenantQueue) {
        if !queue.is_empty() {
            self.order.push_back(queue.tenant.clone());
        }
        self.store(queue);
    }

    /// Puts back queues whose requests have to wait for the replica. They keep their places before the others, which
    /// could otherwise use up its capacity each time.
    pub(crate) fn put_back(&mut self, skipped: Vec<TenantQueue>) {
        for queue in skipped.into_iter().rev() {
            self.order.push_front(queue.tenant.clone());
            self.store(queue);
        }
    }

    fn store(&mut self, queue: TenantQueue) {
        match queue.tenant.clone() {
            // Stored even if it is empty, to keep its memory.
            None => self.common = queue,
            Some(tenant) if !queue.is_empty() => {
                self.tenants.insert(tenant, queue);
            }
            Some(_) => {}
        }
    }

    /// The queues that are not empty, in the order of their visits.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = &TenantQueue> {
        self.order.iter().map(|tenant| tenant.as_ref().map_or(&self.common, |tenant| &self.tenants[tenant]))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    /// Number of operations that wait.
    pub(crate) fn operations(&self) -> usize {
        self.items().map(|arrived| arrived.item.operations()).sum()
    }

    /// Monotonic time at which the oldest item arrived, or an earlier time. `None` if there are no items.
    pub(crate) fn oldest_ms(&self) -> Option<u64> {
        self.items().map(|arrived| arrived.since_ms).min()
    }

    fn items(&self) -> impl Iterator<Item = &Arrived> {
        self.waiting().flat_map(|queue| queue.held.iter().chain(&queue.items))
    }

    /// Removes the calls whose deadline has passed, and returns their tags. They were never begun. Also removes the
    /// requests of clients that have gone; `is_awaited` says whether a call still waits for its reply.
    pub(crate) fn take_expired_calls(&mut self, now_ms: u64, is_awaited: impl Fn(Tag) -> bool) -> Vec<Tag> {
        let mut expired = Vec::new();
        let mut is_changed = false;
        let queues = std::iter::once(&mut self.common).chain(self.tenants.values_mut());
        for items in queues.flat_map(|queue| [&mut queue.held, &mut queue.items]) {
            let count = items.len();
            items.retain(|Arrived { item, since_ms }| match item {
                ClientItem::Call { tag, request } if request.deadline_ms <= now_ms => {
                    expired.push(*tag);
                    false
                }
                _ if now_ms < since_ms + GONE_MS => true,
                ClientItem::Call { tag, .. } => is_awaited(*tag),
                ClientItem::Requests { delivery_queue, .. } => !delivery_queue.is_closed(),
                ClientItem::Open { .. } | ClientItem::Closed(_) => true,
            });
            is_changed |= items.len() < count;
        }
        if is_changed {
            let common = &self.common;
            let tenants = &mut self.tenants;
            tenants.retain(|_, queue| !queue.is_empty());
            self.order.retain(|tenant| match tenant {
                None => !common.is_empty(),
                Some(tenant) => tenants.contains_key(tenant),
            });
        }
        expired
    }

    /// Releases memory that only a burst needed.
    pub(crate) fn shrink_to(&mut self, capacity: usize) {
        self.common.items.shrink_to(capacity);
    }
}

impl TenantQueue {
    fn is_empty(&self) -> bool {
        self.items.is_empty() && self.held.is_empty()
    }

    /// Whether [`TenantQueue::pop`] has items to look at.
    pub(crate) fn has_next(&self, may_write: bool) -> bool {
        !self.items.is_empty() || may_write && !self.held.is_empty()
    }

    /// Takes the next item. Unless `may_write`, that is the next one that does not begin with a write.
    pub(crate) fn pop(&mut self, may_write: bool) -> Option<Arrived> {
        if may_write {
            return self.held.pop_front().or_else(|| self.items.pop_front());
        }
        loop {
            let arrived = self.items.pop_front()?;
            let is_held = match &arrived.item {
                ClientItem::Call { request, .. } => is_write(request),
                ClientItem::Requests { batch, .. } => batch.front().is_some_and(|(_, request)| is_write(request)),
                // The last requests of this client may be among the held ones.
                ClientItem::Closed(_) => !self.held.is_empty(),
                ClientItem::Open { .. } => false,
            };
            if !is_held {
                return Some(arrived);
            }
            self.held.push_back(arrived);
        }
    }

    /// Adds the rest of an item, which continues after the other items.
    pub(crate) fn push(&mut self, rest: Arrived) {
        self.items.push_back(rest);
    }

    /// Whether another request can be processed in this visit.
    pub(crate) fn has_credit(&self) -> bool {
        !self.has_others || self.credit > 0
    }

    /// Counts a request that is processed.
    pub(crate) fn charge(&mut self, request: &Request) {
        if self.has_others {
            self.credit -= 1 + (request.memory_bytes() / OPERATION_BYTES) as isize;
        }
        if self.tenant.is_some() {
            self.served += Cost::of(&request.op);
        }
    }
}

/// Whether the request counts in the window of its tenant.
pub(crate) fn is_write(request: &Request) -> bool {
    match request.op {
        Op::Update(_) | Op::Reconfigure(_) | Op::EndSession(_) => true,
        Op::Leader(_) | Op::Local(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_replica::outbox::OutboxLimits;
    use quorate_types::{Caller, LocalOp, OutboxId, ReadOp, Update};

    use super::*;
    use crate::delivery_queue::DeliveryQueue;
    use crate::inbox::Batch;

    fn tenant(name: &str) -> TenantName {
        TenantName::new(name).unwrap()
    }

    /// Adds calls of a tenant. Their paths have this length.
    fn add_calls(queues: &mut TenantQueues, tenant: Option<&TenantName>, count: usize, path_bytes: usize) {
        let caller = Arc::new(Caller { tenant: tenant.cloned(), ..Caller::anonymous() });
        let prefix = "x".repeat(path_bytes);
        for tag in 0..count {
            let op: Op = LocalOp::Read { op: ReadOp::Ephemerals { prefix: prefix.clone() }, watch: false }.into();
            let request = Request { deadline_ms: 100 + tag as u64, ..Request::new(op, Arc::clone(&caller)) };
            queues.add(Arrived { item: ClientItem::Call { tag: Tag(tag as u64), request }, since_ms: 7 });
        }
    }

    fn pop(queue: &mut TenantQueue) -> Option<Request> {
        match queue.pop(true)?.item {
            ClientItem::Call { request, .. } => Some(request),
            _ => panic!("not a call"),
        }
    }

    /// Processes up to `count` calls, and returns the number of each tenant.
    fn process(queues: &mut TenantQueues, count: usize) -> Vec<(Option<TenantName>, usize)> {
        let mut processed: Vec<(Option<TenantName>, usize)> = Vec::new();
        let mut left = count;
        while left > 0
            && let Some(mut queue) = queues.begin()
        {
            while left > 0
                && queue.has_credit()
                && let Some(request) = pop(&mut queue)
            {
                queue.charge(&request);
                left -= 1;
                match processed.iter_mut().find(|(tenant, _)| *tenant == queue.tenant) {
                    Some((_, count)) => *count += 1,
                    None => processed.push((queue.tenant.clone(), 1)),
                }
            }
            queues.end(queue);
        }
        processed
    }

    #[test]
    fn flood_of_one_tenant_leaves_visits_for_the_others() {
        let mut queues = TenantQueues::default();
        let [a, b] = ["a", "b"].map(tenant);
        add_calls(&mut queues, Some(&a), 8_000, 10);
        add_calls(&mut queues, None, 8_000, 10);
        add_calls(&mut queues, Some(&b), 10, 10);
        let credit = CREDIT as usize;
        let processed = process(&mut queues, 4 * credit + 10);
        assert_eq!(processed, [(Some(a.clone()), 2 * credit), (None, 2 * credit), (Some(b), 10)]);
        assert_eq!(process(&mut queues, 1), [(Some(a.clone()), 1)]);
        assert!(queues.waiting().map(|queue| queue.tenant.as_ref()).eq([None, Some(&a)]));
    }

    #[test]
    fn large_requests_use_up_the_credit_sooner() {
        let mut queues = TenantQueues::default();
        let [a, b] = ["a", "b"].map(tenant);
        add_calls(&mut queues, Some(&a), 1_000, 9 * OPERATION_BYTES);
        add_calls(&mut queues, Some(&b), 1_000, 10);
        let processed = process(&mut queues, 1_100);
        let [(_, large), (_, small)] = processed[..] else { panic!("{processed:?}") };
        assert!((9..=11).contains(&(small / large)), "{small} small requests and {large} large ones");
    }

    #[test]
    fn visit_begins_only_with_credit() {
        let mut queues = TenantQueues::default();
        let [a, b] = ["a", "b"].map(tenant);
        // Each request uses up the credit of three visits.
        add_calls(&mut queues, Some(&a), 10, 3 * CREDIT as usize * OPERATION_BYTES);
        add_calls(&mut queues, Some(&b), 100, 10);
        for _ in 0..20 {
            let mut queue = queues.begin().unwrap();
            assert!(queue.has_credit(), "{:?}", queue.tenant);
            if let Some(request) = pop(&mut queue) {
                queue.charge(&request);
            }
            queues.end(queue);
        }
    }

    #[test]
    fn queue_without_others_needs_no_credit() {
        let mut queues = TenantQueues::default();
        add_calls(&mut queues, None, 5_000, 10);
        let mut queue = queues.begin().unwrap();
        while let Some(request) = pop(&mut queue) {
            assert!(queue.has_credit());
            queue.charge(&request);
        }
        queues.end(queue);
        assert!(queues.is_empty() && queues.begin().is_none());
    }

    #[test]
    fn queues_that_had_to_wait_keep_their_places() {
        let mut queues = TenantQueues::default();
        let [a, b] = ["a", "b"].map(tenant);
        [None, Some(&a), Some(&b)].into_iter().for_each(|tenant| add_calls(&mut queues, tenant, 1, 10));
        let skipped = vec![queues.begin().unwrap(), queues.begin().unwrap()];
        let queue = queues.begin().unwrap();
        queues.end(queue);
        queues.put_back(skipped);
        assert!(queues.waiting().map(|queue| queue.tenant.as_ref()).eq([None, Some(&a), Some(&b)]));
    }

    #[test]
    fn reads_pass_writes_that_have_to_wait() {
        let mut queues = TenantQueues::default();
        let a = tenant("a");
        let caller = Arc::new(Caller { tenant: Some(a.clone()), ..Caller::anonymous() });
        let [write, read] =
            [Op::from(Update::CloseSession), LocalOp::Sync.into()].map(|op| Request::new(op, Arc::clone(&caller)));
        let delivery_queue = Arc::new(DeliveryQueue::new(OutboxId(1), OutboxLimits::default()));
        delivery_queue.enter_tenant(a);
        let batch = [(Tag(1), write.clone()), (Tag(2), read.clone())].into();
        let items = [
            ClientItem::Requests { delivery_queue: Arc::clone(&delivery_queue), batch },
            ClientItem::Call { tag: Tag(3), request: Request { deadline_ms: 50, ..write } },
            ClientItem::Closed(delivery_queue),
            ClientItem::Call { tag: Tag(4), request: read },
        ];
        (1..).zip(items).for_each(|(since_ms, item)| queues.add(Arrived { item, since_ms }));
        let mut pop_all = |may_write| {
            assert_eq!(queues.oldest_ms(), Some(1));
            let expired = queues.take_expired_calls(if may_write { 50 } else { 0 }, |_| true);
            let mut queue = queues.begin().unwrap();
            let popped: Vec<u64> = std::iter::from_fn(|| queue.pop(may_write)).map(|item| item.since_ms).collect();
            assert!(!queue.has_next(may_write));
            queues.end(queue);
            (popped, expired)
        };
        assert_eq!(pop_all(false), (vec![4], vec![]));
        assert_eq!(pop_all(true), (vec![1, 3], vec![Tag(3)]));
        assert!(queues.is_empty());
    }

    #[test]
    fn calls_expire_before_they_are_begun() {
        let mut queues = TenantQueues::default();
        let a = tenant("a");
        assert_eq!(queues.oldest_ms(), None);
        add_calls(&mut queues, None, 2, 10);
        add_calls(&mut queues, Some(&a), 1, 10);
        assert_eq!((queues.oldest_ms(), queues.take_expired_calls(99, |_| true).len()), (Some(7), 0));
        assert_eq!(queues.take_expired_calls(100, |_| true), [Tag(0), Tag(0)]);
        assert!(queues.waiting().map(|queue| queue.tenant.as_ref()).eq([None]));
        assert_eq!(queues.take_expired_calls(101, |_| true), [Tag(1)]);
        assert!(queues.is_empty() && queues.begin().is_none());
    }

    #[test]
    fn requests_of_clients_that_have_gone_are_dropped_after_some_time() {
        let mut queues = TenantQueues::default();
        let a = tenant("a");
        let caller = Arc::new(Caller { tenant: Some(a), ..Caller::anonymous() });
        for tag in 0..3 {
            let request = Request { deadline_ms: u64::MAX, ..Request::new(LocalOp::Sync, Arc::clone(&caller)) };
            queues.add(Arrived { item: ClientItem::Call { tag: Tag(tag), request }, since_ms: 7 });
        }
        for id in 0..2 {
            let delivery_queue = Arc::new(DeliveryQueue::new(OutboxId(id), OutboxLimits::default()));
            if id == 0 {
                delivery_queue.close();
            }
            queues.add(Arrived { item: ClientItem::Requests { delivery_queue, batch: Batch::new() }, since_ms: 7 });
        }
        let mut count_after = |now_ms| {
            assert!(queues.take_expired_calls(now_ms, |tag| tag == Tag(1)).is_empty());
            queues.items().count()
        };
        assert_eq!([6 + GONE_MS, 7 + GONE_MS].map(&mut count_after), [5, 2]);
    }

    #[test]
    fn server_is_shared_for_some_time_after_several_tenants_have_used_it() {
        let mut queues = TenantQueues::default();
        let a = tenant("a");
        add_calls(&mut queues, None, 2, 10);
        assert!(!queues.are_shared(7));
        add_calls(&mut queues, Some(&a), 1, 10);
        assert!(queues.are_shared(6 + SHARED_MS) && !queues.are_shared(7 + SHARED_MS));
    }
}
