//! The rule for who has to go.

use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::pace::Pace;
use crate::side::Side;
use crate::{AccountId, FLOOR_BYTES};

/// Why an account is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The peer has moved next to nothing for the long timeout.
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
    pub(crate) pace: Pace,
}

/// `unclaimed_bytes` is the memory that could not wait for room. It may take as much as the side before it counts as a
/// shortage, and twice as much before progress is no excuse.
pub(crate) fn choose(
    mut debtors: Vec<Debtor>,
    side: &Side,
    unclaimed_bytes: usize,
    dead_ms: u64,
) -> Vec<(AccountId, Cause)> {
    let (mut missing_bytes, mut chosen) = (side.missing_bytes(), Vec::new());
    let mut excess_bytes = unclaimed_bytes.saturating_sub(2 * side.size_bytes);
    debtors.retain(|debtor| debtor.pace.is_behind);
    debtors.sort_by_key(|debtor| Reverse(debtor.held_bytes));
    debtors.retain(|Debtor { id, held_bytes, pace }| {
        let is_in_the_way = missing_bytes > 0 && *held_bytes > 0 || unclaimed_bytes > side.size_bytes;
        if pace.silent_ms >= dead_ms {
            chosen.push((*id, Cause::Dead));
        } else if pace.is_stalled() && is_in_the_way {
            chosen.push((*id, Cause::Stalled));
        } else {
            return true;
        }
        missing_bytes = missing_bytes.saturating_sub(*held_bytes);
        excess_bytes = excess_bytes.saturating_sub(pace.owed_bytes);
        false
    });
    // Readers that owe equally much probably share their values, which only the last of them frees.
    debtors.sort_by_key(|debtor| Reverse(debtor.pace.owed_bytes));
    for equals in debtors.chunk_by(|one, other| one.pace.owed_bytes == other.pace.owed_bytes) {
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
