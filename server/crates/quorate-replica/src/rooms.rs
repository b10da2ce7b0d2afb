//! `Rooms`: the memory for what the replica makes on demand: replies to reads, and slices of streams.
//!
//! While the process has memory to spare, they are made at once. Otherwise an outbox *claims* room, and only its own
//! work waits until the driver has *granted* it. A stream then goes on in steps so small that they only wait for its
//! own client. Replies to writes and the events of live watches cannot wait, and never come here.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

use quorate_types::OutboxId;

use crate::unanswered::LocalRequest;

/// What an outbox needs room for. It has at most one claim or grant for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Demand {
    Reads,
    /// Initial states, trees, and watches that catch up.
    Streams,
}

/// A claim in [`crate::Effects::claims`], or its grant in [`crate::Control::Grant`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutboxRoom {
    pub outbox: OutboxId,
    pub demand: Demand,
    pub bytes: usize,
}

#[derive(Debug)]
pub(crate) struct Rooms {
    /// What any outbox may still take in this turn.
    pub(crate) spare_bytes: usize,
    claimed: BTreeSet<(OutboxId, Demand)>,
    /// What is left of each grant.
    granted: BTreeMap<(OutboxId, Demand), usize>,
    /// The claims of this turn.
    new_claims: Vec<OutboxRoom>,
    /// Each is the first request of its ordered outbox.
    waiting_reads: BTreeMap<OutboxId, LocalRequest>,
    /// They have their room, or are past their deadline, and wait for the budget of a turn.
    due_reads: VecDeque<LocalRequest>,
}

impl Default for Rooms {
    fn default() -> Rooms {
        let (claimed, granted, new_claims, waiting_reads, due_reads) = Default::default();
        Rooms { spare_bytes: usize::MAX, claimed, granted, new_claims, waiting_reads, due_reads }
    }
}

impl Rooms {
    pub(crate) fn free_bytes(&self, outbox: OutboxId, demand: Demand) -> usize {
        self.granted.get(&(outbox, demand)).map_or(self.spare_bytes, |granted| self.spare_bytes.max(*granted))
    }

    /// Allows an eighth more than is free, because a list may have grown since its claim.
    pub(crate) fn fits_reply(&self, outbox: OutboxId, bytes: usize) -> bool {
        bytes - bytes / 8 <= self.free_bytes(outbox, Demand::Reads)
    }

    pub(crate) fn take(&mut self, outbox: OutboxId, demand: Demand, bytes: usize) {
        self.spare_bytes = self.spare_bytes.saturating_sub(bytes);
        if let Some(granted) = self.granted.get_mut(&(outbox, demand)) {
            *granted = granted.saturating_sub(bytes);
        }
    }

    /// Gives up the rest of a grant. An earlier claim that still waits keeps its size and its place.
    pub(crate) fn claim(&mut self, outbox: OutboxId, demand: Demand, bytes: usize) {
        self.granted.remove(&(outbox, demand));
        if self.claimed.insert((outbox, demand)) {
            self.new_claims.push(OutboxRoom { outbox, demand, bytes });
        }
    }

    /// Lets a read wait for the room of its reply.
    pub(crate) fn postpone(&mut self, read: LocalRequest, bytes: usize) {
        self.claim(read.outbox, Demand::Reads, bytes);
        self.waiting_reads.insert(read.outbox, read);
    }

    pub(crate) fn has_waiting_read(&self, outbox: OutboxId) -> bool {
        self.waiting_reads.contains_key(&outbox)
    }

    pub(crate) fn on_granted(&mut self, OutboxRoom { outbox, demand, bytes }: OutboxRoom) {
        self.claimed.remove(&(outbox, demand));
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

    /// The driver withdraws the claims of a closed outbox by itself.
    pub(crate) fn on_closed(&mut self, outbox: OutboxId) {
        self.waiting_reads.remove(&outbox);
        self.claimed.remove(&(outbox, Demand::Reads));
        self.claimed.remove(&(outbox, Demand::Streams));
    }

    /// Emits the new claims, and gives up each grant unless its work only waits for a later turn.
    pub(crate) fn end_turn(&mut self, is_queued: impl Fn(OutboxId, Demand) -> bool, claims: &mut Vec<OutboxRoom>) {
        claims.append(&mut self.new_claims);
        if self.granted.is_empty() {
            return;
        }
        let due: BTreeSet<_> = self.due_reads.iter().map(|read| (read.outbox, Demand::Reads)).collect();
        let unused = self.granted.extract_if(.., |key, _| !due.contains(key) && !is_queued(key.0, key.1));
        claims.extend(unused.map(|((outbox, demand), _)| OutboxRoom { outbox, demand, bytes: 0 }));
    }
}
