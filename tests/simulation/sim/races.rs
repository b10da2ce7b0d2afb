//! Scripted runs in which a request meets a moment that random faults hardly ever bring about.

use std::panic::catch_unwind;
use std::sync::Arc;

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, DiskInput, Order};
use quorate_simulation::report;
use quorate_types::{
    Acl, AclEntry, Caller, Code, CreateMode, LeaderOp, LocalOp, Op, Path, Perms, Precondition, Reply, Request,
    Response, Role, SessionId, SessionSecret, Tag, Update, WriteOp,
};

use super::clients::Connection;
use super::failure_summary;
use super::invariants::watching::WatchChecker;
use super::quiescence::LIMIT_MS;
use super::server::Id;
use super::world::World;

/// Each gets a serving ensemble, its leader and its two followers.
const SCENARIOS: &[fn(&mut World, [Id; 3])] = &[
    write_at_deposed_leader,
    session_ahead_of_leader,
    keep_alive_for_lost_leader,
    write_of_former_owner,
    access_gained_during_move,
    write_outlives_leader,
];

/// Seeds for each scenario. `QUORATE_TEST_SCALE` multiplies them.
const SEEDS: u64 = 10;

/// Longer than the other servers need for an election.
const PAUSE_US: u64 = 3_000_000;

const SESSION_TIMEOUT_US: u64 = 10_000_000;

/// A znode that no other client uses.
const KEY: &str = "/key";

/// A connection with one request at a time.
struct Client {
    connection: Connection,
    session: Option<SessionId>,
    tag: Tag,
}

impl Client {
    fn new(world: &mut World, server: Id, order: Order, session: Option<SessionId>) -> Client {
        Client { connection: world.open_outbox(server, order, OutboxLimits::default()), session, tag: Tag(0) }
    }

    fn owning(world: &mut World, server: Id, session: SessionId) -> Client {
        let mut client = Client::new(world, server, Order::Fifo, Some(session));
        expect_success(client.call(world, LocalOp::AttachSession { exclusive: true }));
        client
    }

    fn call(&mut self, world: &mut World, op: impl Into<Op>) -> Option<Response> {
        self.send(world, op);
        self.reply(world)
    }

    fn send(&mut self, world: &mut World, op: impl Into<Op>) {
        self.tag.0 += 1;
        let session = self.session.map(|id| (id, SessionSecret::default()));
        let request = Request { session, ..Request::new(op.into(), Arc::new(Caller::anonymous())) };
        world.deliver_to_server(self.connection, self.tag, request);
    }

    /// `None` if the connection ends first, or no reply comes.
    fn reply(&self, world: &mut World) -> Option<Response> {
        let until_us = world.now_us + 2 * PAUSE_US;
        while world.now_us < until_us {
            world.advance_by(1_000);
            for delivery in world.receive(self.connection.server, self.connection.outbox, usize::MAX)? {
                if let Delivery::Reply { response, .. } = delivery {
                    return Some(response);
                }
            }
        }
        None
    }
}

/// Sends one request without a session, and waits for its reply.
pub(super) fn call(world: &mut World, server: Id, op: impl Into<Op>) -> Option<Response> {
    Client::new(world, server, Order::Fifo, None).call(world, op)
}

fn expect_success(response: Option<Response>) -> Reply {
    match response {
        Some(Ok(reply)) => reply,
        other => panic!("Progress: {other:?}"),
    }
}

fn fails_with(response: Option<&Response>, code: Code) -> bool {
    matches!(response, Some(Err(error)) if error.code() == code)
}

fn open_session(world: &mut World, server: Id) -> SessionId {
    let open =
        Update::OpenSession { timeout_ms: (SESSION_TIMEOUT_US / 1_000) as u32, secret: SessionSecret::default() };
    let Reply::Session { id, .. } = expect_success(call(world, server, open)) else { panic!("no session is opened") };
    id
}

fn create() -> WriteOp {
    let path = Path::new(KEY).unwrap();
    let acl = Acl::OPEN.entries();
    WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false }
}

fn delete() -> WriteOp {
    WriteOp::Delete { path: Path::new(KEY).unwrap(), precondition: Precondition::None }
}

/// A leader that was replaced while it was paused believes for a moment that it still leads. It must not refuse a
/// write because of its old state.
fn write_at_deposed_leader(world: &mut World, [deposed, follower, _]: [Id; 3]) {
    world.server(deposed).paused_until_us = world.now_us + PAUSE_US;
    world.isolate(deposed);
    world.advance_by(PAUSE_US - 500_000);
    expect_success(call(world, follower, create()));
    let is_denied = fails_with(call(world, deposed, delete()).as_ref(), Code::NoNode);
    assert!(!is_denied, "Linearizable: a deposed leader denies a znode whose creation is acknowledged");
}

/// The followers commit a session, and its client writes, while the leader waits for its disk.
fn session_ahead_of_leader(world: &mut World, [leader, follower, _]: [Id; 3]) {
    world.server(leader).sync_us = 200_000;
    // The leader applies records ahead of its disk only while its log has room for them.
    world.report(leader, vec![DiskInput::Room { bytes: 0 }], false);
    let session = open_session(world, follower);
    assert!(world.status_of(leader).applied < world.status_of(follower).applied, "the leader keeps up");
    let created = Client::new(world, follower, Order::None, Some(session)).call(world, create());
    assert!(!fails_with(created.as_ref(), Code::SessionExpired), "SessionTruth: a new session is reported as expired");
    expect_success(created);
}

/// A follower reports a keep-alive to its former leader, after the next one has restarted the timeouts.
fn keep_alive_for_lost_leader(world: &mut World, [leader, follower, next]: [Id; 3]) {
    let session = open_session(world, follower);
    world.isolate(follower);
    let transfer = Op::Leader(LeaderOp::TransferLeadership { target: Some(next.server_id()) });
    expect_success(Client::new(world, leader, Order::None, None).call(world, transfer));
    world.advance_by(200_000);
    assert_eq!(world.status_of(follower).leader, leader.server_id(), "the follower has noticed the change");
    let mut client = Client::new(world, follower, Order::None, Some(session));
    let sent_us = world.now_us;
    client.send(world, LocalOp::Touch);
    world.wait_for("the loss of the leader", LIMIT_MS, |world| world.status_of(follower).role == Role::Looking);
    world.heal();
    expect_success(client.reply(world));
    world.checker.promises.on_kept_alive(session, sent_us, SESSION_TIMEOUT_US);
    // The follower's next routine report would extend the session anyway.
    world.crash(follower);
    world.advance_by(SESSION_TIMEOUT_US);
}

/// A forwarded write reaches the leader after its client has moved to another server, and has written there.
fn write_of_former_owner(world: &mut World, [leader, former, next]: [Id; 3]) {
    let session = open_session(world, former);
    let mut left = Client::owning(world, former, session);
    world.network.clog(former, leader, world.now_us + 100_000);
    left.send(world, delete());
    expect_success(Client::owning(world, next, session).call(world, create()));
    world.advance_by(PAUSE_US);
    let is_kept = fails_with(call(world, leader, create()).as_ref(), Code::NodeExists);
    assert!(is_kept, "SessionFence: a write of the former connection follows one of the next");
}

/// A znode becomes readable while its watcher moves to another server. No event would tell the watcher of the znode.
///
/// A connection looks at each change of an ACL once, when the first of its watches catches up. So the watcher has a
/// second watch, which resumes later, and which only the check at its own start can end.
fn access_gained_during_move(world: &mut World, [leader, former, next]: [Id; 3]) {
    let permit = |world: &mut World, perms| {
        let acl = vec![AclEntry { perms, scheme: "world".into(), id: "anyone".into() }];
        let set = WriteOp::SetAcl { path: Path::new(KEY).unwrap(), acl, precondition: Precondition::None };
        expect_success(call(world, leader, set));
    };
    expect_success(call(world, leader, create()));
    permit(world, Perms::ADMIN);
    let mut watches = [1, 2].map(|id| WatchChecker::new(id, "/".to_owned()));
    watch_for_a_while(world, former, &mut watches);
    permit(world, Perms::ALL);
    watch_for_a_while(world, next, &mut watches);
    for watch in watches {
        assert_eq!(watch.resumed, 1, "the watch has not begun at the former server");
        assert_eq!(watch.compacted, 1, "WatchAccess: a watch resumes although it has gained access");
    }
}

/// A follower loses its leader, which has already proposed a forwarded write. The follower reports an unknown outcome,
/// and then applies the txn. That must not answer the write again.
fn write_outlives_leader(world: &mut World, [leader, follower, _]: [Id; 3]) {
    let mut client = Client::new(world, follower, Order::None, None);
    world.network.clog(leader, follower, world.now_us + PAUSE_US);
    let response = client.call(world, create());
    assert!(fails_with(response.as_ref(), Code::Unavailable), "the follower has kept its leader: {response:?}");
    world.advance_by(2 * PAUSE_US);
    let is_applied = fails_with(call(world, follower, create()).as_ref(), Code::NodeExists);
    assert!(is_applied, "the write has not reached the leader");
}

/// Starts or resumes the watches on one new connection, one after the other.
fn watch_for_a_while(world: &mut World, server: Id, watches: &mut [WatchChecker]) {
    let mut client = Client::new(world, server, Order::Fifo, None);
    expect_success(client.call(world, LocalOp::Sync));
    for watch in watches {
        client.send(world, LocalOp::Watch(watch.begin()));
        world.advance_by(100_000);
        for delivery in world.receive(server, client.connection.outbox, usize::MAX).expect("the connection stays") {
            if let Delivery::Watch { watches: receivers, item } = delivery
                && receivers.contains(&watch.id)
            {
                watch.receive(&item);
            }
        }
        watch.on_disconnect();
    }
}

/// The failure of a seed, if it fails.
pub(super) fn failure(seed: u64) -> Option<String> {
    let count = SCENARIOS.len() as u64;
    let run = || {
        let world = &mut World::serving(seed / count, 3, |swarm| swarm.clients.count = 0);
        let leader = world.leader().expect("the ensemble has formed");
        SCENARIOS[(seed % count) as usize](world, [0, 1, 2].map(|places| Id((leader.0 + places) % 3)));
    };
    catch_unwind(run).err().map(|panic| failure_summary(&*panic))
}

#[test]
fn promises_hold_at_rare_moments() {
    let seeds = 0..SEEDS * (SCENARIOS.len() * report::scale()) as u64;
    let failed: Vec<String> = seeds.filter_map(|seed| Some(format!("seed {seed}: {}", failure(seed)?))).collect();
    assert!(failed.is_empty(), "failed seeds:\n{}", failed.join("\n"));
}
