//! `Pool`: the accounts of all connections and streams, the budgets of both directions, and the periodic *sweep* that
//! measures the progress of each client and evicts those that are in the way.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::budget::{Budget, ReservationId, ReservationRequest, ReservationState, TenantUsage};
use crate::eviction::{Candidate, EvictionCause, Pressure, choose_victims};
use crate::stall_detector::{STALL_MS, StallDetector, Traffic};
use crate::{Direction, Tenant};

/// While there is enough memory, the pool limits how often it scans all clients for stalls, so that a large idle crowd
/// costs little processor time. It waits one millisecond for each of this many clients: with 25,000 of them, it scans
/// once in a second.
const SCANNED_ACCOUNTS_PER_MS: u64 = 25;

/// The longest time between two scans of the accounts, however many there are. A stall has to span several scans.
const SCAN_INTERVAL_MS_MAX: u64 = STALL_MS / 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccountId(u64);

/// `P` is the caller's handle for one client, which the pool returns when it evicts that client.
///
/// Any change of the pool can free memory. So after each one, call [`Pool::next_decided`] until it returns `None`, and
/// wake the tasks that wait for these reservations.
#[derive(Debug)]
pub struct Pool<P> {
    accounts: BTreeMap<AccountId, P>,
    /// Indexed by [`Direction`].
    budgets: [Budget; 2],
    /// Indexed by [`Direction`].
    scans: [Scan; 2],
    read_timeout_ms: u64,
    /// The process has refused a download or a subscriber since the last scan of the outbound direction.
    has_refused: bool,
    /// The pool's own clock, which is the sum of the elapsed times that the caller has reported.
    now_ms: u64,
    last_number: u64,
}

/// The result of the last scan of all accounts in one direction.
#[derive(Debug, Default)]
struct Scan {
    at_ms: u64,
    /// An account has a stall detector only while it has a backlog, so an idle account costs no memory here.
    detectors: BTreeMap<AccountId, StallDetector>,
}

impl<P> Pool<P> {
    /// Each direction gets a budget of `size_bytes`. A client that sends nothing more of a begun request for
    /// `read_timeout_ms` is evicted.
    pub fn new(size_bytes: usize, read_timeout_ms: u64) -> Pool<P> {
        let mut pool = Pool {
            accounts: BTreeMap::new(),
            budgets: Default::default(),
            scans: Default::default(),
            read_timeout_ms,
            has_refused: false,
            now_ms: 0,
            last_number: 0,
        };
        pool.set_size(size_bytes);
        pool
    }

    pub fn set_size(&mut self, size_bytes: usize) {
        for budget in &mut self.budgets {
            budget.size_bytes = size_bytes;
        }
    }

    /// Reports that admission control has refused a download or a subscriber, for lack of memory or of permits. The
    /// pool may have room all the same, because existing readers hold that memory and those permits outside of it. To
    /// free some, the next scan of the accounts evicts the readers that have been silent for the read timeout.
    pub fn report_refusal(&mut self) {
        self.has_refused = true;
    }

    /// Among the readers that are in the way of another client, closes the account of the one that has been silent for
    /// the longest time, if that is at least the read timeout. Returns its client, which the caller has to disconnect.
    pub fn evict_paused_reader(&mut self, is_in_the_way: impl Fn(&P) -> bool) -> Option<P> {
        let detectors = &self.scans[Direction::Outbound as usize].detectors;
        let paused = detectors.iter().filter(|(_, it)| it.is_stalled() && it.silent_ms() >= self.read_timeout_ms);
        let candidates = paused.filter(|(account, _)| self.accounts.get(account).is_some_and(&is_in_the_way));
        let (&victim, _) = candidates.max_by_key(|(_, detector)| detector.silent_ms())?;
        self.close(victim)
    }

    pub fn open(&mut self, client: P) -> AccountId {
        let id = AccountId(self.next_number());
        self.accounts.insert(id, client);
        id
    }

    /// The reservations of a closed account count until each is released, because their memory is in use until then.
    pub fn close(&mut self, account: AccountId) -> Option<P> {
        self.accounts.remove(&account)
    }

    /// Requests the memory for a whole message. A message that has a reservation must not request a second one: two
    /// such messages could each wait for the memory of the other.
    pub fn reserve(&mut self, request: ReservationRequest) -> (ReservationId, ReservationState) {
        let id = self.next_id(request.direction);
        let state = self.budgets[id.direction as usize].reserve(id, request, self.now_ms);
        (id, state)
    }

    /// Reserves memory at once, even if that exceeds the budget. It is for data that cannot wait, such as events.
    pub fn charge(&mut self, request: ReservationRequest) -> ReservationId {
        let id = self.next_id(request.direction);
        self.budgets[id.direction as usize].charge(id, request);
        id
    }

    /// Changes the size of a granted reservation. Growth never waits, even if it exceeds the budget.
    pub fn resize(&mut self, id: ReservationId, bytes: usize) {
        self.budgets[id.direction as usize].resize(id, bytes);
    }

    /// Frees a granted reservation, or withdraws a request that still waits.
    pub fn release(&mut self, id: ReservationId) {
        self.budgets[id.direction as usize].release(id);
    }

    pub fn state_of(&self, id: ReservationId) -> ReservationState {
        self.budgets[id.direction as usize].state_of(id)
    }

    /// Grants or refuses one waiting request, and returns its id. Returns `None` if all of them have to go on waiting.
    pub fn next_decided(&mut self) -> Option<ReservationId> {
        self.budgets.iter_mut().find_map(|budget| budget.grant_next().or_else(|| budget.refuse_next(self.now_ms)))
    }

    pub fn held_bytes(&self, direction: Direction) -> usize {
        self.budgets[direction as usize].held_bytes()
    }

    /// The size of one budget. Both directions have the same.
    pub fn size_bytes(&self) -> usize {
        self.budgets[0].size_bytes
    }

    /// For how long the oldest waiting request has waited, or 0 if none waits.
    pub fn wait_ms(&self) -> u64 {
        let oldest_ms = self.budgets.iter().filter_map(Budget::waiting_since_ms).min();
        oldest_ms.map_or(0, |since_ms| self.now_ms - since_ms)
    }

    /// The number of requests that the pool has refused since it was created.
    pub fn refused(&self) -> u64 {
        self.budgets.iter().map(|budget| budget.refused).sum()
    }

    /// The tenants that hold memory or wait for it, with their sums over both directions.
    pub fn usage(&self) -> BTreeMap<Tenant, TenantUsage> {
        let mut total = BTreeMap::new();
        for budget in &self.budgets {
            budget.add_usage_to(&mut total);
        }
        total
    }

    /// The clients that hold memory, each with its bytes, the largest first. A client that holds memory in both
    /// directions is listed twice.
    pub fn holders(&self) -> impl Iterator<Item = (&P, usize)> {
        let mut holdings: Vec<_> = self.budgets.iter().flat_map(|budget| &budget.holdings).collect();
        holdings.sort_by_key(|(_, bytes)| Reverse(**bytes));
        holdings.into_iter().filter_map(|(id, bytes)| Some((self.accounts.get(id)?, *bytes)))
    }

    /// Advances the clock by a grace period, which makes no client count as stalled or silent. Use it for time in which
    /// this process was too busy to serve its clients. It still brings waiting requests closer to their refusal.
    pub fn add_grace(&mut self, elapsed_ms: u64) {
        self.now_ms += elapsed_ms;
        for scan in &mut self.scans {
            scan.at_ms += elapsed_ms;
        }
    }

    /// Advances the clock, closes the accounts that the eviction policy chooses, and returns their clients, which the
    /// caller has to disconnect. `kept_bytes` is the memory of overwritten values that only their readers keep alive.
    pub fn sweep(
        &mut self,
        elapsed_ms: u64,
        kept_bytes: usize,
        traffic_of: impl Fn(&P, Direction) -> Traffic,
    ) -> Vec<(P, EvictionCause)> {
        self.now_ms += elapsed_ms;
        let mut evicted = Vec::new();
        for (direction, kept_bytes) in [(Direction::Outbound, kept_bytes), (Direction::Inbound, 0)] {
            for (account, cause) in self.sweep_budget(direction, kept_bytes, |client| traffic_of(client, direction)) {
                if let Some(client) = self.close(account) {
                    evicted.push((client, cause));
                }
            }
        }
        evicted
    }

    fn sweep_budget(
        &mut self,
        direction: Direction,
        kept_bytes: usize,
        traffic_of: impl Fn(&P) -> Traffic,
    ) -> Vec<(AccountId, EvictionCause)> {
        self.budgets[direction as usize].find_urgent();
        let budget = &self.budgets[direction as usize];
        let last_scan = &self.scans[direction as usize];
        let waiting_accounts = budget.waiting_accounts();
        let elapsed_ms = self.now_ms - last_scan.at_ms;
        let mut unreserved_bytes = kept_bytes + budget.overdrawn_bytes();
        let has_shortage = !waiting_accounts.is_empty() || unreserved_bytes > budget.size_bytes;
        if !has_shortage && elapsed_ms < self.scan_interval_ms() {
            return Vec::new();
        }

        let mut candidates = Vec::new();
        for (&account, client) in &self.accounts {
            let traffic = traffic_of(client);
            if traffic.backlog_bytes == 0 {
                continue;
            }
            let held_bytes = budget.holdings.get(&account).copied().unwrap_or(0);
            let is_unblocked = held_bytes > 0 || !waiting_accounts.contains(&account);
            let mut detector = last_scan.detectors.get(&account).copied().unwrap_or_default();
            detector.observe(traffic, is_unblocked, elapsed_ms);
            if detector.is_stalled() {
                // One small message needs no reservation, but those of thousands of stalled clients add up.
                unreserved_bytes += traffic.unmetered_bytes;
            }
            candidates.push(Candidate { account, held_bytes, direction, detector });
        }
        let detectors = candidates.iter().map(|candidate| (candidate.account, candidate.detector)).collect();
        self.scans[direction as usize] = Scan { at_ms: self.now_ms, detectors };

        let mut pressure = Pressure { unreserved_bytes, has_refused: false };
        match direction {
            Direction::Inbound => candidates.extend(self.holders_with_unread_replies()),
            Direction::Outbound => pressure.has_refused = core::mem::take(&mut self.has_refused),
        }
        choose_victims(candidates, budget, pressure, self.read_timeout_ms)
    }

    /// The accounts that hold inbound memory, have sent all they wanted to, and have replies to read. A request keeps
    /// its reservation until its reply is sent, so a client that does not read can block the inbound budget, too.
    fn holders_with_unread_replies(&self) -> impl Iterator<Item = Candidate> {
        let [inbound, outbound] = &self.scans;
        let holdings = self.budgets[Direction::Inbound as usize].holdings.iter();
        let done_sending = holdings.filter(|(account, _)| !inbound.detectors.contains_key(account));
        done_sending.filter_map(|(&account, &held_bytes)| {
            let detector = *outbound.detectors.get(&account)?;
            Some(Candidate { account, held_bytes, direction: Direction::Outbound, detector })
        })
    }

    fn scan_interval_ms(&self) -> u64 {
        (self.accounts.len() as u64 / SCANNED_ACCOUNTS_PER_MS).min(SCAN_INTERVAL_MS_MAX)
    }

    fn next_id(&mut self, direction: Direction) -> ReservationId {
        ReservationId { direction, number: self.next_number() }
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }
}
