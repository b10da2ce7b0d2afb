//! `Pool`: the accounts of all connections and streams, the room of both directions, and the rule for who has to go.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::pace::{Pace, Traffic};
use crate::side::{Claim, RoomId, Side, TenantUse, Verdict};
use crate::{Direction, FLOOR_BYTES};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccountId(u64);

/// Why an account is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The peer has not moved a byte for the long timeout.
    Dead,
    /// The peer makes no progress, and others need the memory.
    Stalled,
    /// The last resort: what cannot wait piles up faster than the peer takes it.
    Overrun,
}

/// `P` is the caller's handle of a peer. After each call that changes the pool, call [`Pool::next_decided`] until it
/// returns `None`.
#[derive(Debug)]
pub struct Pool<P> {
    accounts: BTreeMap<AccountId, (P, [Pace; 2])>,
    sides: [Side; 2],
    dead_ms: u64,
    /// The sum of the times that sweeps have reported.
    now_ms: u64,
    last_number: u64,
}

impl<P> Pool<P> {
    /// Each direction has `size_bytes`. A peer is dead after it has moved nothing for `dead_ms`.
    pub fn new(size_bytes: usize, dead_ms: u64) -> Pool<P> {
        let mut pool =
            Pool { accounts: BTreeMap::new(), sides: Default::default(), dead_ms, now_ms: 0, last_number: 0 };
        pool.set_size(size_bytes);
        pool
    }

    pub fn set_size(&mut self, size_bytes: usize) {
        self.sides.iter_mut().for_each(|side| side.size_bytes = size_bytes);
    }

    pub fn open(&mut self, peer: P) -> AccountId {
        let id = AccountId(self.next_number());
        self.accounts.insert(id, (peer, Default::default()));
        id
    }

    /// The room of a closed account counts until it is released, because the memory is in use until then.
    pub fn close(&mut self, account: AccountId) -> Option<P> {
        self.accounts.remove(&account).map(|(peer, _)| peer)
    }

    /// Asks for the room of a whole message. A message that holds room must not claim more, or two could block each other.
    pub fn claim(&mut self, claim: Claim) -> (RoomId, Verdict) {
        let id = RoomId(claim.direction, self.next_number());
        (id, self.sides[id.0 as usize].claim(id, claim, self.now_ms))
    }

    /// Takes room for what cannot wait, even if there is none.
    pub fn charge(&mut self, claim: Claim) -> RoomId {
        let id = RoomId(claim.direction, self.next_number());
        self.sides[id.0 as usize].charge(id, claim);
        id
    }

    /// Growth is a [charge](Pool::charge).
    pub fn resize(&mut self, room: RoomId, bytes: usize) {
        self.sides[room.0 as usize].resize(room, bytes);
    }

    /// Frees room, or withdraws a claim.
    pub fn release(&mut self, room: RoomId) {
        self.sides[room.0 as usize].release(room);
    }

    pub fn verdict(&self, room: RoomId) -> Verdict {
        self.sides[room.0 as usize].verdict(room)
    }

    /// Grants or refuses one claim that has waited.
    pub fn next_decided(&mut self) -> Option<RoomId> {
        self.sides.iter_mut().find_map(|side| side.grant_next().or_else(|| side.refuse_next(self.now_ms)))
    }

    pub fn held_bytes(&self, direction: Direction) -> usize {
        self.sides[direction as usize].held_bytes()
    }

    pub fn uses(&self, direction: Direction) -> Vec<TenantUse> {
        self.sides[direction as usize].uses()
    }

    /// The open accounts that have room, with its size, the largest first.
    pub fn holders(&self, direction: Direction) -> Vec<(&P, usize)> {
        let holdings = self.sides[direction as usize].holdings().into_iter().filter(|(_, bytes)| *bytes > 0);
        let mut holders: Vec<_> =
            holdings.filter_map(|(id, bytes)| Some((&self.accounts.get(&id)?.0, bytes))).collect();
        holders.sort_by_key(|(_, bytes)| Reverse(*bytes));
        holders
    }

    /// Lets time pass, and closes the accounts that have to go. `kept_bytes` are the shared values that only their
    /// readers keep in memory.
    pub fn sweep(
        &mut self,
        elapsed_ms: u64,
        kept_bytes: usize,
        traffic_of: impl Fn(&P, Direction) -> Traffic,
    ) -> Vec<(P, Cause)> {
        self.now_ms += elapsed_ms;
        let mut closed = Vec::new();
        for (direction, mut unclaimed_bytes) in [(Direction::Arriving, 0), (Direction::Leaving, kept_bytes)] {
            let side = &self.sides[direction as usize];
            let (holdings, mut debtors) = (side.holdings(), Vec::new());
            for (id, (peer, paces)) in &mut self.accounts {
                let (pace, mut traffic) = (&mut paces[direction as usize], traffic_of(peer, direction));
                let held_bytes = holdings.get(id).copied();
                let owed_bytes = traffic.owed_bytes;
                if held_bytes == Some(0) {
                    // The peer waits for us.
                    traffic.owed_bytes = 0;
                }
                pace.observe(traffic, elapsed_ms);
                unclaimed_bytes += if pace.is_stalled() { traffic.floor_bytes } else { 0 };
                if owed_bytes > 0 {
                    debtors.push(Debtor { id: *id, held_bytes: held_bytes.unwrap_or(0), owed_bytes, pace: *pace });
                }
            }
            for (id, cause) in choose(debtors, side, unclaimed_bytes + side.overdrawn_bytes(), self.dead_ms) {
                closed.extend(self.close(id).map(|peer| (peer, cause)));
            }
        }
        closed
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}

/// An account whose peer has bytes to take or to send.
struct Debtor {
    id: AccountId,
    held_bytes: usize,
    owed_bytes: usize,
    pace: Pace,
}

/// The rule for who has to go. `unclaimed_bytes` is the memory that could not wait for room. It may take as much as
/// the side before it counts as a shortage, and twice as much before progress is no excuse.
fn choose(mut debtors: Vec<Debtor>, side: &Side, unclaimed_bytes: usize, dead_ms: u64) -> Vec<(AccountId, Cause)> {
    debtors.sort_by_key(|debtor| Reverse(debtor.held_bytes));
    let (mut missing_bytes, mut chosen) = (side.missing_bytes(), Vec::new());
    for Debtor { id, held_bytes, pace, .. } in &debtors {
        let is_in_the_way = missing_bytes > 0 && *held_bytes > 0 || unclaimed_bytes > side.size_bytes;
        if pace.silent_ms >= dead_ms {
            chosen.push((*id, Cause::Dead));
        } else if pace.is_stalled() && is_in_the_way {
            chosen.push((*id, Cause::Stalled));
        } else {
            continue;
        }
        missing_bytes = missing_bytes.saturating_sub(*held_bytes);
    }
    if !chosen.is_empty() {
        return chosen;
    }
    // Readers that owe equally much probably share their values, which only the last of them frees.
    debtors.sort_by_key(|debtor| Reverse(debtor.owed_bytes));
    let mut excess_bytes = unclaimed_bytes.saturating_sub(2 * side.size_bytes);
    for equals in debtors.chunk_by(|one, other| one.owed_bytes == other.owed_bytes) {
        if excess_bytes == 0 || equals[0].owed_bytes <= FLOOR_BYTES {
            break;
        }
        chosen.extend(equals.iter().map(|debtor| (debtor.id, Cause::Overrun)));
        excess_bytes = excess_bytes.saturating_sub(equals[0].owed_bytes);
    }
    chosen
}
