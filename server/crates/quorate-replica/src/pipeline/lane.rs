//! `Lane`: the unanswered requests of one client, in the order in which it has sent them.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use foldhash::fast::FixedState;
use quorate_types::{Consistency, LocalOp, Op, OutboxId, Request, Response, SessionId, Tag, TenantName, Zxid};

use super::load::{Load, WriteLoad};
use super::pending_reads::PendingReads;
use crate::Map;
use crate::effect::{Delivery, Effects};
use crate::input::Order;
use crate::outbox::response_bytes;
use crate::unanswered::Arrival;

/// The unanswered requests of one client's connection or stream. The lane is *ordered* if the client expects its
/// replies in the order of its requests.
#[derive(Clone, Debug)]
pub(crate) struct Lane {
    pub(super) order: Order,
    /// The attached session, for requests without an explicit session; [`SessionId::NONE`] if no session is attached.
    pub(crate) session: SessionId,
    /// The client has sent a read with a stronger consistency than [`Consistency::Local`]. It is then disconnected if
    /// this server's state becomes stale.
    pub(super) expects_fresh_state: bool,
    /// The unanswered requests that have begun, in the order of their arrival. The queue is used only if the client
    /// expects its replies in that order.
    pub(super) slots: VecDeque<Slot>,
    /// The unanswered writes of a client that accepts its replies in any order. Any other client has its writes in
    /// `slots` instead.
    pub(super) writes: Map<Tag, WriteLoad>,
    /// The number of this client's writes that were not sent anywhere yet, because the server has no leader.
    pub(super) held: usize,
    /// The client's oldest request is a keep-alive that waits to be reported to the leader, together with those of
    /// other sessions. This is set only if later replies have to wait for that one.
    pub(crate) awaits_batch: bool,
    pub(crate) pending_reads: PendingReads,
    /// The requests that may not begin yet. They come after all requests in `slots`.
    pub(super) deferred: VecDeque<(Tag, Request)>,
    pub(super) deferred_bytes: usize,
}

/// One unanswered request in an ordered lane. Large contents are boxed to keep a slot small, because each of thousands
/// of idle clients keeps the capacity for a few slots.
#[derive(Clone, Debug)]
pub(super) enum Slot {
    /// A request that is no write, and that has begun but waits elsewhere, for example for the leader.
    InProgress(Tag),
    /// An unanswered write.
    Write(Tag, WriteLoad),
    /// A finished request, whose reply is held back until all earlier requests are answered.
    Done(Tag, Zxid, Box<Response>),
    /// A request that this server answers by itself, such as a read, and that waits until all earlier requests of its
    /// client are answered. The last field is the estimated size of its reply.
    Local(Tag, Box<Request<LocalOp>>, Arrival, usize),
}

impl Slot {
    /// Whether this is an unanswered write, or a reply that waits for earlier ones and may answer a write.
    pub(super) fn may_be_write(&self) -> bool {
        matches!(self, Slot::Write(..) | Slot::Done(..))
    }

    /// The request, if it is a keep-alive that waits to be first.
    pub(super) fn keep_alive(&self) -> Option<&Request<LocalOp>> {
        match self {
            Slot::Local(_, request, ..) => matches!(request.op, LocalOp::Touch).then_some(request),
            Slot::InProgress(_) | Slot::Write(..) | Slot::Done(..) => None,
        }
    }

    /// Subtracts what this slot has counted from the totals by which the server limits its unanswered requests.
    pub(super) fn release(self, load: &mut Load) {
        match self {
            Slot::InProgress(_) => {}
            Slot::Write(_, write) => load.remove_write(write),
            Slot::Done(_, _, response) => load.remove_reply(response_bytes(&response)),
            Slot::Local(_, request, ..) => load.remove_waiting(request.caller.tenant.as_ref(), request.memory_bytes()),
        }
    }
}

impl Lane {
    pub(super) fn new(order: Order) -> Lane {
        Lane {
            order,
            session: SessionId::NONE,
            expects_fresh_state: false,
            slots: VecDeque::new(),
            writes: Map::with_hasher(FixedState::with_seed(0)),
            held: 0,
            awaits_batch: false,
            pending_reads: PendingReads::default(),
            deferred: VecDeque::new(),
            deferred_bytes: 0,
        }
    }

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

    pub(super) fn may_have_reads(&self) -> bool {
        !self.pending_reads.is_empty() || self.first_in_progress().is_some()
    }

    pub(super) fn is_unanswered_write(&self, write: Tag) -> bool {
        self.slots.iter().rev().any(|slot| matches!(slot, Slot::Write(tag, _) if *tag == write))
    }

    /// The number of this client's begun requests from `write` on, including that write. Returns `None` if the write is
    /// not among them, or if no unanswered request precedes it.
    pub(crate) fn count_from(&self, write: Tag) -> Option<usize> {
        let is_write = |slot: &Slot| matches!(slot, Slot::Write(tag, _) | Slot::Done(tag, ..) if *tag == write);
        let position = self.slots.iter().position(is_write)?;
        (position > 0).then(|| self.slots.len() - position)
    }

    /// Whether this client has any unanswered request that is older than its last `count` begun ones.
    pub(crate) fn has_requests_before(&self, count: usize) -> bool {
        self.slots.len() > count
    }

    pub(crate) fn has_reads_before(&self, count: usize) -> bool {
        !self.slots.iter().rev().skip(count).all(Slot::may_be_write)
    }

    /// Records whether a request shows that the client expects a fresh state, and so has to be disconnected from a
    /// stale server.
    ///
    /// A request to attach a session does not count, because it may fail; a session that is attached counts by itself.
    /// Writes do not count either. The leader decides them, and a large write on a slow link may itself be why this
    /// server's state is stale.
    pub(crate) fn track_consistency(&mut self, request: &Request) {
        let is_ignored = matches!(request.op, Op::Local(LocalOp::AttachSession { .. }) | Op::Update(_));
        self.expects_fresh_state |= !is_ignored && request.consistency != Consistency::Local;
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.slots.is_empty()
    }

    /// Records that the first request, a keep-alive, waits for the next batch of keep-alives that goes to the leader.
    /// Returns whether other kinds of requests are queued behind it, in which case the batch should be sent early.
    pub(crate) fn begin_to_await_batch(&mut self) -> bool {
        self.awaits_batch = self.order == Order::Fifo;
        !self.deferred.is_empty() || self.slots.iter().skip(1).any(|slot| slot.keep_alive().is_none())
    }

    /// Adds a write to the unanswered requests of this client. The caller has already counted it in the server's
    /// totals.
    pub(crate) fn add_write(&mut self, tag: Tag, write: WriteLoad) {
        match self.order {
            Order::Fifo => {
                self.pending_reads.on_write(write.bytes as usize);
                self.slots.push_back(Slot::Write(tag, write));
            }
            Order::None => {
                self.writes.insert(tag, write);
            }
        }
    }

    /// Returns an unanswered write.
    pub(super) fn write(&self, tag: Tag) -> Option<&WriteLoad> {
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
    pub(super) fn tenant_of_first(&self) -> Option<&TenantName> {
        match self.slots.front() {
            Some(Slot::Local(_, request, ..)) => request.caller.tenant.as_ref(),
            _ => None,
        }
    }

    /// Emits a reply if its request is the oldest one of this client, and with it the held-back replies that follow.
    /// Otherwise holds the reply back. Returns `true` if the oldest request is now one that needs no leader, and can be
    /// answered.
    pub(super) fn complete(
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
                // A `StreamTree` request has no slot, because its items are not ordered with replies. So its error goes
                // out at once.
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
