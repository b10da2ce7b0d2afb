//! `Client`: a peer, with what its API does for it.

use fastrand::Rng;
use quorate_flow::{
    AccountId, Direction, EvictionCause, Pool, ReservationId, ReservationRequest, ReservationState, Tenant, Traffic,
    UNMETERED_BYTES,
};

use crate::world::TICK_MS;

pub(crate) const TRANSFER_BYTES: usize = 20 * 1024;

/// The window of a stream whose request waits.
pub(crate) const BUFFERED_BYTES: usize = 16 * 1024;

/// Time after which the system closes the connection of a host that has vanished.
const TCP_TIMEOUT_MS: u64 = 45_000;

/// A rate that moves each message in one tick.
pub(crate) const FAST: usize = 100_000_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Kind {
    #[default]
    Request,
    /// Its bytes are made for this reader.
    Reply,
    /// A value of the tree.
    Shared,
    /// A value that only this reader keeps.
    Overwritten,
    /// Events that are charged to an outbox just after their transfer has requested its reservation.
    Events,
}

/// What a client sets out to do.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub(crate) tenant: Tenant,
    pub(crate) kind: Kind,
    pub(crate) sizes: Vec<usize>,
    /// Bytes per second.
    pub(crate) rate: usize,
    /// The server sees its progress only in steps of this size, as with a client that opens a whole window at once.
    pub(crate) step_bytes: usize,
    pub(crate) begins_ms: u64,
    /// Its host vanishes: it moves nothing more, and does not come back.
    pub(crate) vanishes_ms: Option<u64>,
    /// It closes its connection for good.
    pub(crate) quits_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Client {
    pub(crate) plan: Plan,
    pub(crate) message: Option<Message>,
    pub(crate) longest_wait_ms: u64,
    pub(crate) closed: Option<EvictionCause>,
    account: Option<AccountId>,
    transferred_bytes: u64,
    /// What it has moved since its last step.
    unseen_bytes: usize,
    failures: u32,
}

#[derive(Debug)]
pub(crate) struct Message {
    pub(crate) bytes: usize,
    /// `None` within the unmetered allowance.
    pub(crate) reservation: Option<(ReservationId, usize)>,
    pub(crate) outbox: Option<ReservationId>,
    pub(crate) is_waiting: bool,
    since_ms: u64,
    rest_bytes: usize,
}

impl Client {
    pub(crate) fn new(plan: Plan) -> Client {
        Client { plan, ..Client::default() }
    }

    pub(crate) fn direction(&self) -> Direction {
        if self.plan.kind == Kind::Request { Direction::Inbound } else { Direction::Outbound }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.plan.sizes.is_empty()
    }

    pub(crate) fn has_vanished(&self, now_ms: u64) -> bool {
        self.plan.vanishes_ms.is_some_and(|at_ms| now_ms >= at_ms)
    }

    pub(crate) fn traffic(&self, direction: Direction) -> Traffic {
        let message = if direction == self.direction() { self.message.as_ref() } else { None };
        Traffic {
            transferred_bytes: self.transferred_bytes,
            backlog_bytes: message.map_or(0, |message| message.rest_bytes),
            unmetered_bytes: message.filter(|message| message.reservation.is_none()).map_or(0, |message| message.bytes),
            ..Traffic::default()
        }
    }

    pub(crate) fn tick(&mut self, index: usize, pool: &mut Pool<usize>, now_ms: u64, rng: &mut Rng) {
        let rate = if self.has_vanished(now_ms) { 0 } else { self.plan.rate };
        let has_quit = self.plan.quits_ms.is_some_and(|at_ms| now_ms >= at_ms);
        let is_closed_by_tcp = self.plan.vanishes_ms.is_some_and(|at_ms| now_ms >= at_ms + TCP_TIMEOUT_MS);
        if has_quit || is_closed_by_tcp || self.message.is_none() && self.has_vanished(now_ms) {
            self.plan.sizes.clear();
        }
        match (self.plan.sizes.last(), &mut self.message) {
            (None, _) => {
                self.release(pool);
                self.account.take().and_then(|account| pool.close(account));
            }
            (Some(&bytes), None) if now_ms >= self.plan.begins_ms => {
                self.begin(index, bytes, pool, now_ms);
                self.wake(pool, now_ms, rng);
            }
            (_, None) => {}
            (_, Some(Message { is_waiting: true, since_ms, .. })) => {
                self.longest_wait_ms = self.longest_wait_ms.max(now_ms - *since_ms);
            }
            (_, Some(Message { rest_bytes, .. })) => {
                self.unseen_bytes += rate / 1_000 * TICK_MS as usize;
                if self.unseen_bytes < self.plan.step_bytes.min(*rest_bytes) {
                    return;
                }
                let bytes = std::mem::take(&mut self.unseen_bytes).min(*rest_bytes);
                self.transferred_bytes += bytes as u64;
                *rest_bytes -= bytes;
                if *rest_bytes == 0 {
                    self.release(pool);
                    self.plan.sizes.pop();
                    self.failures = 0;
                }
            }
        }
    }

    /// A client looks at the state of its reservation only when the pool has announced a decision.
    pub(crate) fn wake(&mut self, pool: &mut Pool<usize>, now_ms: u64, rng: &mut Rng) {
        let message = self.message.as_mut().expect("only a request is decided");
        match message.reservation.map_or(ReservationState::Granted, |(reservation, _)| pool.state_of(reservation)) {
            ReservationState::Granted => message.is_waiting = false,
            ReservationState::Waiting => {}
            ReservationState::Refused => self.retry(pool, now_ms, rng),
        }
    }

    pub(crate) fn close(&mut self, cause: EvictionCause, pool: &mut Pool<usize>, now_ms: u64, rng: &mut Rng) {
        self.account = None;
        self.transferred_bytes = 0;
        self.closed = Some(cause);
        if self.plan.kind == Kind::Overwritten {
            self.plan.kind = Kind::Shared;
        }
        self.retry(pool, now_ms, rng);
    }

    fn begin(&mut self, index: usize, bytes: usize, pool: &mut Pool<usize>, now_ms: u64) {
        let kind = self.plan.kind;
        let is_large = bytes > UNMETERED_BYTES;
        let request = ReservationRequest {
            account: *self.account.get_or_insert_with(|| pool.open(index)),
            tenant: self.plan.tenant.clone(),
            direction: self.direction(),
            bytes: if matches!(kind, Kind::Request | Kind::Reply) { bytes } else { TRANSFER_BYTES },
            buffered_bytes: if kind == Kind::Request { BUFFERED_BYTES } else { 0 },
            drains_account: kind == Kind::Events,
        };
        let reservation = is_large.then(|| (pool.reserve(request.clone()).0, request.bytes));
        let outbox =
            (is_large && kind == Kind::Events).then(|| pool.charge(ReservationRequest { bytes: bytes / 2, ..request }));
        if let Some(outbox) = outbox {
            pool.resize(outbox, bytes);
        }
        self.message =
            Some(Message { bytes, reservation, outbox, is_waiting: true, since_ms: now_ms, rest_bytes: bytes });
    }

    /// After a random pause whose limit doubles, as in the client libraries.
    fn retry(&mut self, pool: &mut Pool<usize>, now_ms: u64, rng: &mut Rng) {
        self.release(pool);
        self.failures += 1;
        self.plan.begins_ms = now_ms + rng.u64(..50 << self.failures.min(5));
    }

    fn release(&mut self, pool: &mut Pool<usize>) {
        if let Some(Message { reservation, outbox, .. }) = self.message.take() {
            for id in reservation.map(|(id, _)| id).into_iter().chain(outbox) {
                pool.release(id);
            }
        }
    }
}
