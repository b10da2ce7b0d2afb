//! `Reservations`: the replica's side of flow control, for what it creates on demand: replies to reads, and the slices
//! in which it sends streams.
//!
//! While the process has memory to spare, the replica creates them at once. Otherwise it *requests* a reservation for
//! the client's outbox, and only the work of that outbox waits until the driver has *granted* it. A stream then goes on
//! in steps within the unmetered allowance, which wait only for its own client. Replies to writes and the events of
//! live watches cannot wait, so they need no reservation here.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use quorate_types::OutboxId;

use crate::unanswered::LocalRequest;

/// The kind of work for which a client's connection needs memory. A connection has at most one reservation for each
/// kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Demand {
    Reads,
    /// Long responses that are sent in slices: the content of a subtree, the initial state of a watch, or the past
    /// changes that a resumed watch has missed.
    Streams,
}

/// Memory for the replies to one client. The replica sends this value to the event loop to request the memory
/// ([`crate::Effects::reservations`]). The event loop sends it back once the memory is granted
/// ([`crate::Control::Grant`]).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutboxReservation {
    pub outbox: OutboxId,
    pub demand: Demand,
    pub bytes: usize,
}

#[derive(Debug)]
pub(crate) struct Reservations {
    /// The bytes that the replies to all clients together may still take without a reservation, in this iteration of
    /// the event loop.
    pub(crate) spare_bytes: usize,
    /// The requests that the driver has not granted yet.
    requested: BTreeSet<(OutboxId, Demand)>,
    /// The unused bytes of each grant.
    granted: BTreeMap<(OutboxId, Demand), usize>,
    /// The requests that go to the driver at the end of this iteration of the event loop.
    new_requests: Vec<OutboxReservation>,
    /// The reads that wait for the memory of their replies. A client has at most one here, which is its oldest
    /// unanswered request.
    waiting_reads: BTreeMap<OutboxId, LocalRequest>,
    /// The reads whose wait has ended, by a grant or by their deadline. The event loop answers them when it has time.
    due_reads: VecDeque<LocalRequest>,
}

impl Default for Reservations {
    fn default() -> Reservations {
        Reservations {
            spare_bytes: usize::MAX,
            requested: BTreeSet::new(),
            granted: BTreeMap::new(),
            new_requests: Vec::new(),
            waiting_reads: BTreeMap::new(),
            due_reads: VecDeque::new(),
        }
    }
}

impl Reservations {
    pub(crate) fn free_bytes(&self, outbox: OutboxId, demand: Demand) -> usize {
        self.granted.get(&(outbox, demand)).map_or(self.spare_bytes, |granted| self.spare_bytes.max(*granted))
    }

    /// Whether a reply of this size may be sent now. An eighth of it may lack memory, because a list of children can
    /// grow while its read waits for the grant. Without that tolerance, the read might have to wait again and again.
    pub(crate) fn fits_reply(&self, outbox: OutboxId, bytes: usize) -> bool {
        bytes - bytes / 8 <= self.free_bytes(outbox, Demand::Reads)
    }

    pub(crate) fn take(&mut self, outbox: OutboxId, demand: Demand, bytes: usize) {
        self.spare_bytes = self.spare_bytes.saturating_sub(bytes);
        if let Some(granted) = self.granted.get_mut(&(outbox, demand)) {
            *granted = granted.saturating_sub(bytes);
        }
    }

    /// Asks the driver for memory, and gives up what is left of an earlier grant. If an earlier request for the same
    /// work still waits, that one keeps its size and its place in the queue.
    pub(crate) fn request(&mut self, outbox: OutboxId, demand: Demand, bytes: usize) {
        self.granted.remove(&(outbox, demand));
        if self.requested.insert((outbox, demand)) {
            self.new_requests.push(OutboxReservation { outbox, demand, bytes });
        }
    }

    /// Lets a read wait until the driver has granted `bytes` for its reply.
    pub(crate) fn postpone(&mut self, read: LocalRequest, bytes: usize) {
        self.request(read.outbox, Demand::Reads, bytes);
        self.waiting_reads.insert(read.outbox, read);
    }

    pub(crate) fn has_waiting_read(&self, outbox: OutboxId) -> bool {
        self.waiting_reads.contains_key(&outbox)
    }

    pub(crate) fn on_granted(&mut self, OutboxReservation { outbox, demand, bytes }: OutboxReservation) {
        self.requested.remove(&(outbox, demand));
        self.granted.insert((outbox, demand), bytes);
        if demand == Demand::Reads {
            self.due_reads.extend(self.waiting_reads.remove(&outbox));
        }
    }

    pub(crate) fn time_out(&mut self, now_ms: u64) {
        let late = self.waiting_reads.extract_if(.., |_, read| read.request.deadline_ms <= now_ms);
        self.due_reads.extend(late.map(|(_, read)| read));
    }

    pub(crate) fn has_due_reads(&self) -> bool {
        !self.due_reads.is_empty()
    }

    pub(crate) fn next_due_read(&mut self) -> Option<LocalRequest> {
        self.due_reads.pop_front()
    }

    /// Forgets what a client whose connection has ended was waiting for. The event loop needs no message, because it
    /// withdraws these requests for memory by itself.
    pub(crate) fn on_closed(&mut self, outbox: OutboxId) {
        self.waiting_reads.remove(&outbox);
        self.requested.remove(&(outbox, Demand::Reads));
        self.requested.remove(&(outbox, Demand::Streams));
    }

    /// Ends an iteration of the event loop, and emits the new requests for memory. Memory that was granted is given
    /// back, by a request for 0 bytes, unless the work that needs it `is_queued` for a later iteration.
    pub(crate) fn end_turn(&mut self, is_queued: impl Fn(OutboxId, Demand) -> bool, out: &mut Vec<OutboxReservation>) {
        out.append(&mut self.new_requests);
        if self.granted.is_empty() {
            return;
        }
        let due: BTreeSet<_> = self.due_reads.iter().map(|read| (read.outbox, Demand::Reads)).collect();
        let is_needed = |outbox, demand| due.contains(&(outbox, demand)) || is_queued(outbox, demand);
        for ((outbox, demand), _) in self.granted.extract_if(.., |&(outbox, demand), _| !is_needed(outbox, demand)) {
            out.push(OutboxReservation { outbox, demand, bytes: 0 });
        }
    }
}
