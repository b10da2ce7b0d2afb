//! Writes above the limits of the first release while some servers are of that release.

use quorate_types::limits::{HIGHEST_DATA_BYTES, HIGHEST_MULTI_OPS, MULTI_OPS_MAX, PATH_BYTES_MAX, WriteLimits};
use quorate_types::{Features, Precondition};

use super::tenants::{transfer_leadership, world_where_two_lacks};
use super::*;

impl World {
    /// Raises the limits in the settings of all servers.
    pub(super) fn raise_limits(&mut self) {
        for server in self.servers.values_mut() {
            server.replica.cx.config.write_limits = WriteLimits::for_messages(0xf_ffff);
        }
        self.advance(limits::TICK_MS);
    }
}

pub(super) fn create_long() -> Update {
    let path = format!("/{}", "x".repeat(PATH_BYTES_MAX));
    let acl = quorate_types::Acl::OPEN.entries();
    let path = Path::new_long(path).unwrap();
    Update::Write(WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false })
}

fn long_multi() -> Update {
    multi_of_checks(MULTI_OPS_MAX + 1)
}

fn multi_of_checks(count: usize) -> Update {
    let check = WriteOp::Check { path: Path::root(), precondition: Precondition::None };
    Update::Multi(core::iter::repeat_n(check, count).collect())
}

/// A multi whose first operation fails. `count` others have data of the maximum length.
fn failing_multi(count: usize) -> Update {
    let delete = WriteOp::Delete { path: Path::new("/missing").unwrap(), precondition: Precondition::None };
    let data = Some(Bytes::from(alloc::vec![0; HIGHEST_DATA_BYTES]));
    let set = WriteOp::SetData { path: Path::root(), data, precondition: Precondition::None, create: None };
    Update::Multi(core::iter::once(delete).chain(core::iter::repeat_n(set, count)).collect())
}

#[test]
fn higher_limits_need_the_support_of_all_members() {
    let mut world = world_where_two_lacks(Features::HIGHER_LIMITS, ONE);
    world.raise_limits();
    for server in world.ids() {
        assert_eq!(code(world.request(server, create_long())), Some(Code::InvalidPath), "server {server}");
        assert_eq!(code(world.request(server, long_multi())), Some(Code::TooLarge), "server {server}");
    }
    world.reduced_features.clear();
    [TWO, THREE, ONE].into_iter().for_each(|server| transfer_leadership(&mut world, server));
    assert_eq!(code(world.request(THREE, create_long())), None);
    assert_eq!(code(world.request(THREE, long_multi())), None);
    world.disconnect(TWO);
    world.advance(3_000);
    // Not all members have to be connected.
    assert_eq!(code(world.request(THREE, create_long())), Some(Code::NodeExists));
}

#[test]
fn leader_of_first_release_gets_no_write_above_its_limits() {
    let mut world = world_where_two_lacks(Features::HIGHER_LIMITS, TWO);
    for op in [create_long(), long_multi()] {
        assert_eq!(code(world.request(ONE, op)), Some(Code::TooLarge));
    }
}

#[test]
fn learner_rejects_what_its_leader_cannot_receive() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    assert_eq!(code(world.request(follower, multi_of_checks(HIGHEST_MULTI_OPS + 1))), Some(Code::TooLarge));
    // A failed multi is answered with a result for each operation, not with an error.
    assert_eq!(code(world.request(follower, failing_multi(2))), None);
    assert_eq!(code(world.request(follower, failing_multi(3))), Some(Code::TooLarge));
}

#[test]
fn server_255_needs_the_support_of_all_members() {
    let mut world = World::new(&[ServerId::MAX]);
    world.reduced_features.insert(TWO, Features::NONE);
    for server in [ONE, TWO, THREE, ONE] {
        if world.leader() != server {
            transfer_leadership(&mut world, server);
        }
    }
    let change = || incremental(&[(ServerId::MAX, OBSERVER)], &[]);
    assert_eq!(code(world.reconfigure(ONE, change())), Some(Code::Unimplemented));
    world.reduced_features.clear();
    [TWO, THREE, ONE].into_iter().for_each(|server| transfer_leadership(&mut world, server));
    assert_eq!(servers(world.reconfigure(ONE, change())), [ONE, TWO, THREE, ServerId::MAX]);
}

#[test]
fn older_leader_gets_no_caller_with_many_roles() {
    let role = |number: u32| quorate_types::Identity { scheme: "role".into(), id: alloc::format!("a/{number}") };
    let caller = Arc::new(Caller::new((0..200).map(role).collect()));
    for (leader, expected) in [(ONE, None), (TWO, Some(Code::TooLarge))] {
        let mut world = super::tenants::world_where_two_lacks(Features::MANY_ROLES, leader);
        for (tag, op) in [(Tag(1_000), Op::from(Update::Multi(Vec::new()))), (Tag(1_001), LeaderOp::Members.into())] {
            let request = Request::new(op, Arc::clone(&caller));
            world.step(THREE, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
            world.settle();
            assert_eq!(code(world.take_answer(THREE, tag)), expected);
        }
    }
}
