//! `EnsembleEvents`: the recent events of the ensemble that this server has seen.
//!
//! A flapping link causes the same few events again and again, and would push an election out of a plain ring buffer.
//! So each cause and peer has a queue of its own, and a full queue evicts from the epoch that has the most events in
//! it. A burst is folded: a link that flaps 40 times in one epoch leaves three events of each cause, the last with the
//! count 38.

use std::collections::BTreeMap;

use quorate_proto::v1::ClusterEvent;
use quorate_types::{Epoch, Now};

/// Maximum number of events with the same cause and peer.
const QUEUE_MAX: usize = 16;

/// Number of events of a burst that are kept. The last one stands for all later ones.
const BURST_MAX: usize = 3;

/// Events belong to one burst if they are at most this far apart.
const BURST_GAP_MS: u64 = 600_000;

#[derive(Default)]
pub(super) struct EnsembleEvents {
    /// By cause and peer, each with the oldest first.
    queues: BTreeMap<(String, u32), Vec<Entry>>,
    last_number: u64,
}

struct Entry {
    event: ClusterEvent,
    epoch: Epoch,
    /// The monotonic time of its last occurrence.
    at_ms: u64,
    /// Orders the events of one millisecond.
    number: u64,
}

impl EnsembleEvents {
    pub(super) fn push(&mut self, event: ClusterEvent, epoch: Epoch, now: Now) {
        self.last_number += 1;
        let queue = self.queues.entry((event.cause.clone(), event.peer_id)).or_default();
        queue.push(Entry { event, epoch, at_ms: now.monotonic_ms, number: self.last_number });
        if queue.len() > QUEUE_MAX {
            let count_of = |epoch| queue.iter().filter(|entry| entry.epoch == epoch).count();
            // Of equal ones, `max_by_key` returns the last.
            let evicted = (0..queue.len()).rev().max_by_key(|index| count_of(queue[*index].epoch));
            queue.remove(evicted.expect("the queue is not empty"));
        }
    }

    /// As [`EnsembleEvents::push`], but within a burst the event replaces the one before. Returns it with its count.
    pub(super) fn push_or_fold(&mut self, mut event: ClusterEvent, epoch: Epoch, now: Now) -> ClusterEvent {
        if let Some(queue) = self.queues.get_mut(&(event.cause.clone(), event.peer_id))
            && ends_with_burst(queue, epoch, now)
            && let Some(Entry { event: before, .. }) = queue.pop()
        {
            event.count = before.count + 1;
            event.first_time_ms = before.first_time_ms;
        }
        self.push(event.clone(), epoch, now);
        event
    }

    /// The events that have occurred since a monotonic time, the oldest first.
    pub(super) fn since(&self, since_ms: u64) -> Vec<ClusterEvent> {
        let mut entries: Vec<&Entry> = self.queues.values().flatten().filter(|entry| entry.at_ms >= since_ms).collect();
        entries.sort_unstable_by_key(|entry| entry.number);
        entries.into_iter().map(|entry| entry.event.clone()).collect()
    }
}

fn ends_with_burst(queue: &[Entry], epoch: Epoch, now: Now) -> bool {
    let is_recent = |entry: &&Entry| entry.epoch == epoch && now.monotonic_ms <= entry.at_ms + BURST_GAP_MS;
    let recent = queue.iter().rev().take_while(is_recent);
    recent.map(|entry| entry.event.count).sum::<u64>() >= BURST_MAX as u64
}
