//! `Pipeline`: a *lane* for each outbox, with the unanswered requests of its client. The lanes determine the order of
//! replies, and which requests this server answers next. `requests::fifo_order` explains the mechanism.
//!
//! In an *ordered* lane, a reply is emitted only after the replies to all earlier requests. Writes are proposed as they
//! arrive, so that they share a batch. A *local* request, which is one that this server answers by itself, waits until
//! all earlier requests of its lane are answered, so it sees their writes. It must not see later writes. If
//! [`PendingReads`] cannot promise that, the later write is *deferred* with all that follows it, until the lane is
//! idle.

mod interleaving;
mod lane;
mod load;
mod pending_reads;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use foldhash::fast::FixedState;
use quorate_types::{LocalOp, OutboxId, Request, Response, SessionId, Tag, Zxid};

pub(crate) use self::interleaving::interleave;
pub(crate) use self::lane::Lane;
use self::lane::Slot;
use self::load::Load;
pub(crate) use self::load::unpooled_bytes;
use self::pending_reads::PendingReads;
use crate::Map;
use crate::effect::{Delivery, Effects};
use crate::input::Order;
use crate::outbox::delivery_bytes;
use crate::unanswered::Arrival;
use crate::work_budget::WorkBudget;

#[derive(Clone, Debug)]
pub(crate) struct Pipeline {
    lanes: Map<OutboxId, Lane>,
    /// The totals of all unanswered requests and held-back replies, by which the server decides when to stop taking new
    /// requests.
    pub(crate) load: Load,
    /// The clients whose oldest request is a read, or another request that needs no leader, and can be answered now.
    ready: VecDeque<OutboxId>,
    /// The clients whose deferred requests may begin, each with the iteration of the event loop in which it was added.
    /// They begin only in a later iteration, so that a client whose unread replies have piled up can be suspended
    /// first.
    continuing: VecDeque<(OutboxId, u64)>,
    /// The outboxes that get no further replies to reads until their clients have read the earlier ones.
    suspended: BTreeSet<OutboxId>,
    /// The writes that ended without a txn, such as refused ones, by the zxid of the state against which they were
    /// checked. The reads before such a write must not show a later state, so they are answered before the next txn is
    /// applied.
    decided: BTreeMap<(Zxid, OutboxId), Tag>,
    /// The work that answering requests has taken in this iteration of the event loop.
    pub(crate) budget: WorkBudget,
    /// The number of the current iteration of the event loop. All linearizable reads of one iteration share one read
    /// index.
    pub(crate) turn: u64,
}

impl Pipeline {
    pub(crate) fn new(hash_seed: u64) -> Pipeline {
        Pipeline {
            lanes: Map::with_hasher(FixedState::with_seed(hash_seed)),
            load: Load::default(),
            ready: VecDeque::new(),
            continuing: VecDeque::new(),
            suspended: BTreeSet::new(),
            decided: BTreeMap::new(),
            budget: WorkBudget::default(),
            turn: 1,
        }
    }

    pub(crate) fn open(&mut self, outbox: OutboxId, order: Order) {
        let previous = self.lanes.insert(outbox, Lane::new(order));
        assert!(previous.is_none(), "{outbox:?} was opened twice");
    }

    /// Forgets a client whose connection has ended, with all its unanswered requests. Returns its session, which may be
    /// [`SessionId::NONE`], or `None` if the client was not known.
    pub(crate) fn close(&mut self, outbox: OutboxId) -> Option<SessionId> {
        while self.take_deferred(outbox).is_some() {}
        let lane = self.lanes.remove(&outbox)?;
        self.suspended.remove(&outbox);
        self.decided.retain(|(_, other), _| *other != outbox);
        for slot in lane.slots {
            slot.release(&mut self.load);
        }
        for write in lane.writes.into_values() {
            self.load.remove_write(write);
        }
        Some(lane.session)
    }

    pub(crate) fn len(&self) -> usize {
        self.lanes.len()
    }

    /// Bytes of waiting requests, and of replies that wait for earlier ones.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.load.waiting_bytes()
    }

    pub(crate) fn contains(&self, outbox: OutboxId) -> bool {
        self.lanes.contains_key(&outbox)
    }

    /// Whether replies are sent in the order of the requests.
    pub(crate) fn is_ordered(&self, outbox: OutboxId) -> bool {
        self.lanes.get(&outbox).is_some_and(|lane| lane.order == Order::Fifo)
    }

    pub(crate) fn session(&self, outbox: OutboxId) -> SessionId {
        self.lanes.get(&outbox).map_or(SessionId::NONE, |lane| lane.session)
    }

    pub(crate) fn get(&self, outbox: OutboxId) -> Option<&Lane> {
        self.lanes.get(&outbox)
    }

    pub(crate) fn get_mut(&mut self, outbox: OutboxId) -> Option<&mut Lane> {
        self.lanes.get_mut(&outbox)
    }

    /// Returns the unanswered requests of one client, and the totals over all clients, to which a new write has to be
    /// added.
    pub(crate) fn lane_and_load(&mut self, outbox: OutboxId) -> Option<(&mut Lane, &mut Load)> {
        Some((self.lanes.get_mut(&outbox)?, &mut self.load))
    }

    /// Queues a request that this server answers by itself, such as a read, behind the unanswered requests of the same
    /// client. `reply_bytes` is the estimated size of the reply, or `None` if the client's later writes have to wait
    /// for this request.
    pub(crate) fn enqueue(
        &mut self,
        outbox: OutboxId,
        tag: Tag,
        request: Request<LocalOp>,
        arrival: Arrival,
        reply_bytes: Option<usize>,
    ) {
        let Some(lane) = self.lanes.get_mut(&outbox) else { return };
        self.load.add_waiting(request.caller.tenant.as_ref(), request.memory_bytes());
        match reply_bytes {
            Some(bytes) => lane.pending_reads.reply_bytes += bytes,
            None => lane.pending_reads.is_blocked = true,
        }
        lane.slots.push_back(Slot::Local(tag, Box::new(request), arrival, reply_bytes.unwrap_or(0)));
    }

    /// Records that a write has ended without a txn, for example because it was refused after a check against the state
    /// at `zxid`. The same client's earlier reads have to be answered before the state moves past that zxid.
    pub(crate) fn on_decided(&mut self, outbox: OutboxId, write: Tag, zxid: Zxid) {
        if self.get(outbox).is_some_and(|lane| lane.may_have_reads() && lane.is_unanswered_write(write)) {
            self.decided.insert((zxid, outbox), write);
        }
    }

    pub(crate) fn next_decided_before(&mut self, zxid: Zxid) -> Option<(OutboxId, Tag)> {
        let first = self.decided.first_entry()?;
        let (decided_at, outbox) = *first.key();
        if decided_at >= zxid {
            return None;
        }
        Some((outbox, first.remove()))
    }

    /// Queues a request that may not begin yet. It is tried again once all earlier requests of its client are answered.
    /// If there are none, the caller has to call [`Pipeline::continue_later`].
    pub(crate) fn defer(&mut self, outbox: OutboxId, tag: Tag, request: Request) {
        let Some(lane) = self.lanes.get_mut(&outbox) else { return };
        self.load.add_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
        lane.deferred_bytes += request.memory_bytes();
        lane.deferred.push_back((tag, request));
    }

    pub(crate) fn take_deferred(&mut self, outbox: OutboxId) -> Option<(Tag, Request)> {
        let lane = self.lanes.get_mut(&outbox)?;
        let (tag, request) = lane.deferred.pop_front()?;
        if lane.deferred.is_empty() {
            // This frees the capacity of the queue, which an idle client would otherwise keep.
            lane.deferred = VecDeque::new();
        }
        lane.deferred_bytes -= request.memory_bytes();
        self.load.remove_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
        Some((tag, request))
    }

    /// Lets the requests of a client that had to wait try again in the next iteration of the event loop.
    pub(crate) fn continue_later(&mut self, outbox: OutboxId) {
        if self.continuing.back() != Some(&(outbox, self.turn)) {
            self.continuing.push_back((outbox, self.turn));
        }
    }

    pub(crate) fn next_continuing(&mut self) -> Option<OutboxId> {
        let &(outbox, turn) = self.continuing.front()?;
        if turn >= self.turn {
            return None;
        }
        self.continuing.pop_front();
        Some(outbox)
    }

    pub(crate) fn has_continuing(&self) -> bool {
        !self.continuing.is_empty()
    }

    /// Called when a txn is applied that a client of this server has requested. The client may be gone, or may have got
    /// an error already. `events` are the deliveries to watches that the txn has caused.
    pub(crate) fn on_write_applied(&mut self, outbox: OutboxId, tag: Tag, events: &[(OutboxId, Delivery)]) {
        if (self.load.is_measuring() || !events.is_empty())
            && let Some(write) = self.lanes.get(&outbox).and_then(|lane| lane.write(tag))
        {
            self.load.on_write_applied(write, events.iter().map(|(_, event)| delivery_bytes(event)));
        }
    }

    /// Whether the client of a write is still there, and has no reply yet.
    pub(crate) fn awaits_write(&self, outbox: OutboxId, tag: Tag) -> bool {
        self.lanes.get(&outbox).is_some_and(|lane| lane.write(tag).is_some())
    }

    /// Emits the reply to a request. If the client expects its replies in order, the reply is held back until all
    /// earlier ones are emitted.
    pub(crate) fn complete(&mut self, outbox: OutboxId, tag: Tag, zxid: Zxid, response: Response, out: &mut Effects) {
        let Some(lane) = self.lanes.get_mut(&outbox) else { return };
        match lane.order {
            Order::None => {
                if let Some(write) = lane.writes.remove(&tag) {
                    self.load.remove_write(write);
                }
                out.outbox.push((outbox, Delivery::Reply { tag, zxid, response }));
            }
            Order::Fifo => {
                if lane.complete(outbox, tag, zxid, response, &mut self.load, out) {
                    self.ready.push_back(outbox);
                } else if lane.is_idle() {
                    lane.pending_reads = PendingReads::default();
                    if !lane.deferred.is_empty() {
                        self.continue_later(outbox);
                    }
                }
            }
        }
    }

    /// Takes the next read, or other request that needs no leader, which is the oldest unanswered one of its client.
    /// Returns `None` if there is none, or if this iteration of the event loop has done enough work.
    pub(crate) fn next_local(&mut self) -> Option<(OutboxId, Tag, Request<LocalOp>, Arrival)> {
        while !self.budget.is_spent() {
            let outbox = self.ready.pop_front()?;
            if !self.suspended.contains(&outbox)
                && let Some((tag, request, arrival)) = self.take_first_local(outbox)
            {
                return Some((outbox, tag, request, arrival));
            }
        }
        None
    }

    /// Takes the oldest unanswered request of a client, if this server answers it by itself and has not begun to do so.
    pub(crate) fn take_first_local(&mut self, outbox: OutboxId) -> Option<(Tag, Request<LocalOp>, Arrival)> {
        let lane = self.lanes.get_mut(&outbox)?;
        let head = lane.slots.front_mut()?;
        let &mut Slot::Local(tag, ..) = head else { return None };
        match core::mem::replace(head, Slot::InProgress(tag)) {
            Slot::Local(tag, request, arrival, reply_bytes) => {
                lane.pending_reads.reply_bytes -= reply_bytes;
                self.load.remove_waiting(request.caller.tenant.as_ref(), request.memory_bytes());
                Some((tag, *request, arrival))
            }
            Slot::InProgress(_) | Slot::Write(..) | Slot::Done(..) => None,
        }
    }

    /// The clients that have requests which wait for nothing but the next iteration of the event loop.
    pub(crate) fn ready(&self) -> impl Iterator<Item = OutboxId> {
        self.ready.iter().copied().chain(self.continuing.iter().map(|(outbox, _)| *outbox))
    }

    /// Whether more requests may be held back until their clients read. All waiting requests share one limit of memory.
    /// Those that wait for their clients get only half of it, so that clients which never read cannot block all others.
    fn may_wait_for_clients(&self) -> bool {
        self.waiting_bytes() < crate::limits::WAITING_BYTES_MAX / 2
    }

    /// Whether the oldest request of a client, a read, may wait until there is memory for its reply. It may not if a
    /// later write of that client has begun, because the write could be applied meanwhile, and the read would see it.
    pub(crate) fn may_postpone(&self, outbox: OutboxId) -> bool {
        self.is_ordered(outbox) && self.may_wait_for_clients() && self.has_begun_only_first(outbox)
    }

    /// Stops answering the reads of these outboxes, because their clients have too many unread replies.
    pub(crate) fn suspend(&mut self, outboxes: BTreeSet<OutboxId>) {
        if !self.may_wait_for_clients() {
            return;
        }
        self.ready.retain(|outbox| !outboxes.contains(outbox));
        self.continuing.retain(|(outbox, _)| !outboxes.contains(outbox));
        self.suspended.extend(outboxes);
    }

    /// Goes on with the requests of a client that was suspended because it had too many unread replies.
    pub(crate) fn resume(&mut self, outbox: OutboxId) {
        if self.suspended.remove(&outbox) {
            self.ready.push_back(outbox);
            if self.get(outbox).is_some_and(|lane| !lane.deferred.is_empty()) {
                self.continue_later(outbox);
            }
        }
    }

    /// Whether reads or other local requests could be answered, but have to wait for the next iteration of the event
    /// loop.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Reorders the clients whose reads can be answered now, so that tenants alternate. One tenant's crowd then does
    /// not delay the others.
    pub(crate) fn interleave_tenants(&mut self) {
        let lanes = &self.lanes;
        interleave(&mut self.ready, |outbox| lanes.get(outbox).and_then(Lane::tenant_of_first));
    }

    /// The clients that expect their replies in order and have unanswered requests, sorted by their ids.
    pub(crate) fn ordered_with_unanswered(&self) -> Vec<OutboxId> {
        self.ordered_where(|lane| !lane.slots.is_empty())
    }

    /// Whether all requests of a client after its oldest one are reads, or other requests that need no leader, and have
    /// not begun.
    pub(crate) fn has_begun_only_first(&self, outbox: OutboxId) -> bool {
        self.lanes
            .get(&outbox)
            .is_some_and(|lane| lane.slots.iter().skip(1).all(|slot| matches!(slot, Slot::Local(..))))
    }

    /// The keep-alives that wait for earlier requests, in no particular order.
    pub(crate) fn keep_alives(&self) -> impl Iterator<Item = &Request<LocalOp>> {
        self.lanes.values().flat_map(|lane| &lane.slots).filter_map(Slot::keep_alive)
    }

    /// The ordered outboxes whose clients expect a fresh state, sorted. These clients have a session, or have sent a
    /// read with a stronger consistency than [`quorate_types::Consistency::Local`].
    pub(crate) fn expecting_fresh_state(&self) -> Vec<OutboxId> {
        self.ordered_where(|lane| lane.session.is_some() || lane.expects_fresh_state)
    }

    /// All clients that expect their replies in the order of their requests, sorted by their ids.
    pub(crate) fn ordered(&self) -> Vec<OutboxId> {
        self.ordered_where(|_| true)
    }

    fn ordered_where(&self, wanted: impl Fn(&Lane) -> bool) -> Vec<OutboxId> {
        let is_wanted = |(_, lane): &(&OutboxId, &Lane)| lane.order == Order::Fifo && wanted(lane);
        let mut outboxes: Vec<OutboxId> = self.lanes.iter().filter(is_wanted).map(|(outbox, _)| *outbox).collect();
        outboxes.sort_unstable();
        outboxes
    }

    /// Updates the number of a client's writes that wait for a leader. `change` is 1 when such a wait begins, and -1
    /// when it ends.
    pub(crate) fn count_held(&mut self, outbox: OutboxId, change: isize) {
        if let Some(lane) = self.lanes.get_mut(&outbox) {
            lane.held = lane.held.strict_add_signed(change);
        }
    }

    /// Whether an ordered outbox has writes that were proposed or sent to the leader, and whose results its client does
    /// not have yet. A held-back reply counts as such a write, because it may be the reply to one.
    pub(crate) fn has_undecided_writes(&self, outbox: OutboxId) -> bool {
        let is_undecided = |lane: &Lane| lane.slots.iter().filter(|slot| slot.may_be_write()).count() > lane.held;
        self.lanes.get(&outbox).is_some_and(is_undecided)
    }

    /// Whether any client has unanswered writes. A reply that is held back behind earlier ones counts, too, because it
    /// may be the reply to a write.
    pub(crate) fn has_unanswered_writes(&self) -> bool {
        self.lanes.values().any(|lane| !lane.writes.is_empty() || lane.slots.iter().any(Slot::may_be_write))
    }

    /// The unanswered writes of all clients that accept their replies in any order. Only these clients use the map
    /// `writes`.
    pub(crate) fn unordered_writes(&self) -> Vec<(OutboxId, Tag)> {
        let writes = |(outbox, lane): (&OutboxId, &Lane)| {
            let outbox = *outbox;
            lane.writes.keys().map(move |tag| (outbox, *tag)).collect::<Vec<_>>()
        };
        self.lanes.iter().flat_map(writes).collect()
    }
}

#[cfg(test)]
mod tests;
