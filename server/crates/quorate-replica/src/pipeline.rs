//! `Pipeline`: a lane for each outbox, with its unanswered requests. The lanes determine the order of replies, and the
//! requests that this server answers next.
//!
//! In a FIFO lane, a reply is emitted only after the replies to all earlier requests. Writes are proposed as they
//! arrive, so that they share a batch. A request that this server answers itself waits until all earlier ones of its
//! lane are answered, so it sees their writes. It must not see later writes. If [`ReadAhead`] cannot promise that, the
//! write is *deferred* with all that follows it, until the lane is idle.

mod interleaving;
mod load;
mod read_ahead;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use foldhash::fast::FixedState;
use quorate_types::{Consistency, LocalOp, Op, OutboxId, Request, Response, SessionId, Tag, TenantName, Zxid};

pub(crate) use self::interleaving::interleave;
pub(crate) use self::load::unpooled_bytes;
use self::load::{Load, WriteLoad};
use self::read_ahead::ReadAhead;
use crate::Map;
use crate::effect::{Delivery, Effects};
use crate::input::Order;
use crate::outbox::{delivery_bytes, response_bytes};
use crate::unanswered::Arrival;
use crate::work_budget::WorkBudget;

/// The unanswered requests of one outbox.
#[derive(Clone, Debug)]
pub(crate) struct Lane {
    order: Order,
    /// The attached session, for requests without an explicit session; [`SessionId::NONE`] if no session is attached.
    pub(crate) session: SessionId,
    /// Set after a request with a stronger consistency than [`Consistency::Local`].
    expects_fresh_state: bool,
    /// Empty if `order` is [`Order::None`].
    slots: VecDeque<Slot>,
    /// The unanswered writes. Empty if `order` is [`Order::Fifo`].
    writes: Map<Tag, WriteLoad>,
    /// Number of unanswered writes that wait for a leader.
    held: usize,
    /// The first request is a keep-alive that waits for its batch. Never set if `order` is [`Order::None`].
    pub(crate) awaits_batch: bool,
    pub(crate) read_ahead: ReadAhead,
    /// The requests after `slots`, which have not begun.
    deferred: VecDeque<(Tag, Request)>,
    deferred_bytes: usize,
}

/// Large contents are boxed, because each of thousands of clients has capacity for a few slots.
#[derive(Clone, Debug)]
enum Slot {
    /// A request in progress, other than a write.
    InProgress(Tag),
    /// An unanswered write.
    Write(Tag, WriteLoad),
    /// A reply that waits for earlier ones.
    Done(Tag, Zxid, Box<Response>),
    /// A local request that waits to be first, its arrival, and the expected size of its reply.
    Local(Tag, Box<Request<LocalOp>>, Arrival, usize),
}

impl Slot {
    /// Whether this is an unanswered write, or a reply that waits for earlier ones and may answer a write.
    fn may_be_write(&self) -> bool {
        matches!(self, Slot::Write(..) | Slot::Done(..))
    }

    /// The request, if it is a keep-alive that waits to be first.
    fn keep_alive(&self) -> Option<&Request<LocalOp>> {
        match self {
            Slot::Local(_, request, ..) => matches!(request.op, LocalOp::Touch).then_some(request),
            Slot::InProgress(_) | Slot::Write(..) | Slot::Done(..) => None,
        }
    }

    /// Removes the slot from the load.
    fn release(self, load: &mut Load) {
        match self {
            Slot::InProgress(_) => {}
            Slot::Write(_, write) => load.remove_write(write),
            Slot::Done(_, _, response) => load.remove_reply(response_bytes(&response)),
            Slot::Local(_, request, ..) => load.remove_waiting(request.caller.tenant.as_ref(), request.memory_bytes()),
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Pipeline {
    lanes: Map<OutboxId, Lane>,
    /// The replies and requests in all slots, and the requests that wait for a later state.
    pub(crate) load: Load,
    /// Outboxes whose first request is local, and can be answered now.
    ready: VecDeque<OutboxId>,
    /// Outboxes whose deferred requests can begin after this turn. Before that, the driver may suspend them.
    continuing: VecDeque<(OutboxId, u64)>,
    /// Outboxes whose clients first have to read earlier replies.
    suspended: BTreeSet<OutboxId>,
    /// The last write of each outbox that was decided without a txn, by the state on which the decision is based. The
    /// reads before it must not show a later state.
    decided: BTreeMap<(Zxid, OutboxId), Tag>,
    /// The work for answers since the last flush.
    pub(crate) budget: WorkBudget,
    /// Number of the current turn, which increases with each flush. All requests of a turn share one read index.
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
        let writes = Map::with_hasher(FixedState::with_seed(0));
        let (session, slots) = (SessionId::NONE, VecDeque::new());
        let lane = Lane {
            order,
            session,
            expects_fresh_state: false,
            slots,
            writes,
            held: 0,
            awaits_batch: false,
            read_ahead: ReadAhead::default(),
            deferred: VecDeque::new(),
            deferred_bytes: 0,
        };
        let previous = self.lanes.insert(outbox, lane);
        assert!(previous.is_none(), "{outbox:?} was opened twice");
    }

    /// Removes an outbox. Returns the attached session, which may be [`SessionId::NONE`]; `None` if the outbox was not
    /// open.
    pub(crate) fn close(&mut self, outbox: OutboxId) -> Option<SessionId> {
        while self.take_deferred(outbox).is_some() {}
        let lane = self.lanes.remove(&outbox)?;
        self.suspended.remove(&outbox);
        self.decided.retain(|(_, other), _| *other != outbox);
        lane.slots.into_iter().for_each(|slot| slot.release(&mut self.load));
        lane.writes.into_values().for_each(|write| self.load.remove_write(write));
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

    /// Returns the lane of an outbox, and the load to which its writes are added.
    pub(crate) fn lane_and_load(&mut self, outbox: OutboxId) -> Option<(&mut Lane, &mut Load)> {
        Some((self.lanes.get_mut(&outbox)?, &mut self.load))
    }

    /// Adds a request to a lane that is not idle. This server answers the request once it is first in the lane.
    /// `estimate` returns the expected size of the reply, or `None` if later writes have to wait for it.
    pub(crate) fn enqueue(
        &mut self,
        outbox: OutboxId,
        tag: Tag,
        request: Request<LocalOp>,
        arrival: Arrival,
        estimate: impl FnOnce(&ReadAhead, &LocalOp) -> Option<usize>,
    ) {
        let Some(lane) = self.lanes.get_mut(&outbox) else { return };
        self.load.add_waiting(request.caller.tenant.as_ref(), request.memory_bytes());
        let bytes = estimate(&lane.read_ahead, &request.op);
        lane.read_ahead.is_blocked |= bytes.is_none();
        lane.read_ahead.reply_bytes += bytes.unwrap_or(0);
        lane.slots.push_back(Slot::Local(tag, Box::new(request), arrival, bytes.unwrap_or(0)));
    }

    /// Notes that a write has no txn, and that its result is that of the state at `zxid`.
    pub(crate) fn on_decided(&mut self, outbox: OutboxId, write: Tag, zxid: Zxid) {
        if self.get(outbox).is_some_and(|lane| lane.may_have_reads() && lane.is_unanswered_write(write)) {
            self.decided.insert((zxid, outbox), write);
        }
    }

    pub(crate) fn next_decided_before(&mut self, zxid: Zxid) -> Option<(OutboxId, Tag)> {
        let ((_, outbox), write) = self.decided.first_entry().filter(|first| first.key().0 < zxid)?.remove_entry();
        Some((outbox, write))
    }

    /// Adds a request that may not begin yet. An idle lane goes on only after [`Pipeline::continue_later`].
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
            lane.deferred = VecDeque::new();
        }
        lane.deferred_bytes -= request.memory_bytes();
        self.load.remove_waiting(request.caller.tenant.as_ref(), unpooled_bytes(&request));
        Some((tag, request))
    }

    /// Lets the deferred requests of an outbox begin in the next turn.
    pub(crate) fn continue_later(&mut self, outbox: OutboxId) {
        if self.continuing.back() != Some(&(outbox, self.turn)) {
            self.continuing.push_back((outbox, self.turn));
        }
    }

    pub(crate) fn next_continuing(&mut self) -> Option<OutboxId> {
        self.continuing.front().filter(|(_, turn)| *turn < self.turn)?;
        self.continuing.pop_front().map(|(outbox, _)| outbox)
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

    /// Emits a reply, in an ordered outbox only after all earlier ones.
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
                    lane.read_ahead = ReadAhead::default();
                    if !lane.deferred.is_empty() {
                        self.continue_later(outbox);
                    }
                }
            }
        }
    }

    /// Returns the next local request that can be answered, and its arrival, unless the budget is
    /// spent.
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

    /// Begins the first request of an outbox, if it is local and has not begun.
    pub(crate) fn take_first_local(&mut self, outbox: OutboxId) -> Option<(Tag, Request<LocalOp>, Arrival)> {
        let lane = self.lanes.get_mut(&outbox)?;
        let head = lane.slots.front_mut()?;
        let &mut Slot::Local(tag, ..) = head else { return None };
        match core::mem::replace(head, Slot::InProgress(tag)) {
            Slot::Local(tag, request, arrival, reply_bytes) => {
                lane.read_ahead.reply_bytes -= reply_bytes;
                self.load.remove_waiting(request.caller.tenant.as_ref(), request.memory_bytes());
                Some((tag, *request, arrival))
            }
            Slot::InProgress(_) | Slot::Write(..) | Slot::Done(..) => None,
        }
    }

    /// The outboxes whose local or deferred requests wait for the next turn.
    pub(crate) fn ready(&self) -> impl Iterator<Item = OutboxId> {
        self.ready.iter().copied().chain(self.continuing.iter().map(|(outbox, _)| *outbox))
    }

    /// Requests that wait for their clients count towards a limit that all clients share. Above half of it, no others
    /// may do so: otherwise clients that never read could use up the limit.
    fn may_wait_for_clients(&self) -> bool {
        self.waiting_bytes() < crate::limits::WAITING_BYTES_MAX / 2
    }

    /// Whether the first request of an outbox can wait for room. No later write may have begun.
    pub(crate) fn may_postpone(&self, outbox: OutboxId) -> bool {
        self.is_ordered(outbox) && self.may_wait_for_clients() && self.has_begun_only_first(outbox)
    }

    /// Suspends the local requests of these outboxes.
    pub(crate) fn suspend(&mut self, outboxes: BTreeSet<OutboxId>) {
        if !self.may_wait_for_clients() {
            return;
        }
        self.ready.retain(|outbox| !outboxes.contains(outbox));
        self.continuing.retain(|(outbox, _)| !outboxes.contains(outbox));
        self.suspended.extend(outboxes);
    }

    /// Continues with the local requests of an outbox, if they are suspended.
    pub(crate) fn resume(&mut self, outbox: OutboxId) {
        if self.suspended.remove(&outbox) {
            self.ready.push_back(outbox);
            if self.get(outbox).is_some_and(|lane| !lane.deferred.is_empty()) {
                self.continue_later(outbox);
            }
        }
    }

    /// Whether local requests wait for the budget of the next turn.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Interleaves the local requests of tenants that wait for a budget.
    pub(crate) fn interleave_tenants(&mut self) {
        let lanes = &self.lanes;
        interleave(&mut self.ready, |outbox| lanes.get(outbox).and_then(Lane::tenant_of_first));
    }

    /// The ordered outboxes with unanswered requests, sorted.
    pub(crate) fn ordered_with_unanswered(&self) -> Vec<OutboxId> {
        self.ordered_where(|lane| !lane.slots.is_empty())
    }

    /// Whether all requests of an outbox, except the first one, are local and have not begun.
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
    /// read with a stronger consistency than [`Consistency::Local`].
    pub(crate) fn expecting_fresh_state(&self) -> Vec<OutboxId> {
        self.ordered_where(|lane| lane.session.is_some() || lane.expects_fresh_state)
    }

    /// All ordered outboxes, sorted.
    pub(crate) fn ordered(&self) -> Vec<OutboxId> {
        self.ordered_where(|_| true)
    }

    fn ordered_where(&self, wanted: impl Fn(&Lane) -> bool) -> Vec<OutboxId> {
        let is_wanted = |(_, lane): &(&OutboxId, &Lane)| lane.order == Order::Fifo && wanted(lane);
        let mut outboxes: Vec<OutboxId> = self.lanes.iter().filter(is_wanted).map(|(outbox, _)| *outbox).collect();
        outboxes.sort_unstable();
        outboxes
    }

    /// Counts a write that begins or ends to wait for a leader.
    pub(crate) fn count_held(&mut self, outbox: OutboxId, change: isize) {
        if let Some(lane) = self.lanes.get_mut(&outbox) {
            lane.held = lane.held.strict_add_signed(change);
        }
    }

    /// Whether an ordered outbox has writes in flight: proposed, or sent to the leader. Replies that wait for earlier
    /// ones count as writes.
    pub(crate) fn has_undecided_writes(&self, outbox: OutboxId) -> bool {
        let is_undecided = |lane: &Lane| lane.slots.iter().filter(|slot| slot.may_be_write()).count() > lane.held;
        self.lanes.get(&outbox).is_some_and(is_undecided)
    }

    /// Whether any outbox has unanswered writes. Replies that wait for earlier ones count as writes.
    pub(crate) fn has_unanswered_writes(&self) -> bool {
        self.lanes.values().any(|lane| !lane.writes.is_empty() || lane.slots.iter().any(Slot::may_be_write))
    }

    /// The unanswered writes of unordered outboxes.
    pub(crate) fn unordered_writes(&self) -> Vec<(OutboxId, Tag)> {
        let writes = |(outbox, lane): (&OutboxId, &Lane)| {
            let outbox = *outbox;
            lane.writes.keys().map(move |tag| (outbox, *tag)).collect::<Vec<_>>()
        };
        self.lanes.iter().flat_map(writes).collect()
    }
}

impl Lane {
    pub(crate) fn has_capacity(&self) -> bool {
        self.requests() < crate::limits::WAITING_PER_OUTBOX_MAX
    }

    pub(crate) fn requests(&self) -> usize {
        self.slots.len() + self.deferred.len()
    }

    pub(crate) fn first_deferred(&self) -> Option<&Request> {
        self.deferred.front().map(|(_, request)| request)
    }

    pub(crate) fn deferred_bytes(&self) -> usize {
        self.deferred_bytes
    }

    /// The first request, if it has begun and is no write.
    pub(crate) fn first_in_progress(&self) -> Option<Tag> {
        if let Some(Slot::InProgress(tag)) = self.slots.front() { Some(*tag) } else { None }
    }

    /// The first request, if it is a write.
    pub(crate) fn first_write(&self) -> Option<Tag> {
        if let Some(Slot::Write(tag, _)) = self.slots.front() { Some(*tag) } else { None }
    }

    fn may_have_reads(&self) -> bool {
        !self.read_ahead.is_empty() || self.first_in_progress().is_some()
    }

    fn is_unanswered_write(&self, write: Tag) -> bool {
        self.slots.iter().rev().any(|slot| matches!(slot, Slot::Write(tag, _) if *tag == write))
    }

    /// The number of begun requests from this write on; `None` if none is before it.
    pub(crate) fn count_from(&self, write: Tag) -> Option<usize> {
        let is_write = |slot: &Slot| matches!(slot, Slot::Write(tag, _) | Slot::Done(tag, ..) if *tag == write);
        self.slots.iter().position(is_write).filter(|at| *at > 0).map(|at| self.slots.len() - at)
    }

    /// Whether any request precedes the last `count` begun ones.
    pub(crate) fn has_requests_before(&self, count: usize) -> bool {
        self.slots.len() > count
    }

    pub(crate) fn has_reads_before(&self, count: usize) -> bool {
        !self.slots.iter().rev().skip(count).all(Slot::may_be_write)
    }

    /// Notes whether the client expects a fresh state. Ignores a request to attach a session, because it may fail: the
    /// field `session` has the attached session. Also ignores writes: the leader decides them, and a large one on a
    /// thin link may itself be why the state is out of date.
    pub(crate) fn track_consistency(&mut self, request: &Request) {
        let is_ignored = matches!(request.op, Op::Local(LocalOp::AttachSession { .. }) | Op::Update(_));
        self.expects_fresh_state |= !is_ignored && request.consistency != Consistency::Local;
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.slots.is_empty()
    }

    /// Notes that the first request waits for its batch. Returns whether that delays others than keep-alives.
    pub(crate) fn begin_to_await_batch(&mut self) -> bool {
        self.awaits_batch = self.order == Order::Fifo;
        !self.deferred.is_empty() || self.slots.iter().skip(1).any(|slot| slot.keep_alive().is_none())
    }

    /// Adds an unanswered write, which is already part of the load.
    pub(crate) fn add_write(&mut self, tag: Tag, write: WriteLoad) {
        match self.order {
            Order::Fifo => {
                self.read_ahead.on_write(write.bytes as usize);
                self.slots.push_back(Slot::Write(tag, write));
            }
            Order::None => {
                self.writes.insert(tag, write);
            }
        }
    }

    /// Returns an unanswered write.
    fn write(&self, tag: Tag) -> Option<&WriteLoad> {
        let ordered = self.slots.iter().find_map(|slot| match slot {
            Slot::Write(other, write) => (*other == tag).then_some(write),
            Slot::InProgress(_) | Slot::Done(..) | Slot::Local(..) => None,
        });
        ordered.or_else(|| self.writes.get(&tag))
    }

    /// Adds an unanswered request other than a write.
    pub(crate) fn add_request(&mut self, tag: Tag) {
        match self.order {
            Order::Fifo => self.slots.push_back(Slot::InProgress(tag)),
            Order::None => {}
        }
    }

    /// The tenant of the first request, if that is a local one.
    fn tenant_of_first(&self) -> Option<&TenantName> {
        match self.slots.front() {
            Some(Slot::Local(_, request, ..)) => request.caller.tenant.as_ref(),
            _ => None,
        }
    }

    /// Emits or stores a reply. Returns `true` if the first request is now local, and can be answered.
    fn complete(
        &mut self,
        outbox: OutboxId,
        tag: Tag,
        zxid: Zxid,
        response: Response,
        load: &mut Load,
        out: &mut Effects,
    ) -> bool {
        let has_tag = |slot: &Slot| matches!(slot, Slot::InProgress(other) | Slot::Write(other, _) if *other == tag);
        if self.slots.front().is_some_and(has_tag) {
            if let Some(slot) = self.slots.pop_front() {
                slot.release(load);
            }
            out.outbox.push((outbox, Delivery::Reply { tag, zxid, response }));
        } else {
            match self.slots.iter_mut().find(|slot| has_tag(slot)) {
                Some(slot) => {
                    load.add_reply(response_bytes(&response));
                    core::mem::replace(slot, Slot::Done(tag, zxid, Box::new(response))).release(load);
                }
                // The error for a `StreamTree` request, which has no slot.
                None => out.outbox.push((outbox, Delivery::Reply { tag, zxid, response })),
            }
            return false;
        }
        while let Some(Slot::Done(..)) = self.slots.front() {
            if let Some(Slot::Done(tag, zxid, response)) = self.slots.pop_front() {
                load.remove_reply(response_bytes(&response));
                out.outbox.push((outbox, Delivery::Reply { tag, zxid, response: *response }));
            }
        }
        matches!(self.slots.front(), Some(Slot::Local(..)))
    }
}

#[cfg(test)]
mod tests;
