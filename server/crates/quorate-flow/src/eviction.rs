//! The eviction policy: which clients a sweep of the pool disconnects.
//!
//! **A reader is evicted only in a shortage.** Its rate cannot tell whether it is alive, because the server sees its
//! progress in steps of a whole HTTP/2 window. A handler that takes 10 ms for each event of 300 bytes opens a window of
//! 1 MiB only once in 35 s. Pings, TCP and the timeouts of sessions find the readers that are dead.
//!
//! A sender has no such steps, so a request that stops arriving ends after the read timeout, even without a shortage.

use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::budget::Budget;
use crate::stall_detector::StallDetector;
use crate::{AccountId, Direction, UNMETERED_BYTES};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvictionCause {
    /// The client has begun a request, and then sent next to nothing for the whole read timeout.
    Dead,
    /// The client makes no progress, and other clients need its memory.
    Stalled,
    /// The last resort. The client makes progress, but data that cannot wait, such as events, piles up faster than the
    /// client reads it.
    Overrun,
}

impl EvictionCause {
    pub const ALL: [EvictionCause; 3] = [EvictionCause::Dead, EvictionCause::Stalled, EvictionCause::Overrun];

    /// The spelling in logs, in the labels of metrics, and in `quorate status`.
    pub fn name(self) -> &'static str {
        match self {
            EvictionCause::Dead => "dead",
            EvictionCause::Stalled => "stalled",
            EvictionCause::Overrun => "overrun",
        }
    }
}

/// An account that could be evicted, because its client has a backlog: bytes that it has yet to read or send.
pub(crate) struct Candidate {
    pub(crate) account: AccountId,
    /// The memory that the account holds in the budget that is being swept.
    pub(crate) held_bytes: usize,
    /// Whether the client is late in sending or in reading. A client that is late in reading can also block the memory
    /// for requests, because its request keeps that memory until the reply is sent.
    pub(crate) direction: Direction,
    pub(crate) detector: StallDetector,
}

/// The signs of a shortage that the budget cannot see, because they concern memory outside of its reservations.
#[derive(Clone, Copy)]
pub(crate) struct Pressure {
    /// The memory that was allocated without waiting for a reservation, such as that of events. Once it exceeds the
    /// budget, we evict stalled clients. Above twice the budget we also evict slow ones, the largest backlog first.
    pub(crate) unreserved_bytes: usize,
    /// The process has refused a download or a subscriber since the accounts were last scanned. We then evict the
    /// readers that have been silent for the read timeout, to free their places.
    pub(crate) has_refused: bool,
}

/// Returns the accounts to evict. It chooses no more of them than it takes to end the shortage.
pub(crate) fn choose_victims(
    mut candidates: Vec<Candidate>,
    budget: &Budget,
    pressure: Pressure,
    read_timeout_ms: u64,
) -> Vec<(AccountId, EvictionCause)> {
    let mut missing_bytes = budget.missing_bytes();
    let mut excess_bytes = pressure.unreserved_bytes.saturating_sub(2 * budget.size_bytes);
    let mut victims = Vec::new();
    let mut spared = Vec::new();
    candidates.retain(|candidate| candidate.detector.is_behind);
    candidates.sort_by_key(|candidate| Reverse(candidate.held_bytes));
    for candidate in candidates {
        let has_timed_out = candidate.detector.silent_ms() >= read_timeout_ms;
        let blocks_waiters = missing_bytes > 0 && candidate.held_bytes > 0;
        let blocks_newcomers = pressure.has_refused && has_timed_out;
        let is_memory_needed = blocks_waiters || blocks_newcomers || pressure.unreserved_bytes > budget.size_bytes;
        let cause = if has_timed_out && candidate.direction == Direction::Inbound {
            EvictionCause::Dead
        } else if candidate.detector.is_stalled() && is_memory_needed {
            EvictionCause::Stalled
        } else {
            spared.push(candidate);
            continue;
        };
        victims.push((candidate.account, cause));
        missing_bytes = missing_bytes.saturating_sub(candidate.held_bytes);
        excess_bytes = excess_bytes.saturating_sub(candidate.detector.backlog_bytes);
    }
    victims.extend(choose_overrun(spared, excess_bytes));
    victims
}

/// The last resort: chooses clients that do make progress, the largest backlog first, until `excess_bytes` are freed.
fn choose_overrun(mut candidates: Vec<Candidate>, mut excess_bytes: usize) -> Vec<(AccountId, EvictionCause)> {
    let mut victims = Vec::new();
    candidates.sort_by_key(|candidate| Reverse(candidate.detector.backlog_bytes));
    // Readers with equal backlogs probably wait for the same values, which are in memory once. So each eviction frees
    // the reader's own reservation, and only the last eviction of such a group frees the values.
    for group in candidates.chunk_by(|one, other| one.detector.backlog_bytes == other.detector.backlog_bytes) {
        let backlog_bytes = group[0].detector.backlog_bytes;
        for candidate in group {
            if excess_bytes == 0 || backlog_bytes <= UNMETERED_BYTES {
                return victims;
            }
            victims.push((candidate.account, EvictionCause::Overrun));
            excess_bytes = excess_bytes.saturating_sub(candidate.held_bytes);
        }
        let shared_bytes = backlog_bytes.saturating_sub(group[0].held_bytes);
        excess_bytes = excess_bytes.saturating_sub(shared_bytes);
    }
    victims
}
