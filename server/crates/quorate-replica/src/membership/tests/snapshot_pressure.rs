//! Tests of writes during a snapshot that lacks memory. It makes no progress until a test lets it.

use quorate_types::{Acl, LocalOp, Precondition, Reply, SessionSecret};

use super::*;
use crate::{Control, SnapshotOp, SpareMemory};

const VALUE_BYTES: usize = 100_000;
const ORDERED: OutboxId = OutboxId(8);

fn create(path: &str, bytes: usize) -> Update {
    let path = Path::new(path).unwrap();
    let data = Some(alloc::vec![1; bytes].into());
    Update::Write(WriteOp::Create {
        path,
        data,
        acl: Acl::OPEN.entries(),
        mode: CreateMode::Persistent,
        parents: false,
    })
}

fn overwrite(name: impl core::fmt::Display) -> Update {
    set(name, None)
}

fn set(name: impl core::fmt::Display, data: Option<bytes::Bytes>) -> Update {
    let path = Path::new(format!("/{name}")).unwrap();
    Update::Write(WriteOp::SetData { path, data, precondition: Precondition::None, create: None })
}

impl World {
    /// Begins a snapshot with memory for nearly eight large values, and overwrites two: `/2` to `/9` are left.
    fn press(&mut self, server: ServerId) {
        self.write(server, create("/small", 8_000));
        (0..10).for_each(|name| self.write(server, create(&format!("/{name}"), VALUE_BYTES)));
        let spare = SpareMemory { share_bytes: 8 * VALUE_BYTES, ..SpareMemory::default() };
        self.step(server, Input::Control(Control::SpareMemory(spare)));
        assert_eq!(self.request(server, LocalOp::Snapshot), None);
        for name in 0..2 {
            assert!(!self.snapshot_ops.contains(&(server, SnapshotOp::Hurry)));
            self.write(server, overwrite(name));
        }
        assert!(self.snapshot_ops.contains(&(server, SnapshotOp::Hurry)));
    }

    fn relieve(&mut self, server: ServerId) {
        (0..20).for_each(|_| self.step(server, Input::Disk(DiskInput::SnapshotReady)));
        self.advance(700);
    }

    #[track_caller]
    fn write(&mut self, server: ServerId, update: Update) {
        assert!(matches!(self.request(server, update), Some(Ok(_))));
    }

    /// Sends a write, which has to wait.
    #[track_caller]
    fn hold(&mut self, server: ServerId, update: Update) -> Tag {
        assert_eq!(self.request(server, update), None);
        Tag(self.last_tag)
    }
}

#[test]
fn large_writes_wait_at_every_server_for_the_snapshot_of_a_voter_and_small_ones_do_not() {
    for choose in [World::leader, World::follower] {
        let mut world = World::new(&[]);
        let pressed = choose(&world);
        world.press(pressed);
        let held = [ONE, TWO, THREE].map(|server| (server, world.hold(server, overwrite(2 + server.0))));
        world.advance(1_000);
        for (server, tag) in held {
            world.write(server, overwrite("small"));
            assert_eq!(world.take_answer(server, tag), None);
        }
        world.relieve(pressed);
        for (server, tag) in held {
            assert_eq!(code(world.take_answer(server, tag)), None);
            assert!(world.servers[&server].replica.cx.pipeline.load.is_idle());
        }
    }
}

#[test]
fn writes_of_a_session_keep_their_order_and_together_wait_a_part_of_its_timeout() {
    let mut world = World::new(&[]);
    let server = world.follower();
    let secret = SessionSecret([7; 16]);
    world.press(server);
    let opened = world.request(server, Update::OpenSession { timeout_ms: 2_000, secret });
    let Some(Ok(Reply::Session { id, .. })) = opened else { panic!("{opened:?}") };
    world.step(server, Input::Client(ClientInput::Open { outbox: ORDERED, order: Order::Fifo }));
    for (tag, update) in (100..).map(Tag).zip([overwrite(2), create("/later", 1), overwrite(3)]) {
        let request = Request { session: Some((id, secret)), ..Request::new(update, Arc::new(Caller::anonymous())) };
        world.step(server, Input::Client(ClientInput::Request { outbox: ORDERED, tag, request }));
    }
    world.advance(450);
    assert_eq!(world.servers[&server].replica.tree().stat("/later"), None);
    world.advance(150);
    let answers = world.servers[&server].answers.iter().map(|(tag, response)| (tag.0, response.is_ok()));
    assert_eq!(answers.collect::<Vec<_>>(), [(100, true), (101, true), (102, true)]);
    // Half of the share is used now.
    world.hold(world.leader(), overwrite("small"));
    world.write(world.leader(), create("/contender", 1));
}

#[test]
fn share_holds_against_writes_that_do_not_wait() {
    for choose in [World::leader, World::follower] {
        let mut world = World::new(&[]);
        let pressed = choose(&world);
        let leader = world.leader();
        let follower = world.follower();
        world.disconnect(world.ids().into_iter().find(|id| ![leader, follower].contains(id)).unwrap());
        world.press(pressed);
        let tags = (2..8).map(|name| world.hold(leader, overwrite(name))).collect::<Vec<_>>();
        world.advance(2_000);
        tags.into_iter().for_each(|tag| assert_eq!(code(world.take_answer(leader, tag)), None));
        let excess = world.hold(leader, overwrite(8));
        world.advance(5_000);
        assert_eq!(code(world.take_answer(leader, excess)), Some(Code::Throttled));
        world.write(leader, create("/contender", 1));
        world.write(follower, create("/rival", 1));
        if pressed == follower {
            // Now its disk counts as broken, and the leader no longer refuses writes for it.
            world.advance(15_000);
            world.hold(leader, overwrite(9));
        }
        assert!(world.servers[&pressed].replica.footprint().old_versions < 9 * VALUE_BYTES);
        world.relieve(pressed);
        world.write(leader, overwrite(8));
    }
}

#[test]
fn large_writes_that_wait_do_not_make_the_server_busy_and_are_bounded() {
    for (order, released) in [(Order::None, 2), (Order::Fifo, 0)] {
        let mut world = World::new(&[]);
        let server = world.leader();
        let update = set(2, Some(alloc::vec![1; 900_000].into()));
        world.press(world.follower());
        for outbox in (100..200).map(OutboxId) {
            let request = Request::new(update.clone(), Arc::new(Caller::anonymous()));
            world.step(server, Input::Client(ClientInput::Open { outbox, order }));
            world.step(server, Input::Client(ClientInput::Request { outbox, tag: Tag(outbox.0), request }));
        }
        let workload = world.servers[&server].replica.workload();
        assert!(!workload.has_answered_all() && !workload.is_busy());
        let spare = SpareMemory { share_bytes: 99 * 900_000, ..SpareMemory::default() };
        world.step(server, Input::Control(Control::SpareMemory(spare)));
        world.advance(200);
        assert_eq!(world.servers[&server].replica.tree().stat("/2").unwrap().version, released);
    }
}

#[test]
fn follower_whose_snapshot_hangs_stops_delaying_the_others() {
    let mut world = World::new(&[]);
    world.press(world.follower());
    world.advance(21_000);
    world.write(world.leader(), overwrite(2));
}
