//! Protected subtrees while some servers are of a release without them.

use quorate_types::{Acl, AclEntry, CreateMode, Perms, SubtreeEntry, WriteOp};

use super::tenants::{transfer_leadership, world_where_two_lacks};
use super::*;

fn create_with(path: &str, acl: Vec<AclEntry>) -> WriteOp {
    WriteOp::Create { path: Path::new(path).unwrap(), data: None, acl, mode: CreateMode::Persistent, parents: false }
}

fn protect(path: &str) -> WriteOp {
    create_with(path, [Acl::OPEN.entries(), alloc::vec![SubtreeEntry::Protected.with(Perms(0))]].concat())
}

#[test]
fn protection_needs_the_support_of_all_members() {
    let mut world = world_where_two_lacks(Features::PROTECTED_SUBTREES, ONE);
    for server in world.ids() {
        for op in [Update::Write(protect("/a")), Update::Multi(alloc::vec![protect("/a")])] {
            assert_eq!(code(world.request(server, op)), Some(Code::Unimplemented), "server {server}");
        }
    }
    world.reduced_features.clear();
    [TWO, THREE, ONE].into_iter().for_each(|server| transfer_leadership(&mut world, server));
    assert_eq!(code(world.request(THREE, protect("/a"))), None);
    world.disconnect(TWO);
    world.advance(3_000);
    assert_eq!(code(world.request(THREE, protect("/b"))), None, "not all members have to be connected");
}

#[test]
fn copies_need_the_support_of_all_members() {
    for instruction in SubtreeEntry::FOR_COPIES {
        let acl = [Acl::OPEN.entries(), alloc::vec![instruction.with(Perms(0))]].concat();
        let copy = || create_with("/job-0000000007", acl.clone());
        let mut world = world_where_two_lacks(Features::COPIES, ONE);
        assert_eq!(code(world.request(THREE, copy())), Some(Code::Unimplemented));
        world.reduced_features.clear();
        [TWO, THREE, ONE].into_iter().for_each(|server| transfer_leadership(&mut world, server));
        assert_eq!(code(world.request(THREE, copy())), None);
    }
}

#[test]
fn older_leader_is_not_asked_to_inherit() {
    // The entry is invalid in a `SetAcl`, so the reply shows whether it has reached the leader.
    let set = || {
        let path = Path::root();
        let precondition = quorate_types::Precondition::None;
        WriteOp::SetAcl { path, acl: Acl::default_entries(), precondition }
    };
    let mut world = world_where_two_lacks(Features::PROTECTED_SUBTREES, TWO);
    assert_eq!(code(world.request(ONE, set())), None);
    transfer_leadership(&mut world, THREE);
    assert_eq!(code(world.request(ONE, set())), Some(Code::InvalidAcl));
}

#[test]
fn child_of_a_private_znode_is_private_unless_the_leader_is_older() {
    let mut world = world_where_two_lacks(Features::DEFAULT_ACLS, TWO);
    let private = alloc::vec![AclEntry { perms: Perms::CREATE, ..AclEntry::open() }];
    assert_eq!(code(world.request(ONE, create_with("/a", private))), None);
    for (leader, path, denial) in [(TWO, "/a/open", None), (THREE, "/a/private", Some(Code::NoAuth))] {
        if world.leader() != leader {
            transfer_leadership(&mut world, leader);
        }
        assert_eq!(code(world.request(ONE, create_with(path, Acl::default_entries()))), None);
        let precondition = quorate_types::Precondition::None;
        let set = WriteOp::SetData { path: Path::new(path).unwrap(), data: None, precondition, create: None };
        assert_eq!(code(world.request(ONE, set)), denial, "{path}");
    }
}
