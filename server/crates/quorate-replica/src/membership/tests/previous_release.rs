//! Writes through a learner whose leader has the previous release.

use quorate_types::{Acl, AclEntry, Perms, Precondition, TenantChange};

use super::*;

/// A world in which `TWO` has the previous release, and leads.
fn world_with_older_leader() -> World {
    let mut world = World::new(&[]);
    world.announced.insert(TWO, Features::BASELINE);
    // Each new connection begins with the features of both servers.
    for leader in [ONE, TWO] {
        world.let_lead(leader);
    }
    world
}

fn create_with(path: &str, acl: Vec<AclEntry>) -> WriteOp {
    WriteOp::Create { path: Path::new(path).unwrap(), data: None, acl, mode: CreateMode::Persistent, parents: false }
}

#[test]
fn child_of_a_private_znode_is_private_unless_the_leader_is_older() {
    let mut world = world_with_older_leader();
    let private = alloc::vec![AclEntry { perms: Perms::CREATE, ..AclEntry::open() }];
    assert_eq!(code(world.request(ONE, create_with("/a", private))), None);
    for (leader, path, denial) in [(TWO, "/a/open", None), (THREE, "/a/private", Some(Code::NoAuth))] {
        world.let_lead(leader);
        assert_eq!(code(world.request(ONE, create_with(path, Acl::default_entries()))), None);
        let precondition = Precondition::None;
        let set = WriteOp::SetData { path: Path::new(path).unwrap(), data: None, precondition, create: None };
        assert_eq!(code(world.request(ONE, set)), denial, "{path}");
    }
}

#[test]
fn older_leader_is_not_asked_to_revoke_a_given_token() {
    let revoke =
        |issued_s| Update::Tenant(TenantChange::Revoke { tenant: None, subject: Some("a/b".into()), issued_s });
    let mut world = world_with_older_leader();
    assert_eq!(code(world.request(ONE, revoke(Some(7)))), Some(Code::Unimplemented));
    assert_eq!(code(world.request(ONE, revoke(None))), None);
    world.let_lead(THREE);
    assert_eq!(code(world.request(ONE, revoke(Some(7)))), None);
}
