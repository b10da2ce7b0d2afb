//! `World`: a pool and its clients in simulated time, and what has to hold in every run.

use fastrand::Rng;
use quorate_flow::{Direction, EvictionCause, Pool, WAIT_MS_MAX};

use crate::client::{BUFFERED_BYTES, Client, FAST, Kind, Message, Plan};

pub(crate) const TICK_MS: u64 = 50;
pub(crate) const SWEEP_MS: u64 = 250;
pub(crate) const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// A little above the rate that the manual promises to serve.
pub(crate) const SLOW_RATE_MIN: usize = 5_000;

pub(crate) struct World {
    pub(crate) rng: Rng,
    pub(crate) pool: Pool<usize>,
    pub(crate) clients: Vec<Client>,
    pub(crate) now_ms: u64,
    pub(crate) size_bytes: usize,
    pub(crate) read_timeout_ms: u64,
    has_refused: bool,
}

impl World {
    pub(crate) fn new(seed: u64) -> World {
        let mut rng = Rng::with_seed(seed);
        let size_bytes = rng.usize(2 << 20..6 << 20);
        let read_timeout_ms = rng.u64(10_000..=30_000);
        let pool = Pool::new(size_bytes, read_timeout_ms);
        World { rng, pool, clients: Vec::new(), now_ms: 0, size_bytes, read_timeout_ms, has_refused: false }
    }

    pub(crate) fn report_refusal(&mut self) {
        self.has_refused = true;
        self.pool.report_refusal();
    }

    /// Returns the index of the first new client.
    pub(crate) fn add(&mut self, count: usize, mut plan: impl FnMut(&mut Rng) -> Plan) -> usize {
        self.clients.extend((0..count).map(|_| Client::new(plan(&mut self.rng))));
        self.clients.len() - count
    }

    pub(crate) fn run_for(&mut self, ms: u64) {
        for _ in 0..ms / TICK_MS {
            self.tick();
        }
    }

    pub(crate) fn finish_within(&mut self, ms: u64) {
        let until_ms = self.now_ms + ms;
        while let Some(client) = self.clients.iter().find(|client| !client.is_done()) {
            assert!(self.now_ms < until_ms, "not finished: {client:?}");
            self.tick();
        }
        assert_eq!(Direction::BOTH.map(|direction| self.pool.held_bytes(direction)), [0, 0]);
        assert!(self.pool.usage().is_empty() && self.pool.holders().count() == 0, "not empty: {:?}", self.pool);
    }

    pub(crate) fn kept_bytes(&self) -> usize {
        self.sum(Direction::Outbound, |kind, message| (kind == Kind::Overwritten).then_some(message.bytes))
    }

    fn sum(&self, direction: Direction, part: impl Fn(Kind, &Message) -> Option<usize>) -> usize {
        let clients = self.clients.iter().filter(|client| client.direction() == direction);
        clients.filter_map(|client| part(client.plan.kind, client.message.as_ref()?)).sum()
    }

    fn tick(&mut self) {
        self.now_ms += TICK_MS;
        for index in 0..self.clients.len() {
            let had_message = self.clients[index].message.is_some();
            self.clients[index].tick(index, &mut self.pool, self.now_ms, &mut self.rng);
            if had_message != self.clients[index].message.is_some() {
                self.wake();
            }
        }
        if self.now_ms.is_multiple_of(SWEEP_MS) {
            for direction in Direction::BOTH {
                self.check_limits(direction);
            }
            let kept_bytes = self.kept_bytes();
            let closed = self.pool.sweep(SWEEP_MS, kept_bytes, |index, way| self.clients[*index].traffic(way));
            for (index, cause) in &closed {
                self.check_eviction(&self.clients[*index], *cause);
            }
            for (index, cause) in closed {
                self.clients[index].close(cause, &mut self.pool, self.now_ms, &mut self.rng);
            }
            self.wake();
        }
    }

    fn wake(&mut self) {
        while let Some(decided) = self.pool.next_decided() {
            let room_of = |client: &Client| Some(client.message.as_ref()?.reservation?.0);
            let client = self.clients.iter_mut().find(|client| room_of(client) == Some(decided));
            client.expect("a withdrawn request is not decided").wake(&mut self.pool, self.now_ms, &mut self.rng);
        }
    }

    fn check_limits(&self, direction: Direction) {
        let granted = |message: &Message| match message.reservation {
            Some((_, bytes)) if !message.is_waiting => Some(bytes),
            _ => None,
        };
        let charged = self.sum(direction, |_, it| it.outbox.map(|_| it.bytes + granted(it).unwrap_or(0)));
        let reserved = self.sum(direction, |_, it| if it.outbox.is_none() { granted(it) } else { None });
        assert_eq!(self.pool.held_bytes(direction), reserved + charged);
        assert!(reserved <= self.size_bytes + 2 * MESSAGE_BYTES_MAX, "{reserved} of {} granted", self.size_bytes);
        let buffered =
            self.sum(direction, |kind, it| (kind == Kind::Request && it.is_waiting).then_some(BUFFERED_BYTES));
        assert!(buffered <= self.size_bytes / 4 * 5, "{buffered} of {} buffered", self.size_bytes);
        assert!(self.clients.iter().all(|client| client.longest_wait_ms <= WAIT_MS_MAX), "a wait has no end");
    }

    fn check_eviction(&self, client: &Client, cause: EvictionCause) {
        let has_stopped = client.plan.rate == 0 || client.has_vanished(self.now_ms);
        let is_stuck = has_stopped || client.plan.rate < SLOW_RATE_MIN || client.plan.step_bytes > 0;
        let waiters = self.sum(client.direction(), |_, message| message.is_waiting.then_some(1));
        let unmetered =
            self.sum(client.direction(), |_, message| message.reservation.is_none().then_some(message.bytes));
        let beyond_size = self.pool.held_bytes(client.direction()).saturating_sub(self.size_bytes);
        let unreserved = self.kept_bytes() + unmetered + beyond_size;
        let is_just = match cause {
            EvictionCause::Dead => has_stopped && client.direction() == Direction::Inbound,
            EvictionCause::Stalled => {
                is_stuck && (waiters > 0 || unreserved > self.size_bytes) || has_stopped && self.has_refused
            }
            EvictionCause::Overrun => {
                let has_kept_up = client.plan.rate == FAST && client.longest_wait_ms == 0 && !is_stuck;
                unreserved > 2 * self.size_bytes && !has_kept_up
            }
        };
        assert!(is_just, "{cause:?} at {} ms: {client:?}", self.now_ms);
    }
}
