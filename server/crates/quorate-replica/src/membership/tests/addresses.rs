//! Reconfigurations that give servers new addresses.

use super::*;

/// Requests a new address for `server` through the server `via`, and returns the answer.
fn move_to(world: &mut World, via: ServerId, server: ServerId, address: &'static str) -> Option<Response> {
    let member = NewMember { role: VOTER, address: Some(Bytes::from_static(address.as_bytes())) };
    world.reconfigure(via, MembersChange::Incremental { add: [(server, member)].into(), remove: BTreeSet::new() })
}

#[test]
fn server_listens_at_its_new_address_before_the_change() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    for (server, address) in [(leader, "new:1"), (follower, "new:2")] {
        world.checked.clear();
        assert_eq!(servers(move_to(&mut world, follower, server, address)), [ONE, TWO, THREE]);
        let [(checked_by, check)] = &world.checked[..] else { panic!("{:?}", world.checked) };
        assert_eq!((*checked_by, &check.address[..]), (server, address.as_bytes()));
        world.checked.clear();
        assert_eq!(servers(move_to(&mut world, follower, server, address)), [ONE, TWO, THREE]);
        assert!(world.checked.is_empty(), "the address is unchanged");
    }
}

#[test]
fn address_of_another_member_is_rejected() {
    let mut world = World::new(&[]);
    let follower = world.follower();
    let mut error = |server, address| code(move_to(&mut world, follower, server, address));
    assert_eq!(error(FOUR, "host3"), Some(Code::BadArguments), "server 3 has this address in the settings");
    assert_eq!(error(ONE, "new:1"), None);
    assert_eq!(error(TWO, "new:1"), Some(Code::BadArguments));
    assert_eq!(error(TWO, "host1"), None, "server 1 has left this address");
}

#[test]
fn address_at_which_the_server_cannot_listen_is_rejected() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    world.used_addresses.insert(Bytes::from_static(b"taken:1"));
    let before = world.members(leader).unwrap().version;
    for server in [leader, follower] {
        let error = move_to(&mut world, follower, server, "taken:1").unwrap().unwrap_err();
        assert_eq!(error.code(), Code::ServersNotReady);
        assert_eq!(error.detail(), format!("server {server} cannot listen there"));
    }
    assert_eq!(world.members(leader).unwrap().version, before);
}

#[test]
fn address_of_a_connected_server_needs_its_confirmation() {
    let mut world = World::new(&[]);
    let leader = world.leader();
    let follower = world.follower();
    world.disconnected.insert(follower);
    assert_eq!(move_to(&mut world, leader, follower, "new:1"), None);
    let tag = Tag(world.last_tag);
    // Meanwhile the leader closes the connection, so the second request needs no confirmation.
    world.advance(limits::ADDRESS_CHECK_MS);
    let rejection = world.take_answer(leader, tag).unwrap().unwrap_err();
    assert_eq!(rejection.code(), Code::ServersNotReady);
    assert!(rejection.detail().contains(&format!("{follower}")), "{rejection}");
    assert_eq!(servers(move_to(&mut world, leader, follower, "new:1")), [ONE, TWO, THREE]);
}
