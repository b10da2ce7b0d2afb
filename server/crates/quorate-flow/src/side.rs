//! `Side`: the room of one direction, and the claims that wait for it.
//!
//! Room is granted while any is left, so a message of every size fits, and none blocks the queue. An eighth is a
//! reserve for tenants that hold nothing. So grants exceed the size by at most two messages: the last one in each part.

use alloc::collections::{BTreeMap, BTreeSet};

use crate::{AccountId, Direction, Tenant};

/// A claim is refused after this time, in which stalled holders are closed more than once.
pub const WAIT_MS_MAX: u64 = 15_000;

const RESERVE_DIVISOR: usize = 8;

/// The memory of a waiting claim, by which their number is limited.
const WAITER_BYTES: usize = 256;

/// Names a claim, and the room that it becomes. Later claims have greater numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RoomId(pub(crate) Direction, pub(crate) u64);

#[derive(Clone, Debug)]
pub struct Claim {
    pub account: AccountId,
    pub tenant: Tenant,
    pub direction: Direction,
    pub bytes: usize,
    /// The memory that the message takes even while it waits, such as the window of an HTTP/2 stream.
    pub parked_bytes: usize,
    /// The other room of the account is freed only after this message, which therefore does not wait if there is any.
    pub drains_account: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Granted,
    Waiting,
    Refused,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TenantUse {
    pub held_bytes: usize,
    pub waiters: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Side {
    pub(crate) size_bytes: usize,
    rooms: BTreeMap<RoomId, Room>,
    /// Each with the time at which it was made.
    waiting: BTreeMap<RoomId, (Claim, u64)>,
    /// Waiting claims that are granted out of turn: see [`Claim::drains_account`].
    blocked: BTreeSet<RoomId>,
    /// The room of each account that has some.
    pub(crate) holdings: BTreeMap<AccountId, usize>,
    pub(crate) refused: u64,
    /// Only those that hold or wait.
    tenants: BTreeMap<Tenant, Share>,
    common_bytes: usize,
    reserve_bytes: usize,
    parked_bytes: usize,
}

#[derive(Debug)]
struct Room {
    claim: Claim,
    is_in_reserve: bool,
}

#[derive(Debug, Default)]
struct Share {
    held_bytes: usize,
    parked_bytes: usize,
    queue: BTreeSet<RoomId>,
}

impl Claim {
    fn waiting_bytes(&self) -> usize {
        WAITER_BYTES + self.parked_bytes
    }
}

impl Side {
    pub(crate) fn claim(&mut self, id: RoomId, claim: Claim, now_ms: u64) -> Verdict {
        let share = self.tenants.get(&claim.tenant);
        let (held_bytes, is_first) = share.map_or((0, true), |share| (share.held_bytes, share.queue.is_empty()));
        if is_first && self.has_room_for(held_bytes) || self.would_block_room(&claim) {
            self.grant(id, claim);
            return Verdict::Granted;
        }
        let (parked_bytes, tenants) = (share.map_or(0, |share| share.parked_bytes), self.tenants.len().max(1));
        // A tenant with few waiters does not suffer from the many of another.
        if self.parked_bytes >= self.size_bytes && parked_bytes >= self.size_bytes / RESERVE_DIVISOR / tenants {
            self.refused += 1;
            return Verdict::Refused;
        }
        self.parked_bytes += claim.waiting_bytes();
        self.update_share(&claim.tenant, |share| {
            share.parked_bytes += claim.waiting_bytes();
            share.queue.insert(id);
        });
        self.waiting.insert(id, (claim, now_ms));
        Verdict::Waiting
    }

    pub(crate) fn charge(&mut self, id: RoomId, claim: Claim) {
        self.add_room(id, Room { claim, is_in_reserve: false });
    }

    pub(crate) fn resize(&mut self, id: RoomId, bytes: usize) {
        if let Some(mut room) = self.remove_room(id) {
            room.is_in_reserve &= bytes <= room.claim.bytes;
            room.claim.bytes = bytes;
            self.add_room(id, room);
        }
    }

    pub(crate) fn release(&mut self, id: RoomId) {
        self.remove_room(id);
        self.remove_waiter(id);
    }

    pub(crate) fn verdict(&self, id: RoomId) -> Verdict {
        match (self.rooms.contains_key(&id), self.waiting.contains_key(&id)) {
            (true, _) => Verdict::Granted,
            (_, true) => Verdict::Waiting,
            _ => Verdict::Refused,
        }
    }

    pub(crate) fn grant_next(&mut self) -> Option<RoomId> {
        let id = self.blocked.first().copied().or_else(|| self.next_in_turn())?;
        let claim = self.remove_waiter(id)?;
        self.grant(id, claim);
        Some(id)
    }

    /// Refuses the oldest claim, if its time is up.
    pub(crate) fn refuse_next(&mut self, now_ms: u64) -> Option<RoomId> {
        let (&id, _) = self.waiting.first_key_value().filter(|(_, (_, since_ms))| now_ms >= since_ms + WAIT_MS_MAX)?;
        self.refused += 1;
        self.remove_waiter(id).map(|_| id)
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.common_bytes + self.reserve_bytes
    }

    /// What has to be freed so that nothing waits.
    pub(crate) fn missing_bytes(&self) -> usize {
        match self.waiting.values().map(|(claim, _)| claim.bytes).sum() {
            0 => 0,
            wanted_bytes => wanted_bytes + self.common_bytes.saturating_sub(self.common_bytes_max()),
        }
    }

    /// What is held beyond the size and the largest message, which only charges can cause.
    pub(crate) fn overdrawn_bytes(&self) -> usize {
        let largest_bytes = self.rooms.values().map(|room| room.claim.bytes).max().unwrap_or(0);
        self.common_bytes.saturating_sub(self.size_bytes + largest_bytes)
    }

    pub(crate) fn waiters(&self) -> BTreeSet<AccountId> {
        self.waiting.values().map(|(claim, _)| claim.account).collect()
    }

    pub(crate) fn waiting_since_ms(&self) -> Option<u64> {
        self.waiting.values().next().map(|(_, since_ms)| *since_ms)
    }

    /// Finds the claims whose accounts were charged while they waited.
    pub(crate) fn find_blocked(&mut self) {
        let blocked = self.waiting.iter().filter(|(_, (claim, _))| self.would_block_room(claim));
        self.blocked = blocked.map(|(id, _)| *id).collect();
    }

    pub(crate) fn add_uses(&self, uses: &mut BTreeMap<Tenant, TenantUse>) {
        for (tenant, share) in &self.tenants {
            let used = uses.entry(tenant.clone()).or_default();
            used.held_bytes += share.held_bytes;
            used.waiters += share.queue.len();
        }
    }

    fn would_block_room(&self, claim: &Claim) -> bool {
        claim.drains_account && self.holdings.contains_key(&claim.account)
    }

    /// The oldest claim of the waiting tenant that holds least, if there is room.
    fn next_in_turn(&self) -> Option<RoomId> {
        self.waiting.first_key_value()?;
        let firsts = self.tenants.values().filter_map(|share| Some((share.held_bytes, *share.queue.first()?)));
        firsts.min().filter(|(held_bytes, _)| self.has_room_for(*held_bytes)).map(|(_, id)| id)
    }

    fn common_bytes_max(&self) -> usize {
        self.size_bytes - self.size_bytes / RESERVE_DIVISOR
    }

    fn has_room_for(&self, tenants_bytes: usize) -> bool {
        self.common_bytes < self.common_bytes_max()
            || tenants_bytes == 0 && self.reserve_bytes < self.size_bytes / RESERVE_DIVISOR
    }

    fn grant(&mut self, id: RoomId, claim: Claim) {
        let is_in_reserve = self.common_bytes >= self.common_bytes_max() && !self.would_block_room(&claim);
        self.add_room(id, Room { claim, is_in_reserve });
    }

    fn add_room(&mut self, id: RoomId, room: Room) {
        *self.part_of(&room) += room.claim.bytes;
        self.update_share(&room.claim.tenant, |share| share.held_bytes += room.claim.bytes);
        self.update_holding(room.claim.account, |bytes| bytes + room.claim.bytes);
        self.rooms.insert(id, room);
    }

    fn remove_room(&mut self, id: RoomId) -> Option<Room> {
        let room = self.rooms.remove(&id)?;
        *self.part_of(&room) -= room.claim.bytes;
        self.update_share(&room.claim.tenant, |share| share.held_bytes -= room.claim.bytes);
        self.update_holding(room.claim.account, |bytes| bytes - room.claim.bytes);
        Some(room)
    }

    fn remove_waiter(&mut self, id: RoomId) -> Option<Claim> {
        let (claim, _) = self.waiting.remove(&id)?;
        self.blocked.remove(&id);
        self.parked_bytes -= claim.waiting_bytes();
        self.update_share(&claim.tenant, |share| {
            share.parked_bytes -= claim.waiting_bytes();
            share.queue.remove(&id);
        });
        Some(claim)
    }

    fn part_of(&mut self, room: &Room) -> &mut usize {
        if room.is_in_reserve { &mut self.reserve_bytes } else { &mut self.common_bytes }
    }

    fn update_holding(&mut self, account: AccountId, update: impl FnOnce(usize) -> usize) {
        if let bytes @ 1.. = update(self.holdings.remove(&account).unwrap_or(0)) {
            self.holdings.insert(account, bytes);
        }
    }

    fn update_share(&mut self, tenant: &Tenant, update: impl FnOnce(&mut Share)) {
        let share = self.tenants.entry(tenant.clone()).or_default();
        update(share);
        if share.held_bytes == 0 && share.queue.is_empty() {
            self.tenants.remove(tenant);
        }
    }
}
