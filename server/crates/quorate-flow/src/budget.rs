//! `Budget`: the memory of one direction, with its reservations and the requests that wait for one.
//!
//! The budget has two parts. Seven eighths are *common* memory for all tenants. The last eighth is *headroom* for
//! tenants that hold nothing, so that one tenant's crowd cannot lock the others out.
//!
//! A request is granted while its part has any memory left, even if the request is larger than that. So a message of
//! every size fits, and a large one never blocks the queue. The grants exceed the budget by at most two messages: the
//! last one in each part.

use alloc::collections::{BTreeMap, BTreeSet};

use crate::{AccountId, Direction, Tenant};

/// A request for a reservation is refused after it has waited this long. That is enough for several rounds of evicting
/// stalled clients, so a longer wait means that the process is overloaded.
pub const WAIT_MS_MAX: u64 = 15_000;

/// The headroom for tenants that hold nothing is the size of the budget divided by this.
const HEADROOM_DIVISOR: usize = 8;

/// The estimated memory of one entry in the queue. Counting it bounds the length of the queue even for requests that
/// have no bytes buffered.
const WAITER_BYTES: usize = 256;

/// Identifies a reservation from the moment at which it is requested. Within a direction, the ids are ordered by age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReservationId {
    pub(crate) direction: Direction,
    pub(crate) number: u64,
}

#[derive(Clone, Debug)]
pub struct ReservationRequest {
    pub account: AccountId,
    pub tenant: Tenant,
    pub direction: Direction,
    pub bytes: usize,
    /// The memory that the message takes even while it waits for the reservation, such as the bytes that have arrived
    /// within the window of an HTTP/2 stream.
    pub buffered_bytes: usize,
    /// Sending this message is what frees the other reservations of the account. If the account has any, the request
    /// skips the queue. If it stood in the queue, it could wait for memory that only it can free, which would be a
    /// deadlock.
    pub drains_account: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReservationState {
    Granted,
    Waiting,
    Refused,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TenantUsage {
    pub held_bytes: usize,
    pub waiters: usize,
}

#[derive(Debug, Default)]
pub(crate) struct Budget {
    pub(crate) size_bytes: usize,
    reservations: BTreeMap<ReservationId, Reservation>,
    /// The requests that wait for memory, the oldest first.
    waiters: BTreeMap<ReservationId, Waiter>,
    /// The waiting requests that skip the queue, because their accounts hold memory that only these requests can free.
    urgent: BTreeSet<ReservationId>,
    /// The sum of the reservations of each account that has any.
    pub(crate) holdings: BTreeMap<AccountId, usize>,
    /// The number of requests that were refused since the process started.
    pub(crate) refused: u64,
    /// The tenants that hold memory or wait for it. The entry of any other tenant is removed.
    tenants: BTreeMap<Tenant, Share>,
    common_bytes: usize,
    headroom_bytes: usize,
    /// The memory that all waiting requests take while they wait.
    queued_bytes: usize,
}

#[derive(Debug)]
struct Reservation {
    request: ReservationRequest,
    is_in_headroom: bool,
}

#[derive(Debug)]
struct Waiter {
    request: ReservationRequest,
    since_ms: u64,
}

/// What one tenant holds in a budget, and its own queue of waiting requests.
#[derive(Debug, Default)]
struct Share {
    held_bytes: usize,
    queued_bytes: usize,
    queue: BTreeSet<ReservationId>,
}

impl ReservationRequest {
    fn queued_bytes(&self) -> usize {
        WAITER_BYTES + self.buffered_bytes
    }
}

impl Budget {
    pub(crate) fn reserve(&mut self, id: ReservationId, request: ReservationRequest, now_ms: u64) -> ReservationState {
        let share = self.tenants.get(&request.tenant);
        let tenant_bytes = share.map_or(0, |share| share.held_bytes);
        let is_first_of_tenant = share.is_none_or(|share| share.queue.is_empty());
        if is_first_of_tenant && self.can_grant(tenant_bytes) || self.would_deadlock(&request) {
            self.grant(id, request);
            return ReservationState::Granted;
        }
        if self.is_queue_full_for(&request.tenant) {
            self.refused += 1;
            return ReservationState::Refused;
        }
        self.add_waiter(id, Waiter { request, since_ms: now_ms });
        ReservationState::Waiting
    }

    /// Adds a reservation at once, even if that exceeds the budget.
    pub(crate) fn charge(&mut self, id: ReservationId, request: ReservationRequest) {
        self.add_reservation(id, Reservation { request, is_in_headroom: false });
    }

    pub(crate) fn resize(&mut self, id: ReservationId, bytes: usize) {
        let Some(mut reservation) = self.remove_reservation(id) else { return };
        if bytes > reservation.request.bytes {
            // A reservation can grow without a limit. So a grown one must not stay in the part of the budget that is
            // kept for tenants which hold no memory yet.
            reservation.is_in_headroom = false;
        }
        reservation.request.bytes = bytes;
        self.add_reservation(id, reservation);
    }

    pub(crate) fn release(&mut self, id: ReservationId) {
        self.remove_reservation(id);
        self.remove_waiter(id);
    }

    pub(crate) fn state_of(&self, id: ReservationId) -> ReservationState {
        if self.reservations.contains_key(&id) {
            ReservationState::Granted
        } else if self.waiters.contains_key(&id) {
            ReservationState::Waiting
        } else {
            ReservationState::Refused
        }
    }

    /// Grants one waiting request, if there is an urgent one, or memory for the next one.
    pub(crate) fn grant_next(&mut self) -> Option<ReservationId> {
        let id = self.urgent.first().copied().or_else(|| self.next_by_fairness())?;
        let request = self.remove_waiter(id)?;
        self.grant(id, request);
        Some(id)
    }

    /// Refuses the oldest waiting request, if it has waited for [`WAIT_MS_MAX`].
    pub(crate) fn refuse_next(&mut self, now_ms: u64) -> Option<ReservationId> {
        let (&id, oldest) = self.waiters.first_key_value()?;
        if now_ms < oldest.since_ms + WAIT_MS_MAX {
            return None;
        }
        self.refused += 1;
        self.remove_waiter(id);
        Some(id)
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.common_bytes + self.headroom_bytes
    }

    /// The memory that evictions have to free so that all waiting requests can be granted.
    pub(crate) fn missing_bytes(&self) -> usize {
        let wanted_bytes: usize = self.waiters.values().map(|waiter| waiter.request.bytes).sum();
        if wanted_bytes == 0 {
            return 0;
        }
        wanted_bytes + self.common_bytes.saturating_sub(self.common_bytes_max())
    }

    /// The memory by which charges, which never wait, have exceeded the budget. The largest reservation is left out,
    /// because an ordinary grant may exceed the budget by one message.
    pub(crate) fn overdrawn_bytes(&self) -> usize {
        let sizes = self.reservations.values().map(|reservation| reservation.request.bytes);
        let largest_bytes = sizes.max().unwrap_or(0);
        self.common_bytes.saturating_sub(self.size_bytes + largest_bytes)
    }

    pub(crate) fn waiting_accounts(&self) -> BTreeSet<AccountId> {
        self.waiters.values().map(|waiter| waiter.request.account).collect()
    }

    pub(crate) fn waiting_since_ms(&self) -> Option<u64> {
        self.waiters.values().next().map(|waiter| waiter.since_ms)
    }

    /// Finds the waiting requests that now have to skip the queue. Such a request began to wait while its account held
    /// nothing. Since then the account was charged for memory, such as that of events, which only this request can
    /// free.
    pub(crate) fn find_urgent(&mut self) {
        let urgent = self.waiters.iter().filter(|(_, waiter)| self.would_deadlock(&waiter.request));
        self.urgent = urgent.map(|(id, _)| *id).collect();
    }

    pub(crate) fn add_usage_to(&self, total: &mut BTreeMap<Tenant, TenantUsage>) {
        for (tenant, share) in &self.tenants {
            let usage = total.entry(tenant.clone()).or_default();
            usage.held_bytes += share.held_bytes;
            usage.waiters += share.queue.len();
        }
    }

    /// Whether a wait of this request would keep its account from freeing the memory that the account holds already.
    fn would_deadlock(&self, request: &ReservationRequest) -> bool {
        request.drains_account && self.holdings.contains_key(&request.account)
    }

    /// The waiting requests may together buffer as much memory as the budget has. Beyond that, a tenant may still use
    /// its even part of a further eighth, so that the crowd of another tenant does not get its few requests refused.
    fn is_queue_full_for(&self, tenant: &Tenant) -> bool {
        let tenant_bytes = self.tenants.get(tenant).map_or(0, |share| share.queued_bytes);
        let guaranteed_bytes = self.headroom_bytes_max() / self.tenants.len().max(1);
        self.queued_bytes >= self.size_bytes && tenant_bytes >= guaranteed_bytes
    }

    /// The oldest request of the waiting tenant that holds the least memory, if the budget can grant it now.
    fn next_by_fairness(&self) -> Option<ReservationId> {
        if self.waiters.is_empty() {
            return None;
        }
        let heads = self.tenants.values().filter_map(|share| Some((share.held_bytes, *share.queue.first()?)));
        let (tenant_bytes, id) = heads.min()?;
        self.can_grant(tenant_bytes).then_some(id)
    }

    fn headroom_bytes_max(&self) -> usize {
        self.size_bytes / HEADROOM_DIVISOR
    }

    fn common_bytes_max(&self) -> usize {
        self.size_bytes - self.headroom_bytes_max()
    }

    /// Whether any memory is left for a tenant that holds `tenant_bytes` already.
    fn can_grant(&self, tenant_bytes: usize) -> bool {
        let may_use_headroom = tenant_bytes == 0 && self.headroom_bytes < self.headroom_bytes_max();
        self.common_bytes < self.common_bytes_max() || may_use_headroom
    }

    fn grant(&mut self, id: ReservationId, request: ReservationRequest) {
        let is_in_headroom = self.common_bytes >= self.common_bytes_max() && !self.would_deadlock(&request);
        self.add_reservation(id, Reservation { request, is_in_headroom });
    }

    fn add_reservation(&mut self, id: ReservationId, reservation: Reservation) {
        let request = &reservation.request;
        *self.part_of(&reservation) += request.bytes;
        self.update_share(&request.tenant, |share| share.held_bytes += request.bytes);
        self.update_holding(request.account, |bytes| bytes + request.bytes);
        self.reservations.insert(id, reservation);
    }

    fn remove_reservation(&mut self, id: ReservationId) -> Option<Reservation> {
        let reservation = self.reservations.remove(&id)?;
        let request = &reservation.request;
        *self.part_of(&reservation) -= request.bytes;
        self.update_share(&request.tenant, |share| share.held_bytes -= request.bytes);
        self.update_holding(request.account, |bytes| bytes - request.bytes);
        Some(reservation)
    }

    fn add_waiter(&mut self, id: ReservationId, waiter: Waiter) {
        let queued_bytes = waiter.request.queued_bytes();
        self.queued_bytes += queued_bytes;
        self.update_share(&waiter.request.tenant, |share| {
            share.queued_bytes += queued_bytes;
            share.queue.insert(id);
        });
        self.waiters.insert(id, waiter);
    }

    fn remove_waiter(&mut self, id: ReservationId) -> Option<ReservationRequest> {
        let request = self.waiters.remove(&id)?.request;
        self.urgent.remove(&id);
        self.queued_bytes -= request.queued_bytes();
        self.update_share(&request.tenant, |share| {
            share.queued_bytes -= request.queued_bytes();
            share.queue.remove(&id);
        });
        Some(request)
    }

    fn part_of(&mut self, reservation: &Reservation) -> &mut usize {
        if reservation.is_in_headroom { &mut self.headroom_bytes } else { &mut self.common_bytes }
    }

    fn update_holding(&mut self, account: AccountId, update: impl FnOnce(usize) -> usize) {
        let bytes = update(self.holdings.remove(&account).unwrap_or(0));
        if bytes > 0 {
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
