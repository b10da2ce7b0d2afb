//! Restores through a follower, and after a change of the leader.

use quorate_tree::SnapshotEncoder;
use quorate_types::{Restore, TenantChange, TenantLimits, TenantName};

use super::*;

/// Makes a backup of a server's state. Returns the backup, its digest and its zxid.
fn backup(world: &mut World, of: ServerId) -> (Bytes, u128, Zxid) {
    let tree = &mut world.servers.get_mut(&of).unwrap().replica.cx.tree;
    let mut encoder = SnapshotEncoder::new(tree);
    let bytes = encoder.next_chunk(tree, quorate_types::limits::RESTORE_CHUNK_BYTES_MAX).unwrap();
    encoder.close(tree);
    (bytes, tree.digest(), tree.applied())
}

fn create(path: &str) -> Update {
    let acl = quorate_types::Acl::OPEN.entries();
    let path = Path::new(path).unwrap();
    Update::Write(WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false })
}

impl World {
    fn restore(&mut self, server: ServerId, step: Restore) -> Response {
        self.request(server, Update::Restore(step)).expect("an answer")
    }

    /// Begins to restore a backup with this zxid. Returns the id of the restore.
    fn begin(&mut self, server: ServerId, backup: Zxid) -> Zxid {
        match self.restore(server, Restore::Begin { backup }) {
            Ok(Reply::RestoreStep { zxid }) => zxid,
            other => panic!("{other:?}"),
        }
    }

    fn has(&self, server: ServerId, path: &str) -> bool {
        self.servers[&server].replica.tree().stat(path).is_some()
    }

    /// The digests of these servers' states, without successive duplicates.
    fn digests(&self, of: &[ServerId]) -> Vec<u128> {
        let mut digests: Vec<u128> = of.iter().map(|id| self.servers[id].replica.tree().digest()).collect();
        digests.dedup();
        digests
    }
}

#[test]
fn restore_is_aborted_with_its_leader_and_can_be_repeated() {
    let mut world = World::new(&[FOUR]);
    let follower = world.follower();
    world.request(follower, create("/old")).unwrap().unwrap();
    world.advance(100);
    let (bytes, digest, zxid) = backup(&mut world, follower);
    world.request(follower, create("/new")).unwrap().unwrap();
    let id = world.begin(follower, zxid);
    world.restore(follower, Restore::Chunk { id, index: 0, bytes: bytes.clone() }).unwrap();
    world.advance(100);
    assert!(world.ids().iter().all(|server| world.servers[server].replica.tree().restoring() == Some(id)));

    let leader = world.leader();
    world.disconnect(leader);
    world.advance(5_000);
    let left: Vec<ServerId> = world.ids().into_iter().filter(|server| *server != leader).collect();
    let late = world.restore(follower, Restore::Finish { id, digest });
    assert_eq!(late.unwrap_err().code(), Code::Unavailable);
    world.advance(200);
    for server in &left {
        assert_eq!(world.servers[server].replica.tree().restoring(), None, "{server}");
        assert!(world.has(*server, "/new"));
    }

    let id = world.begin(follower, zxid);
    world.restore(follower, Restore::Chunk { id, index: 0, bytes }).unwrap();
    world.restore(follower, Restore::Finish { id, digest }).unwrap();
    world.advance(200);
    for server in &left {
        assert!(world.has(*server, "/old") && !world.has(*server, "/new"), "{server}");
    }
    assert_eq!(world.digests(&left).len(), 1);
    world.request(follower, create("/new")).unwrap().unwrap();
}

#[test]
fn backup_with_tenants_is_restored_while_a_member_is_down() {
    let mut source = World::new(&[]);
    let name = TenantName::new("a").unwrap();
    let limits = TenantLimits::default().into();
    source.request(ONE, Update::Tenant(TenantChange::Create { name, limits, adopt: false })).unwrap().unwrap();
    let leader = source.leader();
    let (bytes, digest, zxid) = backup(&mut source, leader);
    let mut world = World::new(&[]);
    world.let_lead(ONE);
    world.disconnect(TWO);
    let id = world.begin(ONE, zxid);
    world.restore(ONE, Restore::Chunk { id, index: 0, bytes }).unwrap();
    world.restore(ONE, Restore::Finish { id, digest }).unwrap();
    assert!(!world.servers[&ONE].replica.tree().tenants().is_empty());
}
