//! Sessions of tenants, their writes in flight, and the deletion of a tenant's data.

use alloc::format;
use alloc::string::String;

use quorate_types::{TenantChange, TenantLimits, TenantName, TenantState};

use super::*;

fn tenant(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

/// A caller in a tenant.
fn member(name: &str) -> Arc<Caller> {
    Arc::new(Caller { tenant: Some(tenant(name)), ..Caller::anonymous() })
}

/// A server with the tenants `a` and `b`, and with an outbox.
fn server() -> Server {
    let mut server = Server::new();
    server.open(1, Order::None);
    for name in ["a", "b"] {
        let change = TenantChange::Create { name: tenant(name), limits: TenantLimits::default().into(), adopt: false };
        server.send(1, 1, Update::Tenant(change));
        server.sync_all();
    }
    assert_eq!(server.take_replies(), [(1, None), (1, None)]);
    server
}

/// Sends a request and returns its response. [`SessionId::NONE`] stands for no session.
fn call(server: &mut Server, caller: &Arc<Caller>, session: SessionId, op: impl Into<Op>) -> Response {
    let session = session.is_some().then_some((session, SECRET));
    server.request(1, 1, Request { session, ..Request::new(op, Arc::clone(caller)) });
    server.sync_all();
    match server.take_deliveries().pop() {
        Some(Delivery::Reply { response, .. }) => response,
        other => panic!("{other:?}"),
    }
}

fn open_session(server: &mut Server, caller: &Arc<Caller>) -> SessionId {
    match call(server, caller, SessionId::NONE, Update::OpenSession { timeout_ms: 1_000, secret: SECRET }) {
        Ok(Reply::Session { id, .. }) => id,
        other => panic!("{other:?}"),
    }
}

#[test]
fn session_is_used_only_in_its_tenant() {
    let mut server = server();
    let anonymous = Arc::new(Caller::anonymous());
    let a = member("a");
    let b = member("b");
    let bound = open_session(&mut server, &a);
    let unbound = open_session(&mut server, &anonymous);
    let check = |server: &mut Server, session, caller: &Arc<Caller>, is_valid: bool| {
        for op in [Op::from(LocalOp::Touch), delete("/missing").into()] {
            let is_refused = call(server, caller, session, op).is_err_and(|error| error.code() == Code::AuthFailed);
            assert_eq!(is_refused, !is_valid, "{session} {caller:?}");
        }
    };
    check(&mut server, bound, &a, true);
    check(&mut server, bound, &b, false);
    // A ZooKeeper client attaches its session again before it authenticates.
    check(&mut server, bound, &anonymous, true);
    check(&mut server, unbound, &anonymous, true);
    check(&mut server, unbound, &a, false);

    let answer = call(&mut server, &a, unbound, Update::BindSession);
    assert_eq!(answer, Ok(Reply::Session { id: unbound, timeout_ms: 1_000 }));
    check(&mut server, unbound, &a, true);
    check(&mut server, unbound, &b, false);
    assert_eq!(call(&mut server, &b, unbound, Update::BindSession).unwrap_err().code(), Code::AuthFailed);

    let foreign = call(&mut server, &b, bound, LocalOp::Touch);
    let wrong_secret = Some((bound, SessionSecret([8; 16])));
    server.request(1, 1, Request { session: wrong_secret, ..request(LocalOp::Touch) });
    let Some(Delivery::Reply { response, .. }) = server.take_deliveries().pop() else { panic!("no reply") };
    assert_eq!(response, foreign, "the right secret is not confirmed to another tenant");
}

#[test]
fn write_waits_while_the_binding_of_its_session_is_pending() {
    let mut server = server();
    let id = server.open_session(1, 1);
    let request = |op: Update| Request { session: Some((id, SECRET)), ..Request::new(op, member("a")) };
    server.request(1, 2, request(Update::BindSession));
    // The client of a learner can send this write once the learner has applied the binding, even before the leader has.
    server.request(1, 3, request(create("/tenants/a/e", CreateMode::Ephemeral)));
    assert_eq!(server.take_replies(), []);
    server.sync_all();
    assert_eq!(server.take_replies(), [(2, None), (3, None)]);
}

#[test]
fn data_of_a_deleted_tenant_is_deleted_once_there_is_disk_space() {
    let mut server = server();
    let deletion = TenantChange::Delete { name: tenant("a") };
    assert!(call(&mut server, &Arc::new(Caller::anonymous()), SessionId::NONE, Update::Tenant(deletion)).is_ok());
    let state = |server: &Server| server.replica.tree().tenants().get(&tenant("a")).map(|record| record.state);
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Exhausted)));
    server.advance(5 * limits::TICK_MS);
    assert_eq!(state(&server), Some(TenantState::Deleting));
    server.step(Input::Disk(DiskInput::Space(SpaceLevel::Ample)));
    server.advance(5 * limits::TICK_MS);
    assert_eq!(state(&server), Some(TenantState::Deleted));
    assert!(server.replica.tree().stat("/tenants/a").is_none());
}

#[test]
fn callers_without_tenant_are_served_while_tenants_fill_the_limits() {
    let mut server = server();
    let large_write = |caller: Arc<Caller>, at: String| {
        let data = Some(Bytes::from(std::vec![0; 1_000_000]));
        let acl = quorate_types::Acl::OPEN.entries();
        let mode = CreateMode::Persistent;
        Request::new(WriteOp::Create { path: path(&at), data, acl, mode, parents: false }, caller)
    };
    for tag in 1..=9 {
        server.request(1, tag, large_write(member("a"), format!("/tenants/a/{tag}")));
    }
    let mut tag = 9;
    while !server.replica.workload().is_busy() {
        tag += 1;
        server.request(1, tag, large_write(Arc::new(Caller::anonymous()), format!("/{tag}")));
    }
    assert_eq!(tag, 9 + 5, "these callers may use half of the limit of 8 MiB");
    server.sync_all();
    assert!(!server.replica.workload().is_busy());
}

/// Writes the root of the tenant `a` as fast as the replica allows, while others use the server. The disk reports every
/// `latency_ms`. Returns the number of writes in flight in the last of some rounds.
fn writes_in_flight(server: &mut Server, latency_ms: u64) -> u64 {
    let write =
        WriteOp::SetData { path: path("/tenants/a"), data: None, precondition: Precondition::None, create: None };
    let mut count = 0;
    server.replica.step(Input::Control(Control::Shared(true)), server.now);
    for _ in 0..6 {
        count = 0;
        while !server.replica.workload().has_full_window(&tenant("a"))
            && !server.replica.workload().is_busy_for(&tenant("a"))
        {
            count += 1;
            server.request(1, count, Request::new(Update::Write(write.clone()), member("a")));
        }
        server.now.monotonic_ms += latency_ms;
        server.sync_all();
        assert_eq!(server.take_replies(), (1..=count).map(|tag| (tag, None)).collect::<Vec<_>>());
        server.advance(if latency_ms < limits::TICK_MS { limits::TICK_MS } else { 0 });
        server.step(Input::Tick { received_until_ms: server.now.monotonic_ms });
    }
    count
}

#[test]
fn tenant_has_one_write_in_flight_if_thousands_of_watches_get_its_event() {
    let mut server = server();
    assert_eq!(writes_in_flight(&mut server, 0), 8);
    server.open(2, Order::Fifo);
    for id in 1..=9_000 {
        let watch = LocalOp::Watch(WatchOp::Create(stream_watch(id, "/tenants/a")));
        server.request(2, id, Request::new(watch, member("a")));
    }
    assert!(server.take_replies().iter().all(|(_, error)| error.is_none()));
    assert_eq!(writes_in_flight(&mut server, 0), 1);
}

#[test]
fn slow_writes_do_not_limit_the_rate_of_a_tenant() {
    let mut server = server();
    // Until the fast writes that have created the tenants are forgotten.
    for _ in 0..100 {
        writes_in_flight(&mut server, 50);
        if server.replica.cx.pipeline.load.queue_ms() > 50 {
            break;
        }
    }
    let count = (0..5).map(|_| writes_in_flight(&mut server, 50)).last();
    assert!(count > Some(1_000), "{count:?} writes in flight");
}
