//! Tests of restores: either the state becomes that of the backup, without sessions, or nothing changes.

mod tenants;

use alloc::vec::Vec;

use bytes::Bytes;
use proptest::prelude::*;
use quorate_types::{
    Caller, Code, CreateMode, Epoch, Identity, NodeKind, Perms, Precondition, Reply, RequestId, Response, Restore,
    SessionId, Update, Zxid,
};

use super::fixture::*;
use super::properties::{any_history, content};
use crate::{SnapshotEncoder, Tree, WalkItem};

/// The bytes of a backup.
fn snapshot(tree: &mut Tree) -> Vec<u8> {
    let mut encoder = SnapshotEncoder::new(tree);
    let mut bytes = Vec::new();
    while let Some(chunk) = encoder.next_chunk(tree, 4096) {
        bytes.extend_from_slice(&chunk);
    }
    assert_eq!(encoder.verified_digest(), Some(tree.digest()));
    encoder.close(tree);
    bytes
}

fn ensemble_in_later_epoch() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.last = Zxid::new(Epoch(7), 0);
    ensemble
}

fn code(response: &Response) -> Option<Code> {
    response.as_ref().err().map(quorate_types::Error::code)
}

pub(super) struct WholeBackup {
    bytes: Vec<u8>,
    digest: u128,
    zxid: Zxid,
}

impl TestEnsemble {
    /// Runs a step of a restore without a session and request id.
    fn step(&mut self, step: Restore) -> Response {
        let session = core::mem::replace(&mut self.session, SessionId::NONE);
        self.request_id = None;
        let response = self.run(&Update::Restore(step));
        self.session = session;
        response
    }

    fn begin(&mut self, backup: Zxid) -> Zxid {
        match self.step(Restore::Begin { backup }) {
            Ok(Reply::RestoreStep { zxid }) => zxid,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn backup(&mut self) -> WholeBackup {
        WholeBackup { bytes: snapshot(&mut self.leader), digest: self.leader.digest(), zxid: self.leader.applied() }
    }

    pub(super) fn restore_whole(&mut self, backup: &WholeBackup) {
        let id = self.begin(backup.zxid);
        self.send(id, &backup.bytes, 5_000).unwrap();
        self.step(Restore::Finish { id, digest: backup.digest }).unwrap();
    }

    /// Sends chunks until one is rejected.
    fn send(&mut self, id: Zxid, bytes: &[u8], size: usize) -> Response {
        let step = |(index, chunk)| Restore::Chunk { id, index: index as u32, bytes: Bytes::copy_from_slice(chunk) };
        let mut sent = bytes.chunks(size).enumerate().map(|chunk| self.step(step(chunk)));
        sent.find(Result::is_err).unwrap_or(Ok(Reply::RestoreStep { zxid: id }))
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(120))]
    #[test]
    fn restored_state_is_the_backup_without_sessions(
        history in any_history(120), other in any_history(60), meanwhile in any_history(20), size in 50usize..5000,
    ) {
        let mut source = TestEnsemble::new();
        history.iter().for_each(|step| { source.run_step(step); });
        source.apply_all();
        let bytes = snapshot(&mut source.leader);
        let digest = source.leader.digest();
        let backup = source.leader.applied();
        let mut ensemble = ensemble_in_later_epoch();
        other.iter().for_each(|step| { ensemble.run_step(step); });
        ensemble.apply_all();
        let id = ensemble.begin(backup);
        for (index, chunk) in bytes.chunks(size).enumerate() {
            // Other clients continue to write.
            if let Some(step) = meanwhile.get(index) {
                ensemble.run_step(step);
                ensemble.apply_all();
            }
            let bytes = Bytes::copy_from_slice(chunk);
            ensemble.step(Restore::Chunk { id, index: index as u32, bytes }).unwrap();
        }
        let before = ensemble.leader.last_time_ms();
        let done = ensemble.step(Restore::Finish { id, digest });
        let zxid = ensemble.leader.applied();
        prop_assert_eq!(done, Ok(Reply::RestoreStep { zxid }));

        let tree = &mut ensemble.leader;
        prop_assert_eq!((tree.session_count(), tree.ephemeral_count(), tree.result_count()), (0, 0, 0));
        prop_assert_eq!(tree.last_time_ms(), before.max(source.leader.last_time_ms()));
        super::properties::assert_consistent(tree);
        let expected = content(&mut source.leader);
        let is_ephemeral = |item: &&WalkItem| matches!(item.kind, NodeKind::Ephemeral(_));
        let ephemerals = expected.iter().filter(is_ephemeral);
        let parents: Vec<_> = ephemerals.filter_map(|item| quorate_types::path::parent(&item.path)).collect();
        let restored = content(tree);
        prop_assert_eq!(restored.len(), expected.iter().filter(|item| !is_ephemeral(item)).count());
        for (found, expected) in restored.iter().zip(expected.iter().filter(|item| !is_ephemeral(item))) {
            if parents.contains(&&*expected.path) {
                prop_assert_eq!(found.stat.pzxid, zxid, "the restore deleted ephemeral children of this znode");
                prop_assert_eq!((&found.path, &found.data), (&expected.path, &expected.data));
                prop_assert_eq!((&found.acl, found.kind), (&expected.acl, expected.kind));
                prop_assert_eq!(found.stat.mzxid, expected.stat.mzxid);
                prop_assert_eq!((found.stat.version, found.creations), (expected.stat.version, expected.creations));
            } else {
                prop_assert_eq!(found, expected);
            }
        }
        // All servers must apply later txns in the same way.
        ensemble.session = SessionId::NONE;
        other.iter().for_each(|step| { ensemble.run_step(step); });
        ensemble.apply_all();
        super::properties::assert_consistent(&mut ensemble.leader);
    }

    #[test]
    fn damaged_backups_are_never_restored(
        cut in any::<prop::sample::Index>(), at in any::<prop::sample::Index>(), flip in 1u8..,
    ) {
        let mut source = sample();
        let bytes = snapshot(&mut source.leader);
        let digest = source.leader.digest();
        let backup = source.leader.applied();
        let mut ensemble = ensemble_in_later_epoch();
        ensemble.must(create("/present"));
        let before = ensemble.leader.digest();
        let mut flipped = bytes.clone();
        let at = at.index(bytes.len());
        flipped[at] ^= flip;
        for damaged in [bytes[..cut.index(bytes.len())].to_vec(), flipped] {
            let id = ensemble.begin(backup);
            let sent = ensemble.send(id, &damaged, 300);
            let finished = ensemble.step(Restore::Finish { id, digest });
            prop_assert_eq!(code(&finished), Some(Code::BadArguments));
            prop_assert!(matches!(code(&sent), None | Some(Code::BadArguments)));
            ensemble.step(Restore::Abort { id }).unwrap();
            prop_assert_eq!((ensemble.leader.digest(), ensemble.leader.restoring()), (before, None));
        }
        prop_assert!(ensemble.leader.stat("/present").is_some());
    }
}

/// A state with a session, an ephemeral, a restricted ACL and a stored result.
fn sample() -> TestEnsemble {
    let mut source = TestEnsemble::new();
    source.open_session();
    source.must(create("/a"));
    source.must(create_as("/a/e", CreateMode::Ephemeral));
    source.must(create_with_acl("/locked", [entry(Perms::ALL, "digest", "u:p")].into()));
    source.session = SessionId::NONE;
    source.request_id = Some(RequestId { client: 7, sequence: 3, acknowledged_through: 0 });
    source.must(create("/remembered"));
    source
}

#[test]
fn restore_steps_are_checked_for_order_and_id() {
    let mut source = sample();
    let bytes = snapshot(&mut source.leader);
    let digest = source.leader.digest();
    let backup = source.leader.applied();
    let mut ensemble = ensemble_in_later_epoch();
    let id = ensemble.begin(backup);
    let check = |ensemble: &mut TestEnsemble, step, expected| assert_eq!(code(&ensemble.step(step)), expected);
    check(&mut ensemble, Restore::Begin { backup }, Some(Code::RestoreInProgress));
    let chunk = |id, index| Restore::Chunk { id, index, bytes: Bytes::copy_from_slice(&bytes) };
    check(&mut ensemble, chunk(id, 1), Some(Code::BadArguments));
    check(&mut ensemble, chunk(Zxid(id.0 - 1), 0), Some(Code::Unavailable));
    check(&mut ensemble, Restore::Abort { id: Zxid(id.0 + 1) }, Some(Code::Unavailable));
    check(&mut ensemble, chunk(id, 0), None);
    check(&mut ensemble, chunk(id, 0), Some(Code::BadArguments));
    check(&mut ensemble, Restore::Finish { id, digest: digest ^ 1 }, Some(Code::BadArguments));
    check(&mut ensemble, Restore::Finish { id, digest }, None);
    check(&mut ensemble, Restore::Finish { id, digest }, Some(Code::Unavailable));
    assert!(ensemble.leader.stat("/remembered").is_some() && ensemble.leader.stat("/a/e").is_none());
    // The zxid must match the backup, and must be in the past.
    let id = ensemble.begin(Zxid(backup.0 - 1));
    check(&mut ensemble, chunk(id, 0), None);
    check(&mut ensemble, Restore::Finish { id, digest }, Some(Code::BadArguments));
    check(&mut ensemble, Restore::Abort { id }, None);
    let next = ensemble.last.next();
    check(&mut ensemble, Restore::Begin { backup: next }, Some(Code::BadArguments));
}

#[test]
fn requests_wait_while_the_state_is_replaced() {
    let mut source = sample();
    let bytes = snapshot(&mut source.leader);
    let digest = source.leader.digest();
    let backup = source.leader.applied();
    let mut ensemble = ensemble_in_later_epoch();
    let write = Update::Write(create("/x"));
    let abort = |id| Update::Restore(Restore::Abort { id });
    let id = ensemble.begin(backup);
    ensemble.prepare(&Update::Restore(Restore::Chunk { id, index: 0, bytes: Bytes::copy_from_slice(&bytes) }));
    let waits = |ensemble: &TestEnsemble| (ensemble.pending.must_wait(&write), ensemble.pending.must_wait(&abort(id)));
    assert_eq!(waits(&ensemble), (false, true), "only another step of the restore waits");
    ensemble.prepare(&write);
    ensemble.apply_all();
    assert_eq!(waits(&ensemble), (false, false));
    ensemble.prepare(&Update::Restore(Restore::Finish { id, digest }));
    assert_eq!(waits(&ensemble), (true, true));
    ensemble.apply_all();
    assert_eq!(waits(&ensemble), (false, false));
    assert!(ensemble.leader.stat("/x").is_none(), "the restored state contains a znode of the replaced one");
    // `views` includes the replaced state, which is freed in steps.
    assert!(ensemble.leader.memory().views > 0);
    while ensemble.leader.sweep(1) {}
    assert_eq!(ensemble.leader.memory().views, 0);
}

#[test]
fn restores_end_with_their_epoch() {
    let mut source = sample();
    let bytes = snapshot(&mut source.leader);
    let digest = source.leader.digest();
    let backup = source.leader.applied();
    let mut ensemble = ensemble_in_later_epoch();
    let id = ensemble.begin(backup);
    ensemble.send(id, &bytes, 1000).unwrap();
    let marker = Zxid::new(Epoch(8), 0);
    ensemble.last = marker;
    for tree in [&mut ensemble.leader, &mut ensemble.follower] {
        tree.advance(marker);
        assert_eq!(tree.restoring(), None);
    }
    assert_eq!(code(&ensemble.step(Restore::Finish { id, digest })), Some(Code::Unavailable));
}

#[test]
fn restore_needs_all_permissions_on_the_root() {
    let backup = sample().leader.applied();
    let mut ensemble = ensemble_in_later_epoch();
    ensemble.caller = Caller::new(alloc::vec![Identity { scheme: "digest".into(), id: "u:p".into() }]);
    let begin_error = |ensemble: &mut TestEnsemble| {
        let begun = ensemble.step(Restore::Begin { backup });
        if let Ok(Reply::RestoreStep { zxid }) = begun {
            ensemble.step(Restore::Abort { id: zxid }).unwrap();
        }
        code(&begun)
    };
    assert_eq!(begin_error(&mut ensemble), None);
    let acl = alloc::vec![entry(Perms::ALL, "digest", "u:p"), entry(Perms::READ, "world", "anyone")];
    ensemble.must(set_acl("/", acl, Precondition::None));
    assert_eq!(begin_error(&mut ensemble), None);
    ensemble.caller = Caller::anonymous();
    assert_eq!(begin_error(&mut ensemble), Some(Code::NoAuth));
    assert_eq!(
        ensemble.leader.check_full_access(&Caller::anonymous()).map_err(|error| error.code()),
        Err(Code::NoAuth)
    );
    assert_eq!(ensemble.leader.check_full_access(&Caller::server()), Ok(()));
}

#[test]
fn restore_merges_registries_of_tenants() {
    use quorate_types::{TenantChange, TenantLimits, TenantName, TenantState};
    let name = |name: &str| TenantName::new(name).unwrap();
    let create_tenant = |tenant: &str| {
        Update::Tenant(TenantChange::Create {
            name: name(tenant),
            limits: TenantLimits::default().into(),
            adopt: false,
        })
    };
    let revoke = |tenant: &str, subject: &str| {
        Update::Tenant(TenantChange::Revoke {
            tenant: Some(name(tenant)),
            subject: Some(subject.into()),
            issued_s: None,
        })
    };
    let mut source = TestEnsemble::new();
    for tenant in ["both", "gone", "old"] {
        source.run(&create_tenant(tenant)).unwrap();
        source.run(&revoke(tenant, "local/past")).unwrap();
    }
    let bytes = snapshot(&mut source.leader);
    let digest = source.leader.digest();
    let backup = source.leader.applied();

    let mut ensemble = ensemble_in_later_epoch();
    for tenant in ["both", "gone", "new"] {
        ensemble.run(&create_tenant(tenant)).unwrap();
        ensemble.run(&revoke(tenant, "local/present")).unwrap();
    }
    ensemble.run(&Update::Tenant(TenantChange::Delete { name: name("gone") })).unwrap();
    while ensemble.clean_up() {}
    assert!(ensemble.leader.stat("/tenants/gone").is_none());
    let id = ensemble.begin(backup);
    ensemble.send(id, &bytes, 1_000).unwrap();
    ensemble.step(Restore::Finish { id, digest }).unwrap();

    let tenants = ensemble.leader.tenants().clone();
    let states: Vec<_> = tenants.iter().map(|record| (record.name.as_str(), record.state)).collect();
    let expected = [
        ("both", TenantState::Active),
        ("gone", TenantState::Deleting),
        ("new", TenantState::Active),
        ("old", TenantState::Suspended),
    ];
    assert_eq!(states, expected);
    for (tenant, past, present) in
        [("both", true, true), ("gone", true, true), ("new", false, true), ("old", true, false)]
    {
        let is_revoked = |subject| tenants.is_revoked(Some(&name(tenant)), subject, 1);
        assert_eq!((is_revoked("local/past"), is_revoked("local/present")), (past, present), "{tenant}");
        assert!(ensemble.leader.stat(name(tenant).root()).is_some());
    }
    ensemble.run(&revoke("both", "local/next")).unwrap();
    while ensemble.clean_up() {}
    let gone = ensemble.leader.tenants().get(&name("gone")).map(|record| record.state);
    assert_eq!((gone, ensemble.leader.stat("/tenants/gone")), (Some(TenantState::Deleted), None));
    super::properties::assert_consistent(&mut ensemble.leader);
}

#[test]
fn wider_access_is_found_in_slices_among_many_private_znodes() {
    let readers = |names: &[&str]| names.iter().map(|name| entry(Perms::READ, "sasl", name)).collect::<Vec<_>>();
    let mut ensemble = TestEnsemble::new();
    ensemble.caller = Caller::server();
    for number in 0..3_000 {
        ensemble.must(create_with_acl(&alloc::format!("/{number}"), readers(&["ann", "bob"])));
    }
    let backup = ensemble.backup();
    for (path, names) in [("/0", &["ann"][..]), ("/1500", &["ann", "bob", "eve"]), ("/2999", &["bob"])] {
        ensemble.must(set_acl(path, readers(names), Precondition::None));
    }
    let id = ensemble.begin(backup.zxid);
    ensemble.send(id, &backup.bytes, 50_000).unwrap();
    let find = |from| ensemble.follower.find_wider_access(id, from).unwrap();
    let slices: Vec<_> = core::iter::successors(Some(find(0)), |slice| slice.next.map(find)).collect();
    assert!(slices.len() > 2);
    let subtrees: Vec<_> = slices.into_iter().flat_map(|slice| slice.subtrees).collect();
    assert_eq!(subtrees, ["/0 gets back sasl:bob:r", "/2999 gets back sasl:ann:r"]);
}
