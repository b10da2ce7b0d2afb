//! The eviction policy: which accounts a sweep closes.
//!
//! **A reader is evicted only in a shortage.** Its rate cannot tell whether it is alive, because its progress arrives
//! in steps of a whole window: a handler that takes 10 ms for each event of 300 bytes opens a window of 1 MiB once in
//! 35 s. Pings, TCP and the timeouts of sessions find the readers that are dead.
//!
//! A sender has no such steps, so a request that stops arriving ends after the read timeout.

use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::pace::Pace;
use crate::side::Side;
use crate::{AccountId, Direction, FLOOR_BYTES};

/// Why an account is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The peer has sent next to nothing of its request for the read timeout.
    Dead,
    /// The peer makes no progress, and others need the memory.
    Stalled,
    /// The last resort: what cannot wait piles up faster than the peer takes it.
    Overrun,
}

impl Cause {
    pub const ALL: [Cause; 3] = [Cause::Dead, Cause::Stalled, Cause::Overrun];

    pub fn name(self) -> &'static str {
        match self {
            Cause::Dead => "dead",
            Cause::Stalled => "stalled",
            Cause::Overrun => "overrun",
        }
    }
}

/// An account whose peer has bytes to take or to send.
pub(crate) struct Debtor {
    pub(crate) id: AccountId,
    pub(crate) held_bytes: usize,
    /// The direction in which `pace` was measured.
    pub(crate) direction: Direction,
    pub(crate) pace: Pace,
}

/// What clients take outside of their reservations.
#[derive(Clone, Copy)]
pub(crate) struct Pressure {
    /// The memory that could not wait for a reservation, such as that of events. Once it exceeds the size of a
    /// direction, we evict stalled clients. Above twice that size we also evict slow ones, the largest backlog first.
    pub(crate) unclaimed_bytes: usize,
    /// See [`crate::Pool::report_refusal`].
    pub(crate) has_refused: bool,
}

pub(crate) fn choose(
    mut debtors: Vec<Debtor>,
    side: &Side,
    pressure: Pressure,
    read_timeout_ms: u64,
) -> Vec<(AccountId, Cause)> {
    let mut missing_bytes = side.missing_bytes();
    let mut excess_bytes = pressure.unclaimed_bytes.saturating_sub(2 * side.size_bytes);
    let mut chosen = Vec::new();
    let mut spared = Vec::new();
    debtors.retain(|debtor| debtor.pace.is_behind);
    debtors.sort_by_key(|debtor| Reverse(debtor.held_bytes));
    for debtor in debtors {
        let has_timed_out = debtor.pace.silent_ms >= read_timeout_ms;
        let is_in_the_way = missing_bytes > 0 && debtor.held_bytes > 0
            || pressure.unclaimed_bytes > side.size_bytes
            || pressure.has_refused && has_timed_out;
        let cause = if has_timed_out && debtor.direction == Direction::Arriving {
            Cause::Dead
        } else if debtor.pace.is_stalled() && is_in_the_way {
            Cause::Stalled
        } else {
            spared.push(debtor);
            continue;
        };
        chosen.push((debtor.id, cause));
        missing_bytes = missing_bytes.saturating_sub(debtor.held_bytes);
        excess_bytes = excess_bytes.saturating_sub(debtor.pace.owed_bytes);
    }
    // Readers that owe equally much probably share their values, which only the last of them frees.
    spared.sort_by_key(|debtor| Reverse(debtor.pace.owed_bytes));
    for equals in spared.chunk_by(|one, other| one.pace.owed_bytes == other.pace.owed_bytes) {
        let owed_bytes = equals[0].pace.owed_bytes;
        for debtor in equals {
            if excess_bytes == 0 || owed_bytes <= FLOOR_BYTES {
                return chosen;
            }
            chosen.push((debtor.id, Cause::Overrun));
            excess_bytes = excess_bytes.saturating_sub(debtor.held_bytes);
        }
        excess_bytes = excess_bytes.saturating_sub(owed_bytes.saturating_sub(equals[0].held_bytes));
    }
    chosen
}
