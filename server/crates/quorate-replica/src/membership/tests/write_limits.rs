//! Large writes through a learner.

use quorate_types::Precondition;
use quorate_types::limits::{HIGHEST_DATA_BYTES, HIGHEST_MULTI_OPS, MULTI_OPS_MAX, PATH_BYTES_MAX, WriteLimits};

use super::*;

fn create_long() -> Update {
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
fn limits_are_those_of_the_leader() {
    let mut world = World::new(&[]);
    world.configure_pending(ONE, |pending| pending.with_limits(WriteLimits::for_messages(0xf_ffff)));
    world.let_lead(TWO);
    assert_eq!(code(world.request(ONE, create_long())), Some(Code::InvalidPath));
    assert_eq!(code(world.request(ONE, long_multi())), Some(Code::TooLarge));
    world.let_lead(ONE);
    assert_eq!(code(world.request(TWO, create_long())), None);
    assert_eq!(code(world.request(TWO, long_multi())), None);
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
fn leader_accepts_a_caller_with_many_roles() {
    let role = |number: u32| quorate_types::Identity { scheme: "role".into(), id: alloc::format!("a/{number}") };
    let caller = Arc::new(Caller::new((0..200).map(role).collect()));
    let mut world = World::new(&[]);
    let follower = world.follower();
    for (tag, op) in [(Tag(1_000), Op::from(Update::Multi(Vec::new()))), (Tag(1_001), LeaderOp::Members.into())] {
        let request = Request::new(op, Arc::clone(&caller));
        world.step(follower, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
        world.settle();
        assert_eq!(code(world.take_answer(follower, tag)), None);
    }
}
