//! Tests of states that follow ZooKeeper. The simulator tests txns that fit; these are the ones that do not.

use alloc::boxed::Box;
use alloc::vec;

use quorate_types::takeover::{FollowedChange, FollowedOp, FollowedTxn, Phase};
use quorate_types::{
    Acl, Code, Epoch, NodeKind, Reply, Restore, ServerId, SessionId, TakeoverStep, TenantChange, Update, Zxid,
};

use super::fixture::*;
use super::properties::assert_consistent;
use crate::{SnapshotDecoder, SnapshotEncoder, Tree};

impl TestEnsemble {
    /// An ensemble that has loaded the state of a ZooKeeper with `/a` and `/a/b`.
    fn following() -> TestEnsemble {
        let mut zookeeper = TestEnsemble::new();
        zookeeper.must(create("/a"));
        zookeeper.must(create("/a/b"));
        zookeeper.leader.mark_as_followed();
        let mut ensemble = TestEnsemble::new();
        ensemble.last = Zxid::new(Epoch(7), 0);
        assert_eq!(ensemble.take_step(TakeoverStep::Begin(Phase::Following)), None);
        ensemble.restore(&mut zookeeper.leader);
        assert_eq!(ensemble.followed(), Some(zookeeper.last));
        ensemble
    }

    fn restore(&mut self, backup: &mut Tree) {
        let begin = self.run(&Update::Restore(Restore::Begin { backup: backup.applied() }));
        let Ok(Reply::RestoreStep { zxid: id }) = begin else { panic!("{begin:?}") };
        self.run(&Update::Restore(Restore::Chunk { id, index: 0, bytes: snapshot(backup) })).unwrap();
        self.run(&Update::Restore(Restore::Finish { id, digest: backup.digest() })).unwrap();
    }

    fn take_step(&mut self, step: TakeoverStep) -> Option<Code> {
        code(self.run(&Update::Takeover(step)))
    }

    fn followed(&self) -> Option<Zxid> {
        self.leader.takeover().unwrap().followed
    }

    fn follow(&mut self, after: Zxid, op: FollowedOp) {
        let change = FollowedChange::Znodes(vec![op]);
        let txn = FollowedTxn { after, zxid: after.next(), time_ms: 5, digest: None, change };
        assert_eq!(self.take_step(TakeoverStep::Follow(Box::new(txn))), None);
    }
}

fn snapshot(tree: &mut Tree) -> bytes::Bytes {
    let mut encoder = SnapshotEncoder::new(tree);
    let bytes = core::iter::from_fn(|| encoder.next_chunk(tree, 4096)).flatten().collect();
    assert_eq!(encoder.verified_digest(), Some(tree.digest()));
    encoder.close(tree);
    bytes
}

fn followed_create(path: &str, kind: NodeKind, parent_creations: u32) -> FollowedOp {
    FollowedOp::Create { path: to_path(path), data: None, acl: Acl::OPEN, kind, parent_creations }
}

#[test]
fn txn_that_does_not_fit_asks_for_the_whole_state() {
    for op in [
        followed_create("/a", NodeKind::Persistent, 0),
        followed_create("/missing/child", NodeKind::Persistent, 1),
        followed_create("/a/of-no-session", NodeKind::Ephemeral(SessionId(9)), 2),
        followed_create("/a/after-a-gap", NodeKind::Persistent, 3),
        FollowedOp::Delete { path: to_path("/a") },
        FollowedOp::Delete { path: to_path("/missing") },
        FollowedOp::SetData { path: to_path("/a"), data: None, version: 2 },
        FollowedOp::SetAcl { path: to_path("/a"), acl: Acl::OPEN, aversion: 0 },
    ] {
        let mut ensemble = TestEnsemble::following();
        let after = ensemble.followed().unwrap();
        let znodes = ensemble.leader.znode_count();
        ensemble.follow(after, op.clone());
        ensemble.follow(after.next(), followed_create("/later", NodeKind::Persistent, 0));
        assert_eq!((ensemble.followed(), ensemble.leader.znode_count()), (None, znodes), "{op:?}");
        assert_consistent(&mut ensemble.leader);
    }
}

#[test]
fn repeated_txn_is_applied_once_with_zookeepers_zxid() {
    let mut ensemble = TestEnsemble::following();
    let after = ensemble.followed().unwrap();
    for _ in 0..2 {
        ensemble.follow(after, FollowedOp::SetData { path: to_path("/a"), data: None, version: 1 });
    }
    let stat = ensemble.stat("/a");
    assert_eq!((stat.version, stat.mzxid, ensemble.followed()), (1, after.next(), Some(after.next())));
}

#[test]
fn leading_needs_a_present_confirmation_of_each_relaying_server() {
    let mut ensemble = TestEnsemble::following();
    let server = ServerId(2);
    assert_eq!(ensemble.take_step(TakeoverStep::OpenRelays(server)), None);
    assert_eq!(ensemble.take_step(TakeoverStep::Begin(Phase::Closing)), None);
    let aborted = ensemble.last;
    for phase in [Phase::Following, Phase::Closing] {
        assert_eq!(ensemble.take_step(TakeoverStep::Begin(phase)), None);
    }
    let closing = ensemble.last;
    for refused in [
        TakeoverStep::CloseRelays { server, closing: aborted },
        TakeoverStep::OpenRelays(ServerId(3)),
        TakeoverStep::Begin(Phase::Leading),
    ] {
        assert_eq!(ensemble.take_step(refused), Some(Code::Unavailable));
    }
    assert_eq!(ensemble.take_step(TakeoverStep::CloseRelays { server, closing }), None);
    assert_eq!(ensemble.take_step(TakeoverStep::Begin(Phase::Leading)), None);
}

#[test]
fn snapshot_has_the_takeover_but_a_restore_does_not_bring_it_back() {
    let mut ensemble = TestEnsemble::following();
    ensemble.take_step(TakeoverStep::OpenRelays(ServerId(2)));
    let mut decoder = SnapshotDecoder::new(3);
    decoder.push(&snapshot(&mut ensemble.leader)).unwrap();
    let loaded = decoder.finish().unwrap();
    assert_eq!((loaded.takeover(), loaded.digest()), (ensemble.leader.takeover(), ensemble.leader.digest()));
    assert_eq!(loaded.zookeeper_digest, ensemble.leader.zookeeper_digest);

    let mut other = TestEnsemble::new();
    other.last = Zxid::new(Epoch(9), 0);
    other.restore(&mut ensemble.leader);
    assert_eq!((other.leader.takeover(), other.children("/a")), (None, vec!["b".into()]));
}

#[test]
fn revoked_token_does_not_change_zookeepers_digest() {
    let mut ensemble = TestEnsemble::following();
    let before = ensemble.leader.zookeeper_digest;
    assert!(before.is_some());
    ensemble
        .run(&Update::Tenant(TenantChange::Revoke { tenant: None, subject: Some("alice".into()), issued_s: None }))
        .unwrap();
    assert!(ensemble.leader.stat("/zookeeper/tenants").is_some());
    assert_eq!(ensemble.leader.zookeeper_digest, before);
    assert_consistent(&mut ensemble.leader);
}

#[test]
fn state_of_clients_is_never_replaced_by_zookeepers() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/mine"));
    assert_eq!(ensemble.take_step(TakeoverStep::Begin(Phase::Following)), Some(Code::Unavailable));
}
