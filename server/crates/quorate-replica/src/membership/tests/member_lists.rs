//! Changed member lists in configuration files, after a restart of the servers.

use super::*;

/// Lets the servers `announcing` announce a list with the members `listed`, as after a restart with changed
/// configuration files.
fn announce(world: &mut World, announcing: &[ServerId], listed: &[ServerId]) {
    for id in announcing {
        let replica = &mut world.servers.get_mut(id).unwrap().replica;
        let version = replica.cx.agreement.zab.history().configs().unwrap().newest().unwrap().version;
        let list = Members { version, ..Members::founding(listed.iter().copied()) };
        replica.step(Input::Control(crate::Control::MemberList(list)), world.now);
    }
    // Lists are sent to each new leader.
    let follower = world.follower();
    world.request(follower, LeaderOp::TransferLeadership { target: Some(follower) });
    world.advance(3 * limits::MEMBER_LIST_RETRY_MS);
}

fn voters(world: &World) -> Vec<ServerId> {
    let configs = world.servers[&world.leader()].replica.cx.agreement.zab.history().configs().unwrap().clone();
    assert_eq!(configs.pending(), None);
    configs.voters().collect()
}

#[test]
fn list_in_a_majority_of_files_becomes_the_configuration() {
    let mut world = World::new(&[FOUR]);
    announce(&mut world, &[ONE], &[ONE, TWO]);
    assert_eq!(voters(&world), [ONE, TWO, THREE], "one file is no majority");
    announce(&mut world, &[ONE, TWO], &[ONE, TWO, THREE, FOUR]);
    assert_eq!(voters(&world), [ONE, TWO, THREE, FOUR]);
}

#[test]
fn later_reconfiguration_by_a_client_is_kept() {
    let mut world = World::new(&[FOUR]);
    let listed = [ONE, TWO, THREE, FOUR];
    announce(&mut world, &[ONE, TWO, THREE], &listed);
    assert_eq!(voters(&world), listed);
    let leader = world.leader();
    let answer = world.reconfigure(leader, incremental(&[(FOUR, OBSERVER)], &[]));
    assert_eq!(servers(answer), listed);
    let follower = world.follower();
    world.request(follower, LeaderOp::TransferLeadership { target: Some(follower) });
    world.advance(3 * limits::MEMBER_LIST_RETRY_MS);
    assert_eq!(voters(&world), [ONE, TWO, THREE]);
}
