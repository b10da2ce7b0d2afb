//! Reads and streams while the process has no memory to spare, and sessions whose connections are not read.

use super::*;
use crate::outbox::own_delivery_bytes;
use crate::{Demand, OutboxReservation};

/// Returns a server with the ordered outboxes 1 and 2, and the zxid before the txn with 1,000 children of `/large`.
fn server_without_spare_memory() -> (Server, Zxid) {
    let mut server = Server::new();
    (1..=2).for_each(|outbox| server.open(outbox, Order::Fifo));
    server.send(1, 0, create("/large", CreateMode::Persistent));
    server.sync_all();
    let before = server.replica.tree().applied();
    server.send_creates_in_turn(1, "/large/a-child-with-a-long-name-", 1_000);
    server.step(Input::Control(Control::SpareBytes(0)));
    server.sync_all();
    server.take_deliveries();
    (server, before)
}

fn list() -> LocalOp {
    LocalOp::Read { op: ReadOp::ChildNames { path: path("/large") }, watch: true }
}

impl Server {
    fn take_request(&mut self) -> OutboxReservation {
        let reservations = std::mem::take(&mut self.replica.effects_mut().reservations);
        assert_eq!(reservations.len(), 1, "{reservations:?}");
        reservations[0]
    }

    fn grant(&mut self, grant: OutboxReservation) {
        self.step(Input::Control(Control::Grant(grant)));
    }
}

#[test]
fn read_waits_for_its_reservation_and_delays_only_its_own_outbox() {
    let (mut server, _) = server_without_spare_memory();
    server.send(1, 1, list());
    server.send(1, 2, create("/later", CreateMode::Persistent));
    server.send(2, 3, create("/large/other", CreateMode::Persistent));
    server.sync_all();
    assert_eq!((server.take_replies(), server.replica.watches.count()), ([(3, None)].into(), 0));
    let request = server.take_request();
    assert!(request.demand == Demand::Reads && request.bytes > 35_000, "{request:?}");
    assert!(!server.replica.workload().has_work());

    server.grant(request);
    assert_eq!(server.take_request(), OutboxReservation { bytes: 0, ..request });
    server.flush();
    server.sync_all();
    assert_eq!((server.take_replies(), server.replica.watches.count()), ([(1, None), (2, None)].into(), 1));
}

#[test]
fn spare_memory_is_used_up_and_waiting_reads_keep_their_deadline() {
    let (mut server, _) = server_without_spare_memory();
    server.step(Input::Control(Control::SpareBytes(50_000)));
    server.send(1, 1, list());
    server.request(2, 2, Request { deadline_ms: server.now.monotonic_ms + 500, ..request(list()) });
    assert_eq!(server.take_replies(), [(1, None)]);
    server.advance(500);
    assert_eq!(server.take_replies(), [(2, Some(Code::DeadlineExceeded))]);
}

#[test]
fn tree_comes_to_its_end_in_small_steps() {
    let (mut server, _) = server_without_spare_memory();
    server.send(1, 1, stream("/large"));
    let mut znodes = 0;
    while let request @ OutboxReservation { bytes: limits::STEP_BYTES, .. } = server.take_request() {
        server.grant(request);
        let step = server.take_deliveries();
        assert!(step.iter().map(own_delivery_bytes).sum::<usize>() < limits::STEP_BYTES + 1_000);
        znodes += if let Delivery::Tree { nodes, .. } = &step[0] { nodes.len() } else { 0 };
    }
    assert_eq!((znodes, server.replica.tree().view_count()), (1_001, 0));
}

#[test]
fn large_past_txn_waits_for_all_its_memory() {
    let (mut server, zxid) = server_without_spare_memory();
    let start = Some(quorate_types::Resume { zxid, index: u32::MAX });
    let watch = StreamWatch { start, scope: WatchScope::Recursive, ..stream_watch(7, "/large") };
    server.send(1, 1, LocalOp::Watch(WatchOp::Create(watch)));
    server.take_deliveries();
    let step = server.take_request();
    server.grant(step);
    assert_eq!(server.take_deliveries(), []);
    let whole = server.take_request();
    server.grant(whole);
    let deliveries = server.take_deliveries();
    assert!(matches!(&deliveries[0], Delivery::Watch { item: WatchItem::Events(events), .. } if events.len() == 1_000));
    assert_eq!(own_delivery_bytes(&deliveries[0]), whole.bytes);
}

#[test]
fn session_has_a_grace_period_of_one_timeout_after_each_request() {
    let mut server = Server::new();
    server.open(1, Order::Fifo);
    let session = server.open_session(1, 1);
    let attach = request(LocalOp::AttachSession { exclusive: true });
    server.request(1, 1, Request { session: Some((session, SECRET)), ..attach });
    let timeout_ms = u64::from(server.replica.tree().session(session).unwrap().timeout_ms);
    let survives = |server: &mut Server, unheard_ms: u64| {
        for _ in 0..unheard_ms / limits::TICK_MS {
            server.step(Input::Client(ClientInput::Unheard { outbox: OutboxId(1) }));
            server.advance(limits::TICK_MS);
        }
        server.replica.tree().session(session).is_some()
    };
    assert!(survives(&mut server, timeout_ms * 7 / 4));
    server.send(1, 2, get("/"));
    assert!(survives(&mut server, timeout_ms * 7 / 4));
    assert!(!survives(&mut server, timeout_ms / 2));
}
