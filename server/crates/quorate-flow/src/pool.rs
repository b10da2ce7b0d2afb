//! `Pool`: the accounts of all connections and streams, and the room of both directions.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::pace::{Pace, STALL_MS, Traffic};
use crate::rule::{Cause, Debtor, Pressure, choose};
use crate::side::{Claim, RoomId, Side, TenantUse, Verdict};
use crate::{Direction, Tenant};

/// Without a shortage, sweeps look at the accounts more rarely the more there are, so an idle crowd costs little time.
const CALM_ACCOUNTS_PER_MS: u64 = 25;
const CALM_MS_MAX: u64 = STALL_MS / 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccountId(u64);

/// `P` is the caller's handle of a peer. After each call that changes the pool, call [`Pool::next_decided`] until it
/// returns `None`.
#[derive(Debug)]
pub struct Pool<P> {
    accounts: BTreeMap<AccountId, P>,
    sides: [Side; 2],
    seen: [Seen; 2],
    read_timeout_ms: u64,
    /// See [`Pool::report_refusal`].
    has_refused: bool,
    /// The sum of the times that the caller has reported.
    now_ms: u64,
    last_number: u64,
}

/// The last look at the accounts in one direction.
#[derive(Debug, Default)]
struct Seen {
    at_ms: u64,
    /// Only of those that owed bytes.
    paces: BTreeMap<AccountId, Pace>,
}

impl<P> Pool<P> {
    /// Each direction has `size_bytes`. A request ends if nothing of it arrives for `read_timeout_ms`.
    pub fn new(size_bytes: usize, read_timeout_ms: u64) -> Pool<P> {
        let (accounts, sides, seen) = Default::default();
        let mut pool = Pool { accounts, sides, seen, read_timeout_ms, has_refused: false, now_ms: 0, last_number: 0 };
        pool.set_size(size_bytes);
        pool
    }

    pub fn set_size(&mut self, size_bytes: usize) {
        self.sides.iter_mut().for_each(|side| side.size_bytes = size_bytes);
    }

    /// Says that the process refuses a download or a subscriber, for lack of memory or of permits. Readers hold these
    /// outside of the pool. So the next look at the readers evicts those that have taken nothing for the read timeout.
    pub fn report_refusal(&mut self) {
        self.has_refused = true;
    }

    pub fn open(&mut self, peer: P) -> AccountId {
        let id = AccountId(self.next_number());
        self.accounts.insert(id, peer);
        id
    }

    /// The room of a closed account counts until it is released, because the memory is in use until then.
    pub fn close(&mut self, account: AccountId) -> Option<P> {
        self.accounts.remove(&account)
    }

    /// Asks for the room of a whole message. One that holds room must not claim more, or two could block each other.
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

    /// Of each direction.
    pub fn size_bytes(&self) -> usize {
        self.sides[0].size_bytes
    }

    /// For how long the oldest claim has waited.
    pub fn wait_ms(&self) -> u64 {
        self.sides.iter().filter_map(Side::waiting_since_ms).min().map_or(0, |since_ms| self.now_ms - since_ms)
    }

    /// The number of all claims that were refused.
    pub fn refused(&self) -> u64 {
        self.sides.iter().map(|side| side.refused).sum()
    }

    /// The tenants that hold or wait.
    pub fn uses(&self) -> BTreeMap<Tenant, TenantUse> {
        let mut uses = BTreeMap::new();
        self.sides.iter().for_each(|side| side.add_uses(&mut uses));
        uses
    }

    /// The open accounts that have room in a direction, with its size, the largest first.
    pub fn holders(&self) -> impl Iterator<Item = (&P, usize)> {
        let mut holdings: Vec<_> = self.sides.iter().flat_map(|side| &side.holdings).collect();
        holdings.sort_by_key(|(_, bytes)| Reverse(**bytes));
        holdings.into_iter().filter_map(|(id, bytes)| Some((self.accounts.get(id)?, *bytes)))
    }

    /// Lets time pass that counts against no peer. It still counts for the claims that wait.
    pub fn excuse(&mut self, elapsed_ms: u64) {
        self.now_ms += elapsed_ms;
        self.seen.iter_mut().for_each(|seen| seen.at_ms += elapsed_ms);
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
        for (direction, kept_bytes) in [(Direction::Leaving, kept_bytes), (Direction::Arriving, 0)] {
            let chosen = self.sweep_side(direction, kept_bytes, |peer| traffic_of(peer, direction));
            closed.extend(chosen.into_iter().filter_map(|(id, cause)| Some((self.close(id)?, cause))));
        }
        closed
    }

    fn sweep_side(
        &mut self,
        direction: Direction,
        kept_bytes: usize,
        traffic_of: impl Fn(&P) -> Traffic,
    ) -> Vec<(AccountId, Cause)> {
        let (side, seen) = (&mut self.sides[direction as usize], &mut self.seen[direction as usize]);
        side.find_blocked();
        let (waiters, elapsed_ms) = (side.waiters(), self.now_ms - seen.at_ms);
        let mut unclaimed_bytes = kept_bytes + side.overdrawn_bytes();
        let is_short = !waiters.is_empty() || unclaimed_bytes > side.size_bytes;
        if !is_short && elapsed_ms < (self.accounts.len() as u64 / CALM_ACCOUNTS_PER_MS).min(CALM_MS_MAX) {
            return Vec::new();
        }
        let mut debtors = Vec::new();
        for (&id, peer) in &self.accounts {
            let traffic = traffic_of(peer);
            if traffic.owed_bytes == 0 {
                continue;
            }
            let held_bytes = side.holdings.get(&id).copied().unwrap_or(0);
            let mut pace = seen.paces.get(&id).copied().unwrap_or_default();
            pace.observe(traffic, held_bytes > 0 || !waiters.contains(&id), elapsed_ms);
            unclaimed_bytes += if pace.is_stalled() { traffic.floor_bytes } else { 0 };
            debtors.push(Debtor { id, held_bytes, direction, pace });
        }
        *seen = Seen { at_ms: self.now_ms, paces: debtors.iter().map(|debtor| (debtor.id, debtor.pace)).collect() };
        if direction == Direction::Arriving {
            // A request that has arrived keeps its room until its reply, for which the peer has to read.
            let [arriving, leaving] = &self.seen;
            for (&id, &held_bytes) in side.holdings.iter().filter(|(id, _)| !arriving.paces.contains_key(id)) {
                if let Some(&pace) = leaving.paces.get(&id) {
                    debtors.push(Debtor { id, held_bytes, direction: Direction::Leaving, pace });
                }
            }
        }
        let has_refused = direction == Direction::Leaving && core::mem::take(&mut self.has_refused);
        let pressure = Pressure { unclaimed_bytes, has_refused };
        choose(debtors, side, pressure, self.read_timeout_ms)
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}
