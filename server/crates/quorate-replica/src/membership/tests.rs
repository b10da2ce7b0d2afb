//! Tests of several replicas: members, leadership and forwarded requests. All disk operations are durable immediately,
//! and all messages arrive immediately, except from and to disconnected servers.

mod addresses;
mod authors;
mod budgets;
mod config_znode;
mod lost_answers;
mod member_lists;
mod previous_release;
mod quotas;
mod restores;
mod sessions;
mod snapshot_pressure;
mod takeovers;
mod write_limits;

use alloc::borrow::ToOwned;
use alloc::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use quorate_tree::{Pending, Tree};
use quorate_types::{
    Caller, ClusterId, CreateMode, Ensemble, Features, LeaderOp, MemberRole, MemberState, NewMember, Now, Op, Path,
    Reconfigure, Update, WriteOp,
};
use quorate_zab::{ConnectionId, Origin, PeerOutput};

use super::*;
use crate::replica::Replica;
use crate::{
    AddressCheck, ClientInput, Config, Delivery, DiskInput, DiskOp, Input, Order, RecoveredState, Recovery, SpaceLevel,
};

const ONE: ServerId = ServerId(1);
const TWO: ServerId = ServerId(2);
const THREE: ServerId = ServerId(3);
const FOUR: ServerId = ServerId(4);

/// Every server has one client with one unordered outbox.
const OUTBOX: OutboxId = OutboxId(7);

/// The tag under which the last error of a closed outbox is stored.
const CLOSED: Tag = Tag(u64::MAX);

struct Server {
    replica: Replica,
    answers: Vec<(Tag, Response)>,
    decisions: Vec<crate::Decision>,
}

#[derive(Default)]
struct SlowDisk {
    /// Duration of a sync.
    sync_ms: u64,
    /// Token of the last submitted operation.
    submitted: u64,
    /// End of the sync in progress, and the last token that it includes.
    syncing: Option<(u64, u64)>,
}

/// Several replicas, and the connections between them.
struct World {
    servers: BTreeMap<ServerId, Server>,
    now: Now,
    /// The two ends of each connection between servers.
    connections: BTreeMap<ConnectionId, (ServerId, ServerId)>,
    last_connection: u64,
    /// Servers that neither send nor receive. [`World::disconnect`] also reports this to all servers.
    disconnected: BTreeSet<ServerId>,
    /// The features of the servers that do not announce [`Features::ALL`].
    announced: BTreeMap<ServerId, Features>,
    /// Addresses at which no server can listen.
    used_addresses: BTreeSet<Bytes>,
    /// The address checks, each with the server that has made it.
    checked: Vec<(ServerId, AddressCheck)>,
    /// Messages and events of connections, each with the server that gets it.
    in_transit: VecDeque<(ServerId, quorate_zab::Input)>,
    /// The tag of the last request.
    last_tag: u64,
    /// The servers with slow disks.
    slow: BTreeMap<ServerId, SlowDisk>,
    /// Snapshot operations of each server.
    snapshot_ops: Vec<(ServerId, crate::SnapshotOp)>,
}

impl World {
    /// Starts servers 1 to 3 as voters, and `joiners`, which are connected to them but are not members.
    fn new(joiners: &[ServerId]) -> World {
        let mut world = World {
            servers: BTreeMap::new(),
            now: Now { monotonic_ms: 1_000, wall_ms: 1_700_000_000_000 },
            connections: BTreeMap::new(),
            last_connection: 0,
            disconnected: BTreeSet::new(),
            announced: BTreeMap::new(),
            used_addresses: BTreeSet::new(),
            checked: Vec::new(),
            in_transit: VecDeque::new(),
            last_tag: 0,
            slow: BTreeMap::new(),
            snapshot_ops: Vec::new(),
        };
        for id in [ONE, TWO, THREE].iter().chain(joiners) {
            let founding = Members::founding([ONE, TWO, THREE]);
            let addresses = founding.voters().map(|id| (id, format!("host{id}"))).collect();
            let config =
                Config { hash_seed: 1, founding, addresses, peer_address, ..Config::new(*id, ClusterId(9), 1) };
            let mut replica = Recovery::new(config, RecoveredState::empty(), Tree::new(1)).finish(world.now);
            replica.step(Input::Disk(DiskInput::Room { bytes: u64::MAX }), world.now);
            replica.step(Input::Client(ClientInput::Open { outbox: OUTBOX, order: Order::None }), world.now);
            world.servers.insert(*id, Server { replica, answers: Vec::new(), decisions: Vec::new() });
        }
        let ids = world.ids();
        for (a, b) in ids.iter().flat_map(|a| ids.iter().map(move |b| (*a, *b))).filter(|(a, b)| a != b) {
            world.in_transit.push_back((a, quorate_zab::Input::LinkUp(b)));
        }
        world.advance(3_000);
        let is_serving = |server: &Server| server.replica.status().serving;
        assert!(world.servers.values().all(is_serving), "no leader");
        world
    }

    fn ids(&self) -> Vec<ServerId> {
        self.servers.keys().copied().collect()
    }

    fn leader(&self) -> ServerId {
        let is_leader = |id: &ServerId| self.servers[id].replica.cx.agreement.is_established_leader();
        self.ids().into_iter().find(is_leader).unwrap()
    }

    /// The first voter that does not lead.
    fn follower(&self) -> ServerId {
        let leader = self.leader();
        [ONE, TWO, THREE].into_iter().find(|id| *id != leader).unwrap()
    }

    fn advance(&mut self, ms: u64) {
        for _ in 0..ms / limits::TICK_MS {
            self.now.monotonic_ms += limits::TICK_MS;
            self.now.wall_ms += limits::TICK_MS as i64;
            for id in self.slow.keys().copied().collect::<Vec<_>>() {
                let now = self.now.monotonic_ms;
                let disk = self.slow.get_mut(&id).unwrap();
                if let Some((due, token)) = disk.syncing
                    && due <= now
                {
                    disk.syncing = (disk.submitted > token).then_some((now + disk.sync_ms, disk.submitted));
                    self.step(id, Input::Disk(DiskInput::Synced { boot_id: 1, token }));
                }
            }
            for id in self.ids() {
                self.step(id, Input::Tick { received_until_ms: self.now.monotonic_ms });
            }
            self.settle();
        }
    }

    fn step(&mut self, id: ServerId, input: Input) {
        let server = self.servers.get_mut(&id).unwrap();
        server.replica.step(input, self.now);
        // A standalone server answers reads without asking other servers.
        assert!(
            !server.replica.cx.agreement.is_standalone || server.replica.members().keys().eq([&id]),
            "{id} is not the only member"
        );
    }

    /// Handles all effects and messages until none are left.
    fn settle(&mut self) {
        loop {
            let mut is_idle = true;
            for id in self.ids() {
                is_idle &= !self.handle_effects(id);
            }
            while let Some((id, input)) = self.in_transit.pop_front() {
                is_idle = false;
                self.step(id, Input::Peer(input));
            }
            if is_idle {
                return;
            }
        }
    }

    /// Ends a turn of a server, and carries out its effects. Returns `false` if there were none.
    fn handle_effects(&mut self, id: ServerId) -> bool {
        let server = self.servers.get_mut(&id).unwrap();
        server.replica.flush(self.now);
        let mut out = core::mem::take(server.replica.effects_mut());
        server.decisions.append(&mut out.decisions);
        let replies = out.outbox.drain(..).filter_map(|(_, delivery)| match delivery {
            Delivery::Reply { tag, response, .. } => Some((tag, response)),
            Delivery::Close(error) => Some((CLOSED, Err(error))),
            Delivery::Session { .. } => None,
            other => panic!("{other:?}"),
        });
        server.answers.extend(replies);
        let synced = out.disk.iter().filter_map(DiskOp::token).max();
        let has_effects = synced.is_some() || !out.peers.is_empty() || !out.addresses.is_empty();
        for check in out.addresses {
            let refusal = self.used_addresses.contains(&check.address).then(|| "cannot listen there".to_owned());
            self.step(id, Input::AddressChecked { number: check.number, refusal });
            self.checked.push((id, check));
        }
        self.snapshot_ops.extend(out.snapshot.drain(..).map(|op| (id, op)));
        if let Some(token) = synced {
            let now = self.now.monotonic_ms;
            match self.slow.get_mut(&id) {
                Some(disk) => {
                    disk.submitted = token;
                    disk.syncing.get_or_insert((now + disk.sync_ms, token));
                }
                None => self.step(id, Input::Disk(DiskInput::Synced { boot_id: 1, token })),
            }
        }
        for output in out.peers {
            self.handle_peer_output(id, output);
        }
        has_effects
    }

    fn handle_peer_output(&mut self, from: ServerId, output: PeerOutput) {
        use quorate_zab::Input as ZabInput;
        match output {
            PeerOutput::Notify { to, notification } if self.is_connected(from, to) => {
                self.in_transit.push_back((to, ZabInput::Notified { from, notification: *notification }));
            }
            PeerOutput::Dial { to } if self.is_connected(from, to) => {
                self.last_connection += 1;
                let connection = ConnectionId(self.last_connection);
                self.connections.insert(connection, (from, to));
                let features = |peer: ServerId| self.announced.get(&peer).copied().unwrap_or(Features::ALL);
                let connected =
                    |peer, origin| ZabInput::Connected { connection, peer, origin, features: features(peer) };
                let both = [(from, connected(to, Origin::Dialed)), (to, connected(from, Origin::Accepted))];
                self.in_transit.extend(both);
            }
            PeerOutput::Dial { to } => self.in_transit.push_back((from, ZabInput::DialFailed { peer: to })),
            PeerOutput::Send { connection, message } => {
                if let Some(to) = self.other_end(connection, from).filter(|to| self.is_connected(from, *to)) {
                    self.in_transit.push_back((to, ZabInput::Message { connection, message }));
                }
            }
            PeerOutput::Close { connection } => {
                if let Some(to) = self.other_end(connection, from) {
                    self.connections.remove(&connection);
                    self.in_transit.push_back((to, ZabInput::Disconnected(connection)));
                }
            }
            PeerOutput::Notify { .. } | PeerOutput::MembersChanged(_) => {}
            other => panic!("{other:?}"),
        }
    }

    /// Changes how a server decides writes, as its settings would.
    fn configure_pending(&mut self, server: ServerId, change: impl FnOnce(Pending) -> Pending) {
        let pending = &mut self.servers.get_mut(&server).unwrap().replica.cx.pending;
        *pending = change(core::mem::replace(pending, Pending::new(0)));
    }

    /// Transfers the leadership, unless this server has it.
    fn let_lead(&mut self, target: ServerId) {
        if self.leader() != target {
            self.request(target, LeaderOp::TransferLeadership { target: Some(target) });
            self.advance(500);
        }
        assert_eq!(self.leader(), target);
    }

    /// The server that this connection connects with `server`.
    fn other_end(&self, connection: ConnectionId, server: ServerId) -> Option<ServerId> {
        let (a, b) = *self.connections.get(&connection)?;
        Some(if a == server { b } else { a })
    }

    fn is_connected(&self, a: ServerId, b: ServerId) -> bool {
        !self.disconnected.contains(&a) && !self.disconnected.contains(&b)
    }

    /// Disconnects a server, and reports that to all servers.
    fn disconnect(&mut self, id: ServerId) {
        self.disconnected.insert(id);
        for other in self.ids().into_iter().filter(|other| *other != id) {
            self.in_transit.push_back((id, quorate_zab::Input::LinkDown(other)));
            self.in_transit.push_back((other, quorate_zab::Input::LinkDown(id)));
        }
        self.settle();
    }

    /// Sends a request to a server. Returns the answer if there is one already.
    fn request(&mut self, server: ServerId, op: impl Into<Op>) -> Option<Response> {
        let tag = self.send(server, op);
        self.settle();
        self.take_answer(server, tag)
    }

    fn send(&mut self, server: ServerId, op: impl Into<Op>) -> Tag {
        self.send_until(server, op, u64::MAX)
    }

    fn send_until(&mut self, server: ServerId, op: impl Into<Op>, deadline_ms: u64) -> Tag {
        self.last_tag += 1;
        let request = Request { deadline_ms, ..Request::new(op, Arc::new(Caller::anonymous())) };
        self.step(server, Input::Client(ClientInput::Request { outbox: OUTBOX, tag: Tag(self.last_tag), request }));
        Tag(self.last_tag)
    }

    fn take_answer(&mut self, server: ServerId, tag: Tag) -> Option<Response> {
        let answers = &mut self.servers.get_mut(&server).unwrap().answers;
        let position = answers.iter().position(|(answered, _)| *answered == tag)?;
        let (_, response) = answers.remove(position);
        assert!(answers.iter().all(|(answered, _)| *answered != tag), "{tag:?} is answered twice");
        Some(response)
    }

    fn members(&mut self, server: ServerId) -> Option<Ensemble> {
        match self.request(server, LeaderOp::Members)? {
            Ok(Reply::Ensemble(ensemble)) => Some(*ensemble),
            other => panic!("{other:?}"),
        }
    }

    fn reconfigure(&mut self, server: ServerId, change: MembersChange) -> Option<Response> {
        self.request(server, Reconfigure { change, if_version: None })
    }
}

/// Here, a member has no other addresses than the one for other servers.
fn peer_address(address: &Bytes) -> Option<String> {
    (!address.is_empty()).then(|| String::from_utf8_lossy(address).into_owned())
}

/// A change that adds or updates servers, each with the address `host{id}`, and removes others.
fn incremental(add: &[(ServerId, MemberRole)], remove: &[ServerId]) -> MembersChange {
    let address = |id: &ServerId| Some(Bytes::from(format!("host{id}")));
    let add = add.iter().map(|(id, role)| (*id, NewMember { role: *role, address: address(id) })).collect();
    MembersChange::Incremental { add, remove: remove.iter().copied().collect() }
}

/// The error code of a response; `None` for a success.
fn code(response: Option<Response>) -> Option<Code> {
    response.unwrap().err().map(|error| error.code())
}

/// The members after a successful reconfiguration.
fn servers(response: Option<Response>) -> Vec<ServerId> {
    match response {
        Some(Ok(Reply::Reconfigured(members))) => members.servers.into_keys().collect(),
        other => panic!("{other:?}"),
    }
}

const VOTER: MemberRole = MemberRole::Participant;
const OBSERVER: MemberRole = MemberRole::Observer;

#[test]
fn any_server_returns_the_members_known_to_the_leader() {
    let mut world = World::new(&[FOUR]);
    let leader = world.leader();
    for server in world.ids() {
        let ensemble = world.members(server).unwrap();
        assert_eq!(
            (ensemble.reported_by, ensemble.leader, ensemble.members.len()),
            (leader, leader, 4),
            "server {server}"
        );
        assert!(ensemble.members.iter().all(|member| member.zxid.is_some()), "{ensemble:?}");
    }
}

#[test]
fn low_disks_are_listed_at_every_server() {
    let mut world = World::new(&[]);
    world.step(THREE, Input::Disk(DiskInput::Space(SpaceLevel::Short)));
    world.settle();
    let listed = [ONE, TWO, THREE].map(|server| world.members(server).unwrap().low_disks);
    assert_eq!(listed, [[THREE]; 3]);
}

#[test]
fn server_without_an_answer_from_its_leader_returns_its_own_view() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    world.disconnected.insert(leader);
    assert_eq!(world.members(follower), None, "the leader may still answer");
    let tag = Tag(world.last_tag);
    world.advance(limits::MEMBERS_WAIT_MS);
    let Some(Ok(Reply::Ensemble(ensemble))) = world.take_answer(follower, tag) else { panic!("no answer") };
    assert_eq!((ensemble.reported_by, ensemble.leader), (follower, leader));

    world.disconnect(follower);
    world.advance(3_000);
    let ensemble = world.members(follower).unwrap();
    assert_eq!((ensemble.reported_by, ensemble.leader), (follower, ServerId(0)));
    let of_itself = ensemble.members.iter().find(|member| member.server == follower).unwrap();
    assert_eq!(of_itself.state, MemberState::Looking);
}

#[test]
fn servers_are_added_and_removed_by_requests_to_any_server() {
    let mut world = World::new(&[FOUR]);
    let follower = world.follower();
    assert_eq!(servers(world.reconfigure(follower, incremental(&[(FOUR, OBSERVER)], &[]))), [ONE, TWO, THREE, FOUR]);
    let added = world.members(follower).unwrap();
    assert_eq!((added.quorum, added.pending, added.members[3].role), (2, None, Some(OBSERVER)));
    assert_eq!(added.members[3].address, "host4");
    assert_ne!(added.version, Zxid::ZERO);

    // The observer becomes a voter and keeps its address.
    let promoted = NewMember { role: VOTER, address: None };
    let change = MembersChange::Incremental { add: [(FOUR, promoted)].into(), remove: BTreeSet::new() };
    assert_eq!(servers(world.reconfigure(FOUR, change)).len(), 4);
    let promoted = world.members(follower).unwrap();
    assert_eq!((promoted.quorum, promoted.members[3].role), (3, Some(VOTER)));
    assert_eq!(promoted.members[3].address, "host4");

    assert_eq!(
        servers(world.reconfigure(FOUR, incremental(&[], &[FOUR]))),
        [ONE, TWO, THREE],
        "the removed server answers, too"
    );
    assert_eq!(world.members(follower).unwrap().quorum, 2);
}

#[test]
fn leader_that_removes_itself_answers_and_steps_down() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    assert_eq!(servers(world.reconfigure(leader, incremental(&[], &[leader]))).len(), 2);
    world.advance(1_000);
    assert_ne!(world.leader(), leader);
}

#[test]
fn unchanged_members_are_returned_for_any_version() {
    let mut world = World::new(&[FOUR]);
    let follower = world.follower();
    let change = || incremental(&[(FOUR, OBSERVER)], &[]);
    let first = world.reconfigure(follower, change());
    let again = world.request(follower, Reconfigure { change: change(), if_version: Some(Zxid::ZERO) });
    assert_eq!(again, first);
    assert_eq!(servers(world.reconfigure(follower, incremental(&[], &[ServerId(9)]))).len(), 4);
}

#[test]
fn invalid_changes_are_rejected_with_their_reason() {
    let mut world = World::new(&[]);
    for server in [world.leader(), world.follower()] {
        let mut rejected = |change, if_version| code(world.request(server, Reconfigure { change, if_version }));
        let promoted = NewMember { role: VOTER, address: None };
        let unknown = MembersChange::Incremental { add: [(FOUR, promoted)].into(), remove: BTreeSet::new() };
        assert_eq!(rejected(unknown, None), Some(Code::NoServer));
        assert_eq!(rejected(incremental(&[(TWO, OBSERVER)], &[TWO]), None), Some(Code::BadArguments));
        assert_eq!(rejected(incremental(&[], &[ONE, TWO, THREE]), None), Some(Code::BadArguments));
        assert_eq!(rejected(incremental(&[], &[TWO]), Some(Zxid(5))), Some(Code::BadVersion));
        // None of the four new voters is connected, and three of seven are no quorum.
        let absent: Vec<_> = (4..=7).map(|id| (ServerId(id), VOTER)).collect();
        assert_eq!(rejected(incremental(&absent, &[]), None), Some(Code::ServersNotReady));
    }
}

#[test]
fn concurrent_equal_change_waits_and_a_different_one_is_rejected() {
    let mut world = World::new(&[FOUR]);
    let leader = world.leader();
    let op = |change| Reconfigure { change, if_version: None };
    let change = || incremental(&[(FOUR, OBSERVER)], &[]);
    let first = world.send(leader, op(change()));
    let same = world.send(leader, op(change()));
    let other = world.send(leader, op(incremental(&[], &[FOUR, TWO])));
    world.settle();
    let done = world.take_answer(leader, first);
    assert_eq!(servers(done.clone()).len(), 4);
    assert_eq!(world.take_answer(leader, same), done);
    let rejected = world.take_answer(leader, other);
    assert_eq!(code(rejected), Some(Code::ReconfigInProgress));
}

#[test]
fn leader_transfers_leadership_to_the_only_remaining_member() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let last = world.follower();
    let removed: Vec<ServerId> = world.ids().into_iter().filter(|id| *id != last).collect();
    assert!(world.reconfigure(leader, incremental(&[], &removed)).unwrap().is_ok());
    world.advance(5_000);
    assert_eq!(world.leader(), last);
}

#[test]
fn leadership_is_transferred_to_the_requested_server() {
    let mut world = World::new(&[]);
    for target in [ONE, TWO, THREE, TWO] {
        for server in world.ids() {
            let op = LeaderOp::TransferLeadership { target: Some(target) };
            let tag = world.send(server, op);
            world.advance(500);
            let leader = Reply::LeadershipTransferred { leader: target };
            assert_eq!(world.take_answer(server, tag), Some(Ok(leader)), "server {server}");
            assert_eq!(world.leader(), target);
        }
    }
    let leader = world.leader();
    let follower = world.follower();
    let tag = world.send(follower, LeaderOp::TransferLeadership { target: None });
    world.advance(500);
    assert_ne!(world.leader(), leader);
    assert_eq!(world.take_answer(follower, tag), Some(Ok(Reply::LeadershipTransferred { leader: world.leader() })));
}

#[test]
fn transfer_to_a_server_that_cannot_lead_is_rejected() {
    let mut world = World::new(&[FOUR]);
    let leader = world.leader();
    assert_eq!(servers(world.reconfigure(leader, incremental(&[(FOUR, OBSERVER)], &[]))).len(), 4);
    for server in [leader, world.follower()] {
        let mut rejected = |target| code(world.request(server, LeaderOp::TransferLeadership { target: Some(target) }));
        assert_eq!(rejected(ServerId(9)), Some(Code::NoServer));
        assert_eq!(rejected(FOUR), Some(Code::BadArguments));
    }
    let follower = world.follower();
    let leader = world.leader();
    let offline = [ONE, TWO, THREE].into_iter().find(|id| *id != leader && *id != follower).unwrap();
    world.disconnect(offline);
    world.advance(3_000);
    let op = LeaderOp::TransferLeadership { target: Some(offline) };
    let rejected = world.request(follower, op);
    assert_eq!(code(rejected), Some(Code::ServersNotReady));
    assert_eq!(world.leader(), leader);
}

#[test]
fn failed_transfer_and_writes_during_it_are_answered() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    let target = [ONE, TWO, THREE].into_iter().find(|id| *id != leader && *id != follower).unwrap();
    // The target receives nothing, and no server has noticed that yet. So it lacks a txn, and cannot become the leader.
    world.disconnected.insert(target);
    let create = |path| {
        let path = Path::new(path).unwrap();
        let acl = quorate_types::Acl::OPEN.entries();
        Update::Write(WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false })
    };
    assert!(world.request(leader, create("/a")).is_some_and(|response| response.is_ok()));
    let transfer = LeaderOp::TransferLeadership { target: Some(target) };
    let transfers = [leader, follower].map(|server| (server, world.send(server, transfer.clone())));
    world.settle();
    let written = world.send(follower, create("/b"));
    world.settle();
    assert_eq!(world.take_answer(follower, written), None);
    world.advance(limits::TRANSFER_WAIT_MS + 100);
    let codes = transfers.map(|(server, tag)| code(world.take_answer(server, tag)));
    // The second request arrives during the first transfer.
    assert_eq!(codes, [Some(Code::ServersNotReady), Some(Code::Unavailable)]);
    assert_eq!(world.leader(), leader);
    assert!(world.take_answer(follower, written).is_some_and(|response| response.is_ok()));
}

#[test]
fn leader_with_a_full_disk_transfers_leadership_to_a_server_with_space() {
    let mut world = World::new(&[FOUR]);
    let leader = world.leader();
    let others: Vec<ServerId> = [ONE, TWO, THREE].into_iter().filter(|id| *id != leader).collect();
    let set_disk_full = |world: &mut World, id, is_full| {
        let level = if is_full { SpaceLevel::Low } else { SpaceLevel::Ample };
        world.step(id, Input::Disk(DiskInput::Space(level)));
        world.step(id, Input::Disk(DiskInput::SnapshotSpace { bytes: u64::MAX }));
        world.settle();
    };
    set_disk_full(&mut world, leader, true);
    world.advance(limits::DISK_FULL_TRANSFER_MS / 2);
    assert_eq!(world.leader(), leader, "it may have space again soon");
    set_disk_full(&mut world, leader, false);
    world.advance(limits::DISK_FULL_TRANSFER_MS);
    assert_eq!(world.leader(), leader);

    // The observer has space as well, but cannot lead.
    set_disk_full(&mut world, leader, true);
    set_disk_full(&mut world, others[0], true);
    world.advance(2 * limits::DISK_FULL_TRANSFER_MS);
    assert_eq!(world.leader(), others[1]);
    let write = WriteOp::SetData {
        path: Path::new("/").unwrap(),
        data: None,
        precondition: quorate_types::Precondition::None,
        create: None,
    };
    assert!(world.request(others[1], Update::Write(write)).unwrap().is_ok());

    // If no voter has space, the leader stays.
    set_disk_full(&mut world, others[1], true);
    world.advance(10 * limits::DISK_FULL_TRANSFER_MS);
    assert_eq!(world.leader(), others[1]);
    set_disk_full(&mut world, others[0], false);
    world.advance(2 * limits::DISK_FULL_TRANSFER_MS);
    assert_eq!(world.leader(), others[0]);
}

fn upsert(count: u64) -> Update {
    let acl = quorate_types::Acl::OPEN.entries();
    let path = Path::new(format!("/n{count}")).unwrap();
    Update::Write(WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false })
}

#[test]
fn slow_and_low_disks_do_not_exchange_leadership() {
    let mut world = World::new(&[]);
    assert_eq!(world.leader(), THREE);
    world.step(THREE, Input::Disk(DiskInput::Space(SpaceLevel::Low)));
    world.settle();
    world.slow.insert(ONE, SlowDisk { sync_ms: 1_000, ..SlowDisk::default() });
    let mut leaders = alloc::vec![(0, THREE)];
    for count in 0..1_200 {
        world.send(TWO, upsert(count));
        world.advance(50);
        let is_leader = |id: &ServerId| world.servers[id].replica.cx.agreement.is_established_leader();
        if let Some(leader) = world.ids().into_iter().find(is_leader)
            && leaders.last().unwrap().1 != leader
        {
            leaders.push((count * 50, leader));
        }
    }
    let leaders: Vec<ServerId> = leaders.into_iter().map(|(_, leader)| leader).collect();
    assert_eq!(leaders, [THREE, TWO]);
}

#[test]
fn state_is_ahead_of_the_disk_only_by_the_room_of_the_log() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    world.slow.insert(follower, SlowDisk { sync_ms: 1_000_000_000, ..SlowDisk::default() });
    let lead = |world: &World| {
        let status = world.servers[&follower].replica.status();
        status.applied.counter() - status.durable.counter()
    };
    // The last record may exceed the room.
    world.step(follower, Input::Disk(DiskInput::Room { bytes: 1 }));
    for count in 0..20 {
        assert!(world.request(leader, upsert(count)).unwrap().is_ok());
    }
    world.advance(100);
    assert_eq!(lead(&world), 1);
    world.step(follower, Input::Disk(DiskInput::Room { bytes: 1 << 20 }));
    world.advance(100);
    assert!(lead(&world) >= 20);
}

#[test]
fn snapshot_on_a_full_disk_needs_no_more_log() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    world.slow.insert(follower, SlowDisk { sync_ms: 1_000_000_000, ..SlowDisk::default() });
    // Before the disk is full, the log thread reports that space is short.
    world.step(follower, Input::Disk(DiskInput::Space(SpaceLevel::Short)));
    for count in 0..20 {
        assert!(world.request(leader, upsert(count)).unwrap().is_ok());
    }
    world.advance(100);
    // The append finds no space, so the log thread reports this, and waits until the log is purged.
    world.step(follower, Input::Disk(DiskInput::SnapshotSpace { bytes: 1 << 30 }));
    world.step(follower, Input::Disk(DiskInput::Space(SpaceLevel::Exhausted)));
    world.settle();
    for _ in 0..100 {
        world.step(follower, Input::Disk(DiskInput::SnapshotReady));
        world.advance(1_000);
    }
    let ops: Vec<_> = world.snapshot_ops.iter().filter(|(id, _)| *id == follower).map(|(_, op)| op).collect();
    assert!(ops.iter().any(|op| matches!(op, crate::SnapshotOp::Begin { .. })));
    assert!(ops.iter().any(|op| matches!(op, crate::SnapshotOp::Finish { .. })), "never finished");
}
