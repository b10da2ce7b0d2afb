//! Errors for writes whose answers are lost. An error is ambiguous if the write may have been applied.

use quorate_types::LocalOp;

use super::*;

fn create(path: &str) -> Update {
    let path = Path::new(path).unwrap();
    let acl = quorate_types::Acl::OPEN.entries();
    Update::Write(WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false })
}

/// The code, and whether the write may have been applied.
fn failure(response: Option<Response>) -> (Code, bool) {
    let error = response.unwrap().unwrap_err();
    (error.code(), error.maybe_applied())
}

#[test]
fn write_without_a_quorum_is_ambiguous_and_later_ones_are_not() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    world.disconnect(leader);
    let proposed = world.send(leader, create("/proposed"));
    world.advance(5_000);
    assert_eq!(failure(world.take_answer(leader, proposed)), (Code::Unavailable, true));
    let held = world.send(leader, create("/held"));
    world.advance(limits::LEADER_WAIT_MS + limits::TICK_MS);
    assert_eq!(failure(world.take_answer(leader, held)), (Code::Unavailable, false));
}

#[test]
fn server_that_is_cut_off_soon_refuses_writes_and_linearizable_reads() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    world.disconnect(follower);
    while world.servers[&follower].replica.cx.agreement.is_following() {
        world.advance(limits::TICK_MS);
    }
    // The first requests wait for an election, and later ones do not.
    for wait_ms in [limits::CUT_OFF_AFTER_MS + limits::CUT_OFF_WAIT_MS, limits::CUT_OFF_WAIT_MS] {
        let tags = [world.send(follower, create("/held")), world.send(follower, LocalOp::Sync)];
        world.advance(wait_ms - limits::TICK_MS);
        assert_eq!(tags.map(|tag| world.take_answer(follower, tag)), [None, None]);
        world.advance(3 * limits::TICK_MS);
        assert_eq!(tags.map(|tag| failure(world.take_answer(follower, tag))), [(Code::Unavailable, false); 2]);
    }
}

#[test]
fn write_sent_to_a_lost_leader_is_ambiguous() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    let forwarded = world.send(follower, create("/forwarded"));
    world.disconnect(leader);
    world.advance(5_000);
    assert_eq!(failure(world.take_answer(follower, forwarded)), (Code::Unavailable, true));
}

#[test]
fn follower_is_busy_while_many_bytes_are_on_their_way_to_the_leader() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    for is_lost in [false, true] {
        let mut sent_bytes = 0;
        while !world.servers[&follower].replica.workload().is_busy() {
            assert!(sent_bytes <= limits::FORWARDED_BYTES_MAX, "forwarded writes are not limited");
            let path = Path::new("/large").unwrap();
            let acl = quorate_types::Acl::OPEN.entries();
            let data = Some(Bytes::from(alloc::vec![0; 1_000_000]));
            let mode = CreateMode::Persistent;
            world.send(follower, Update::Write(WriteOp::Create { path, data, acl, mode, parents: false }));
            sent_bytes += 1_000_000;
        }
        if is_lost {
            world.disconnect(follower);
        }
        world.advance(5_000);
        assert!(!world.servers[&follower].replica.workload().is_busy());
    }
}

#[test]
fn replies_to_writes_are_expected_while_there_is_a_leader() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let expects_replies = |world: &World| world.servers[&follower].replica.workload().expects_write_replies();
    let forwarded = world.send(follower, create("/forwarded"));
    assert!(expects_replies(&world));
    world.settle();
    assert!(world.take_answer(follower, forwarded).unwrap().is_ok());
    assert!(!expects_replies(&world));
    world.disconnect(follower);
    world.advance(5_000);
    world.send(follower, create("/held"));
    assert!(!expects_replies(&world), "there is no leader");
}

#[test]
fn rejected_write_is_never_ambiguous() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    assert!(world.request(leader, create("/a")).unwrap().is_ok());
    world.disconnect(leader);
    // The rejection is valid only if this server still leads.
    let rejected = world.send(leader, create("/a"));
    world.advance(5_000);
    assert_eq!(failure(world.take_answer(leader, rejected)), (Code::Unavailable, false));
}

#[test]
fn held_write_is_rejected_before_its_deadline() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    world.disconnect(leader);
    world.advance(5_000);
    let held = world.send_until(leader, create("/held"), world.now.monotonic_ms + 1_000);
    world.advance(1_000 - limits::REFUSAL_MARGIN_MS - limits::TICK_MS);
    assert_eq!(world.take_answer(leader, held), None);
    world.advance(2 * limits::TICK_MS);
    assert_eq!(failure(world.take_answer(leader, held)), (Code::Unavailable, false));
}

#[test]
fn held_writes_of_a_closed_outbox_are_not_applied() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let outbox = OutboxId(8);
    world.disconnect(leader);
    world.advance(5_000);
    world.step(leader, Input::Client(ClientInput::Open { outbox, order: Order::Fifo }));
    let request = Request::new(create("/held"), Arc::new(Caller::anonymous()));
    world.step(leader, Input::Client(ClientInput::Request { outbox, tag: Tag(1), request }));
    world.advance(limits::LEADER_WAIT_MS + limits::TICK_MS);
    assert_eq!(failure(world.take_answer(leader, CLOSED)), (Code::Unavailable, false));
}
