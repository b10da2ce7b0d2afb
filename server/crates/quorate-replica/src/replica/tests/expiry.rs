//! The pace at which the leader deletes expired sessions and znodes, and the data of deleted tenants.

use alloc::format;

use quorate_types::{TenantChange, TenantLimits, TenantName};

use super::*;

/// Most znodes with short paths that the budget of one turn deletes.
const PER_TURN_MAX: u64 = (limits::EXPIRY_TURN_BYTES / 128) as u64;

fn tenant(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

fn create_tenant(server: &mut Server, name: &str) {
    let limits = TenantLimits { znodes: None, ..TenantLimits::default() }.into();
    server.send(1, 1, Update::Tenant(TenantChange::Create { name: tenant(name), limits, adopt: true }));
    server.sync_all();
}

fn server(config: Config) -> Server {
    let mut server = Server::start(config, Vec::new(), Promise::default(), Zxid::ZERO);
    server.sync_all();
    server.advance(limits::TICK_MS);
    server.open(1, Order::None);
    server
}

/// Sends one multi that creates `count` znodes in a tenant.
fn send_creates(server: &mut Server, name: &str, count: usize, ttl_ms: u64) {
    let Update::Write(WriteOp::Create { data, acl, .. }) = create("/x", CreateMode::Persistent) else { panic!() };
    let path = Path::new(format!("/tenants/{name}/t-")).unwrap();
    let op = WriteOp::Create { path, data, acl, mode: CreateMode::TtlSequential { ttl_ms }, parents: false };
    server.request(1, 1, Request::new(Update::Multi(std::vec![op; count]), Arc::new(Caller::server())));
}

fn znodes_below(server: &Server, name: &str) -> u64 {
    server.replica.tree().tenant_usage(&tenant(name)).znodes.saturating_sub(1)
}

#[test]
fn mass_expiry_is_done_in_bounded_turns_and_delays_no_other_tenant() {
    for (many, few) in [("a", "b"), ("b", "a")] {
        let mut server = server(Config { expiry_interval_ms: Some(60_000), ..config() });
        create_tenant(&mut server, many);
        server.send(1, 1, create(&format!("/tenants/{few}"), CreateMode::Persistent));
        (0..5).for_each(|_| send_creates(&mut server, many, 4_000, 1_000));
        send_creates(&mut server, few, 1, 2_000);
        server.sync_all();
        create_tenant(&mut server, few);
        server.advance(60_000 - limits::TICK_MS);
        server.stall(limits::TICK_MS);
        server.sync(server.submitted.len());
        let left = znodes_below(&server, many);
        assert!((20_000 - PER_TURN_MAX..20_000).contains(&left), "{left} znodes are left after one turn");
        assert_eq!(znodes_below(&server, few), 0);

        assert!(server.replica.workload().has_work());
        (0..100).for_each(|_| server.flush());
        assert!(!server.replica.workload().has_work(), "the leader waits for its disk");
        server.sync(server.submitted.len());
        let in_flight = left - znodes_below(&server, many);
        assert!((2 * PER_TURN_MAX..=4 * PER_TURN_MAX).contains(&in_flight), "{in_flight}");
        server.sync_all();
        assert_eq!(znodes_below(&server, many), 0, "the rest does not wait for the next interval");
    }
}

#[test]
fn expiry_keeps_up_with_clients_that_create_more_than_the_budget_of_a_turn() {
    const PER_TICK: usize = 4_000;
    let mut server = server(Config { expiry_interval_ms: Some(2 * limits::TICK_MS), ..config() });
    create_tenant(&mut server, "a");
    for _ in 0..25 {
        // Only one turn for each tick, as on a server that the client keeps busy.
        server.now.monotonic_ms += limits::TICK_MS;
        server.replica.step(Input::Tick { received_until_ms: server.now.monotonic_ms }, server.now);
        send_creates(&mut server, "a", PER_TICK, 1);
        server.sync(server.submitted.len());
        let left = znodes_below(&server, "a");
        assert!(left <= 6 * PER_TICK as u64, "{left} znodes are left");
    }
    assert!(server.take_replies().iter().all(|(_, code)| code.is_none()));
}

#[test]
fn deleted_tenants_take_turns_without_waiting_for_ticks() {
    let mut server = server(config());
    for (name, multis) in [("a", 3), ("b", 1)] {
        create_tenant(&mut server, name);
        (0..multis).for_each(|_| send_creates(&mut server, name, 1_500, 1_000_000));
        server.send(1, 1, Update::Tenant(TenantChange::Delete { name: tenant(name) }));
        server.sync_all();
    }
    server.stall(limits::TICK_MS);
    (0..4).for_each(|_| server.sync(1));
    assert_eq!([znodes_below(&server, "a"), znodes_below(&server, "b")], [2_500, 0]);
    server.sync_all();
    assert_eq!(znodes_below(&server, "a"), 0);
}

/// Opens sessions of one second with this many ephemerals each.
fn open_sessions(server: &mut Server, sessions: usize, ephemerals: usize) {
    (0..sessions).for_each(|_| server.send_in_turn(1, 1, Update::OpenSession { timeout_ms: 1_000, secret: SECRET }));
    server.flush();
    server.sync_all();
    let Update::Write(op) = create("/e-", CreateMode::EphemeralSequential) else { panic!() };
    let ids: Vec<SessionId> = server.replica.tree().sessions().map(|session| session.id).collect();
    for id in ids.into_iter().filter(|_| ephemerals > 0) {
        let multi = Update::Multi(std::vec![op.clone(); ephemerals]);
        server.request(1, 1, Request { session: Some((id, SECRET)), ..request(multi) });
        server.sync_all();
    }
}

#[test]
fn sessions_that_expire_together_end_in_bounded_turns() {
    for (sessions, ephemerals, per_turn) in [(3_000, 0, 512), (100, 100, 11)] {
        let mut server = server(config());
        open_sessions(&mut server, sessions, ephemerals);
        while server.submitted.is_empty() {
            server.stall(limits::TICK_MS);
        }
        assert_eq!(server.submitted.len(), per_turn);
        assert!(server.replica.workload().has_work());
        (0..100).for_each(|_| server.flush());
        assert!(!server.replica.workload().has_work(), "the leader waits for its disk");
        assert!((3 * per_turn..=4 * per_turn).contains(&server.submitted.len()), "{}", server.submitted.len());
        server.sync_all();
        let tree = server.replica.tree();
        assert_eq!((tree.session_count(), tree.ephemeral_count()), (0, 0), "the rest does not wait for a tick");
    }
}

#[test]
fn expiry_keeps_up_with_clients_that_open_more_sessions_than_the_budget_of_a_turn() {
    const PER_TURN: usize = 1_500;
    let mut server = server(config());
    for _ in 0..25 {
        server.now.monotonic_ms += limits::STALL_MS;
        server.replica.step(Input::Tick { received_until_ms: server.now.monotonic_ms }, server.now);
        (0..PER_TURN).for_each(|_| server.send_in_turn(1, 1, Update::OpenSession { timeout_ms: 1, secret: SECRET }));
        server.submitted.append(&mut server.replica.effects_mut().disk);
        server.sync(server.submitted.len());
        let open = server.replica.tree().session_count();
        assert!(open <= 10 * PER_TURN, "{open} sessions are open");
    }
}

#[test]
fn with_zookeepers_interval_the_first_check_deletes_an_empty_container() {
    for (expiry_interval_ms, is_deleted) in [(Some(1_000), true), (None, false)] {
        let mut server = server(Config { expiry_interval_ms, ..config() });
        server.send(1, 1, create("/c", CreateMode::Container));
        server.send(1, 2, create("/c/child", CreateMode::Persistent));
        server.sync_all();
        server.advance(500);
        server.send(1, 3, delete("/c/child"));
        server.sync_all();
        server.advance(1_000);
        server.sync_all();
        assert_eq!(server.replica.tree().stat("/c").is_none(), is_deleted, "{expiry_interval_ms:?}");
    }
}
