//! Many or large writes: how many are decided and applied in one turn, and that all are in the end.

use std::format;

use super::*;
use crate::SnapshotOp;

/// Operations that the budget of one turn decides or applies.
const PER_TURN: usize = 4_096;

impl Server {
    /// Sends one multi that creates sequential znodes, without ending the turn.
    pub(super) fn send_creates_in_turn(&mut self, outbox: u64, prefix: &str, count: usize) {
        let Update::Write(op) = create(prefix, CreateMode::PersistentSequential) else { panic!() };
        self.send_in_turn(outbox, 0, Update::Multi(std::vec![op; count]));
    }

    /// Runs turns until there is no more work. Returns the number of znodes after each.
    fn finish_work(&mut self) -> Vec<usize> {
        let mut counts = Vec::new();
        while self.replica.workload().has_work() {
            self.flush();
            counts.push(self.replica.tree().znode_count());
        }
        counts
    }
}

/// A server that has just learned that 20 multis with 1,000 creates each are committed.
fn server_with_committed_multis() -> Server {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.open(2, Order::Fifo);
    (0..20).for_each(|_| server.send_creates_in_turn(1, "/n-", 1_000));
    server.flush();
    server.sync(20);
    server
}

#[test]
fn operations_of_multis_count_towards_the_budget_even_if_they_fail() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    for prefix in ["/n-", "/none/n-"] {
        let sent = (1..100).find(|_| {
            server.send_creates_in_turn(1, prefix, 1_000);
            server.replica.workload().is_flush_due()
        });
        assert_eq!(sent, Some(PER_TURN.div_ceil(1_000)));
        server.flush();
        assert!(!server.replica.workload().is_flush_due());
    }
}

/// A server that follows without being a member may have applied the txns already, and shown them to its clients.
#[test]
fn sync_at_the_only_member_waits_for_all_committed_txns() {
    let mut server = server_with_committed_multis();
    server.send(2, 7, LocalOp::Sync);
    while server.replica.workload().has_work() {
        server.flush();
    }
    let synced = server.take_deliveries().into_iter().find_map(|delivery| match delivery {
        Delivery::Reply { tag: Tag(7), zxid, .. } => Some(zxid),
        _ => None,
    });
    assert_eq!(synced, Some(server.replica.tree().applied()));
}

#[test]
fn sync_at_the_only_member_does_not_wait_for_later_writes_of_its_client() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    server.send(1, 1, create("/a", CreateMode::Persistent));
    server.send(1, 2, LocalOp::Sync);
    server.send(1, 3, create("/b", CreateMode::Persistent));
    server.sync_all();
    let zxid = |delivery| if let Delivery::Reply { zxid, .. } = delivery { zxid.counter() } else { panic!() };
    assert_eq!(server.take_deliveries().into_iter().map(zxid).collect::<Vec<_>>(), [1, 1, 2]);
}

#[test]
fn committed_txns_are_applied_over_several_turns_while_reads_are_answered() {
    let mut server = server_with_committed_multis();
    assert_eq!(server.take_replies().len(), 4);
    server.send(2, 7, get("/"));
    assert_eq!(server.take_replies(), [(7, None), (0, None), (0, None), (0, None), (0, None)]);
    assert_eq!(server.finish_work(), [12_004, 16_004, 20_004]);
    assert_eq!(server.take_replies(), [(0, None); 12]);
}

#[test]
fn snapshot_begins_at_the_applied_state_while_committed_txns_wait() {
    let mut server = server_with_committed_multis();
    server.send(2, 7, LocalOp::Snapshot);
    let applied = server.replica.tree().applied();
    let frame = server.log.iter().find(|frame| frame.zxid() == applied).unwrap();
    assert!(applied < server.log.last().unwrap().zxid());
    let begun = server.replica.effects().snapshot.iter().find_map(|op| match op {
        SnapshotOp::Begin { base, .. } => Some((base.position, base.epochs.last().copied())),
        _ => None,
    });
    let position = LogPosition { zxid: applied, chain: frame.chain() };
    assert_eq!(begun, Some((position, Some((applied.epoch(), applied.counter())))));
}

#[test]
fn txns_that_wait_are_applied_before_the_next_epoch_begins() {
    let mut server = server_with_committed_multis();
    server.replica.apply_budget.charge_bytes(limits::WORK_BUDGET_BYTES);
    server.replica.cx.agreement.begin_epoch_above(Epoch(5));
    server.flush();
    while !server.replica.cx.agreement.is_established_leader() {
        server.replica.apply_budget.charge_bytes(limits::WORK_BUDGET_BYTES);
        server.sync(1);
    }
    assert_eq!(server.take_replies(), [(0, None); 20]);
}

#[test]
fn events_for_many_watchers_are_spread_over_several_turns() {
    const WATCHERS: u64 = 1_000;
    let mut server = Server::new();
    for outbox in 0..WATCHERS {
        server.open(outbox, Order::Fifo);
        server.send(outbox, 1, LocalOp::Watch(WatchOp::AddPersistent { path: Path::root(), recursive: true }));
    }
    (0..200).for_each(|i| server.send_in_turn(0, 2, create(&format!("/{i}"), CreateMode::Persistent)));
    server.flush();
    server.take_deliveries();
    server.sync(200);
    let mut counts = std::vec![server.take_deliveries().len()];
    while server.replica.workload().has_work() {
        server.flush();
        counts.push(server.take_deliveries().len());
    }
    assert!(counts.iter().all(|count| *count < 70_000), "{counts:?}");
    assert_eq!(counts.iter().sum::<usize>(), 200 * (WATCHERS as usize + 1));
}

#[test]
fn watches_that_lag_together_get_no_events_of_txns_that_wait() {
    let mut server = server_with_committed_multis();
    for id in 1..=2 {
        let watch = StreamWatch { scope: WatchScope::Children, ..stream_watch(id, "/") };
        server.send(2, id, LocalOp::Watch(WatchOp::Create(watch)));
    }
    server.take_deliveries();
    for watch in [1, 2].map(WatchId) {
        server.replica.step(Input::Client(ClientInput::Lagged { outbox: OutboxId(2), watch }), server.now);
    }
    assert!(!server.finish_work().is_empty());
    assert!(server.take_deliveries().iter().all(|delivery| matches!(delivery, Delivery::Reply { .. })));
}

#[test]
fn versions_of_a_closed_view_are_freed_without_ticks_or_writes() {
    let mut server = server_with_committed_multis();
    server.finish_work();
    let view = server.replica.cx.tree.open_view();
    (0..10_000).for_each(|i| server.send_in_turn(1, 0, delete(&format!("/n-{i:010}"))));
    server.flush();
    server.sync_all();
    server.replica.cx.tree.close_view(view);
    server.flush();
    assert_eq!(server.finish_work().len(), 10_000 / limits::SLICE_ITEMS);
    assert_eq!(server.replica.tree().memory().views, 0);
}
