//! `StandaloneServer`: one replica, which leads alone. The history decides when its disk has made everything durable.

use std::collections::BTreeMap;

use quorate_replica::{
    ClientInput, Config, Delivery, DiskInput, DiskOp, Input, Order, RecoveredState, Recovery, Replica, limits,
};
use quorate_tree::Tree;
use quorate_types::{ClusterId, Now, OutboxId, Request, ServerId, Tag};

const INCARNATION: u64 = 1;

pub(super) struct StandaloneServer {
    replica: Replica,
    now: Now,
    /// The last disk operation that is not durable yet.
    unsynced: Option<u64>,
    /// The deliveries that the clients have not read.
    unread: BTreeMap<OutboxId, Vec<Delivery>>,
}

impl StandaloneServer {
    pub(super) fn start() -> StandaloneServer {
        let config = Config { hash_seed: 1, ..Config::new(ServerId(1), ClusterId(1), INCARNATION) };
        let recovery = Recovery::new(config, RecoveredState::empty(), Tree::new(1));
        let now = Now { monotonic_ms: 1_000, wall_ms: 1_700_000_000_000 };
        let replica = recovery.finish(now);
        let mut server = StandaloneServer { replica, now, unsynced: None, unread: BTreeMap::new() };
        server.flush();
        server.settle();
        assert!(server.replica.status().serving, "a standalone server leads once its promise is durable");
        server
    }

    /// Makes everything durable. Then all requests so far are answered.
    pub(super) fn settle(&mut self) {
        loop {
            match self.unsynced.take() {
                Some(token) => self.step(Input::Disk(DiskInput::Synced { boot_id: INCARNATION, token })),
                None if self.replica.workload().has_work() => self.flush(),
                None => return,
            }
        }
    }

    pub(super) fn advance(&mut self, ms: u64) {
        for _ in 0..ms / limits::TICK_MS {
            self.now.monotonic_ms += limits::TICK_MS;
            self.now.wall_ms += limits::TICK_MS as i64;
            self.step(Input::Tick { received_until_ms: self.now.monotonic_ms });
            self.settle();
        }
    }

    pub(super) fn open(&mut self, outbox: OutboxId, order: Order) {
        self.step(Input::Client(ClientInput::Open { outbox, order }));
    }

    pub(super) fn close(&mut self, outbox: OutboxId) {
        self.step(Input::Client(ClientInput::Closed { outbox }));
        self.unread.remove(&outbox);
    }

    pub(super) fn send(&mut self, outbox: OutboxId, tag: Tag, request: Request) {
        self.step(Input::Client(ClientInput::Request { outbox, tag, request }));
    }

    /// Returns the deliveries since the last call.
    pub(super) fn read(&mut self, outbox: OutboxId) -> Vec<Delivery> {
        let deliveries = self.unread.remove(&outbox).unwrap_or_default();
        if !deliveries.is_empty() {
            self.step(Input::Client(ClientInput::Ready { outbox }));
        }
        deliveries
    }

    fn step(&mut self, input: Input) {
        self.replica.step(input, self.now);
        self.flush();
    }

    /// Ends a turn, and takes its effects.
    fn flush(&mut self) {
        self.replica.flush(self.now);
        let effects = self.replica.effects_mut();
        assert_eq!(effects.halted, None, "the server halts");
        self.unsynced = effects.disk.iter().filter_map(DiskOp::token).max().or(self.unsynced);
        for (outbox, delivery) in effects.outbox.drain(..) {
            self.unread.entry(outbox).or_default().push(delivery);
        }
        effects.clear();
    }
}
