//! Property tests with random requests to a leader and a follower.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use proptest::prelude::*;
use quorate_types::txn::TxnBody;
use quorate_types::{
    AclEntry, Caller, CreateMode, Identity, NodeKind, Perms, Precondition, ReadOp, Reply, RequestId, SessionId,
    SessionSecret, Stat, Txn, TxnOp, Update, WriteOp,
};

use super::fixture::*;
use crate::digest::Digest;
use crate::{
    CHUNK_BYTES_MAX, Prepared, SnapshotDecoder, SnapshotEncoder, Tree, Usage, ViewId, WalkItem, quotas, sessions,
};

#[derive(Clone, Debug)]
pub(crate) enum Step {
    Write(WriteOp),
    Multi(Vec<WriteOp>),
    DeleteTree(String, u32),
    OpenSession,
    /// Uses the nth open session for the next requests, or none if there are fewer.
    SwitchSession(usize),
    CloseSession,
    /// Uses an authenticated caller for the next requests if `true`, or else an anonymous caller.
    SwitchCaller(bool),
    /// Adds a request id with this sequence to the next request.
    Identify(u64),
    /// Changes the wall clock by this many ms.
    Advance(i64),
    /// Prepares the deletion of expired znodes.
    Expire,
    ApplyOne,
    ApplyAll,
}

fn any_path() -> impl Strategy<Value = String> {
    // Few names, so that requests affect the same znodes. "/a-b" comes before "/a/b" in the order of strings, but after
    // it in a walk.
    prop::collection::vec(prop::sample::select(vec!["a", "b", "a-b", "c"]), 1..4)
        .prop_map(|names| names.iter().fold(String::new(), |path, name| format!("{path}/{name}")))
}

fn any_mode() -> impl Strategy<Value = CreateMode> {
    prop_oneof![
        4 => Just(CreateMode::Persistent),
        2 => Just(CreateMode::PersistentSequential),
        3 => Just(CreateMode::Ephemeral),
        1 => Just(CreateMode::EphemeralSequential),
        2 => Just(CreateMode::Container),
        2 => (0u64..50).prop_map(|ttl_ms| CreateMode::Ttl { ttl_ms }),
        1 => (1u64..50).prop_map(|ttl_ms| CreateMode::TtlSequential { ttl_ms }),
    ]
}

fn any_acl() -> impl Strategy<Value = Vec<AclEntry>> {
    prop_oneof![
        8 => Just(open_acl()),
        1 => Just(vec![entry(Perms::ALL, "auth", "")]),
        1 => Just(vec![entry(Perms::READ.union(Perms::CREATE), "world", "anyone"), entry(Perms::ALL, "digest", "u:p")]),
    ]
}

fn any_precondition() -> impl Strategy<Value = Precondition> {
    prop_oneof![
        6 => Just(Precondition::None),
        2 => (0..3).prop_map(Precondition::Version),
        1 => Just(Precondition::NotExists),
    ]
}

fn any_data() -> impl Strategy<Value = Option<bytes::Bytes>> {
    prop::option::weighted(0.9, prop::collection::vec(any::<u8>(), 0..20).prop_map(bytes::Bytes::from))
}

/// Creates, changes or deletes a quota.
fn any_quota_write() -> impl Strategy<Value = WriteOp> {
    let limits = (0..8, 0..60).prop_map(|(znodes, bytes)| format!("countHardLimit={znodes},byteHardLimit={bytes}"));
    (any_path(), limits, 0..5).prop_map(|(top, limits, what)| {
        let path = format!("/zookeeper/quota{top}/zookeeper_limits");
        match what {
            0 => delete(&path),
            1 => set(&path, &limits),
            _ => create_quota(&top, &limits),
        }
    })
}

fn any_write() -> impl Strategy<Value = WriteOp> {
    prop_oneof![
        1 => any_quota_write(),
        5 => (any_path(), any_data(), any_acl(), any_mode(), any::<bool>())
            .prop_map(|(path, data, acl, mode, parents)| {
                WriteOp::Create { path: to_path(&path), data, acl, mode, parents }
            }),
        2 => (any_path(), any_precondition()).prop_map(|(path, precondition)| delete_if(&path, precondition)),
        3 => (any_path(), any_data(), any_precondition(), prop::option::weighted(0.2, any_acl()))
            .prop_map(|(path, data, precondition, create)| {
                WriteOp::SetData { path: to_path(&path), data, precondition, create }
            }),
        1 => (any_path(), any_acl(), any_precondition())
            .prop_map(|(path, acl, precondition)| set_acl(&path, acl, precondition)),
        1 => (any_path(), any_precondition()).prop_map(|(path, precondition)| check(&path, precondition)),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        24 => any_write().prop_map(Step::Write),
        4 => prop::collection::vec(any_write(), 0..5).prop_map(Step::Multi),
        2 => (any_path(), 0u32..8).prop_map(|(path, max)| Step::DeleteTree(path, max)),
        2 => Just(Step::OpenSession),
        2 => (0usize..4).prop_map(Step::SwitchSession),
        1 => Just(Step::CloseSession),
        1 => any::<bool>().prop_map(Step::SwitchCaller),
        3 => (1u64..12).prop_map(Step::Identify),
        2 => (-20i64..60).prop_map(Step::Advance),
        1 => Just(Step::Expire),
        6 => Just(Step::ApplyOne),
        2 => Just(Step::ApplyAll),
    ]
}

pub(crate) fn any_history(steps: usize) -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(any_step(), 0..steps)
}

impl TestEnsemble {
    /// Runs a step. Returns the result of the preparation if the step is a request.
    pub(crate) fn run_step(&mut self, step: &Step) -> Option<Prepared> {
        let op = match step {
            Step::Write(op) => Update::Write(op.clone()),
            Step::Multi(ops) => Update::Multi(ops.clone()),
            Step::DeleteTree(path, max) => Update::DeleteTree { path: to_path(path), max: *max },
            Step::OpenSession => Update::OpenSession { timeout_ms: 5000, secret: SessionSecret([1; 16]) },
            Step::CloseSession => Update::CloseSession,
            Step::SwitchSession(nth) => {
                self.session = self.leader.sessions().nth(*nth).map_or(SessionId::NONE, |session| session.id);
                return None;
            }
            Step::SwitchCaller(authenticated) => {
                self.caller = Caller::anonymous();
                if *authenticated {
                    self.caller.identities.push(Identity { scheme: "digest".into(), id: "u:p".into() });
                }
                return None;
            }
            Step::Identify(sequence) => {
                let acknowledged_through = sequence.saturating_sub(4);
                self.request_id = Some(RequestId { client: 5, sequence: *sequence, acknowledged_through });
                return None;
            }
            Step::Advance(ms) => {
                self.advance_clock(self.wall_ms + ms);
                return None;
            }
            Step::Expire => {
                for expired in self.leader.expired_znodes(3) {
                    self.prepare_expiry(&expired);
                }
                return None;
            }
            Step::ApplyOne => {
                self.apply_one();
                return None;
            }
            Step::ApplyAll => {
                self.apply_all();
                return None;
            }
        };
        let prepared = self.prepare(&op);
        self.request_id = None;
        Some(prepared)
    }
}

/// The content of the tree according to a walk.
pub(crate) fn content(tree: &mut Tree) -> Vec<WalkItem> {
    let view = tree.open_view();
    let items = walk_all(tree, view, "/");
    tree.close_view(view);
    items
}

pub(crate) fn walk_all(tree: &Tree, view: ViewId, root: &str) -> Vec<WalkItem> {
    let Some(mut walk) = tree.walk(view, root) else { return Vec::new() };
    core::iter::from_fn(|| tree.walk_next(&mut walk)).collect()
}

/// The digest, recomputed from the content of the tree.
fn digest_from_scratch(tree: &Tree) -> u128 {
    let mut scratch = Tree::without_znodes(0);
    let mut digest = Digest::default();
    for session in tree.sessions() {
        digest.add(sessions::digest_term(session.id, session.timeout_ms, session.secret, session.tenant));
    }
    for (&key, client) in tree.results.share().iter() {
        scratch.results.add_client(&mut digest, key, (**client).clone());
    }
    let mut open = vec![(crate::znode::ZnodeId::ROOT, "/".to_string())];
    while let Some((id, path)) = open.pop() {
        let znode = &tree.slab[id];
        let path_hash = crate::digest::PathHash::of(&path);
        digest.add(crate::digest::stat_term(path_hash, znode, tree.acls.content_hash(znode.acl)));
        digest.add(crate::digest::data_term(path_hash, znode));
        for child in znode.children().into_iter().flat_map(|children| children.iter()) {
            open.push((child, quorate_types::path::join(&path, tree.slab[child].name_str())));
        }
    }
    scratch.digest = digest;
    scratch.set_takeover(tree.takeover().cloned());
    scratch.last_time_ms = tree.last_time_ms();
    scratch.digest()
}

/// Checks that all derived data matches the znodes.
pub(crate) fn assert_consistent(tree: &mut Tree) {
    assert_eq!(digest_from_scratch(tree), tree.digest());
    let items = content(tree);
    assert_eq!(items.len(), tree.znode_count());
    assert_eq!(items.iter().map(|item| item.path.len()).sum::<usize>(), tree.path_bytes());
    assert_eq!(items.iter().map(|item| item.stat.data_length as usize).sum::<usize>(), tree.data_bytes());
    let mut owned: BTreeMap<SessionId, Vec<String>> = BTreeMap::new();
    for item in &items {
        assert_eq!(tree.stat(&item.path), Some(item.stat), "{}", item.path);
        let children =
            items.iter().filter(|other| quorate_types::path::parent(&other.path) == Some(&item.path)).count();
        assert_eq!(item.stat.num_children as usize, children);
        if let NodeKind::Ephemeral(session) = item.kind {
            owned.entry(session).or_default().push(item.path.clone());
        }
    }
    for session in tree.sessions().collect::<Vec<_>>() {
        let mut paths = owned.remove(&session.id).unwrap_or_default();
        paths.sort();
        assert_eq!((tree.ephemerals(session.id), session.ephemerals as usize), (paths.clone(), paths.len()));
    }
    assert!(owned.is_empty(), "ephemerals of closed sessions: {owned:?}");
    let tops: Vec<&str> = items.iter().filter_map(|item| quotas::target_of_limits(&item.path)).collect();
    assert_eq!(tree.quotas().count(), tops.len());
    for (top, quota) in tree.quotas() {
        assert!(tops.contains(&top), "{top} has a quota without a limits znode");
        let counted = items.iter().filter(|item| quorate_types::path::is_at_or_below(&item.path, top));
        let lengths: Vec<_> = counted.map(|item| i64::from(item.stat.data_length)).collect();
        assert_eq!(quota.usage, Usage { znodes: lengths.len() as i64, bytes: lengths.iter().sum() }, "{top}");
    }
}

/// The stats in a txn, with their paths.
fn stats_in(txn: &Txn) -> Vec<(String, Stat)> {
    let TxnBody::Ops { ops, .. } = &txn.body else { return Vec::new() };
    let stat = |op: &TxnOp| match op {
        TxnOp::SetData { path, stat, .. } | TxnOp::SetAcl { path, stat, .. } => Some((path.clone(), *stat)),
        TxnOp::Create { .. } | TxnOp::Delete { .. } | TxnOp::Check => None,
    };
    ops.iter().filter_map(stat).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// The fixture also checks after each txn that leader and follower agree, and that the txn lists exactly the
    /// changes that the tree makes.
    #[test]
    fn servers_agree_and_sums_match_the_znodes(history in any_history(120)) {
        let mut ensemble = TestEnsemble::new();
        for step in &history {
            ensemble.run_step(step);
        }
        ensemble.apply_all();
        assert_consistent(&mut ensemble.leader);
        assert_consistent(&mut ensemble.follower);
        prop_assert_eq!(content(&mut ensemble.leader), content(&mut ensemble.follower));
        prop_assert!(ensemble.pending.is_empty() && ensemble.pending.is_clean());
    }

    #[test]
    fn prepared_stats_equal_applied_stats(history in any_history(120)) {
        let mut ensemble = TestEnsemble::new();
        for step in &history {
            let Some(Prepared::Txn(txn)) = ensemble.run_step(step) else { continue };
            ensemble.apply_all();
            // A later operation of the same multi may change the stat again. So only the last stat is compared, and in
            // a multi only its fields that do not depend on children.
            let last: BTreeMap<_, _> = stats_in(&txn).into_iter().collect();
            for (path, stat) in last {
                let Some(now) = ensemble.leader.stat(&path) else { continue };
                let Stat { pzxid, cversion, num_children, .. } = now;
                let with_child_fields = |stat| Stat { pzxid, cversion, num_children, ..stat };
                prop_assert_eq!(with_child_fields(stat), now);
                if !matches!(txn.body, TxnBody::Ops { kind: quorate_types::txn::RequestKind::Multi, .. }) {
                    prop_assert_eq!(stat, now);
                }
            }
        }
    }

    /// Pending txns must have the same effect on later requests as applied txns.
    #[test]
    fn pipelined_requests_get_the_same_result_as_sequential_ones(history in any_history(100)) {
        let mut pipelined = TestEnsemble::new();
        let mut sequential = TestEnsemble::new();
        let requests = history.iter().filter(|step| {
            // These steps depend on the applied state.
            !matches!(step, Step::ApplyOne | Step::ApplyAll | Step::Expire | Step::SwitchSession(_))
        });
        for (at, step) in requests.enumerate() {
            let expected = sequential.run_step(step);
            sequential.apply_all();
            if at % 17 == 3 {
                pipelined.apply_one();
            }
            match (pipelined.run_step(step), expected) {
                (Some(Prepared::Pending(zxid)), Some(Prepared::Answer(Ok(_)))) => prop_assert!(zxid <= pipelined.last),
                (found, expected) => prop_assert_eq!(found, expected),
            }
        }
        pipelined.apply_all();
        prop_assert_eq!(pipelined.leader.digest(), sequential.leader.digest());
    }

    #[test]
    fn failed_requests_leave_pending_unchanged(
        history in any_history(60), writes in prop::collection::vec(any_write(), 0..6),
    ) {
        let mut ensemble = TestEnsemble::new();
        for step in &history {
            ensemble.run_step(step);
        }
        let mut ops = writes;
        ops.push(delete("/not/there"));
        let op = Update::Multi(ops);
        ensemble.wait_for(&op);
        let before = ensemble.pending.clone();
        let answer = ensemble.prepare(&op);
        let failed = match &answer {
            Prepared::Answer(Ok(Reply::Multi(results))) => results.iter().all(Result::is_err),
            Prepared::Answer(Err(_)) => true,
            _ => false,
        };
        prop_assert!(failed, "{:?}", answer);
        prop_assert_eq!(&ensemble.pending, &before);
        ensemble.apply_all();
        prop_assert!(ensemble.pending.is_clean());
    }

    #[test]
    fn views_are_unaffected_by_later_writes(history in any_history(200), every in 5usize..40) {
        let mut ensemble = TestEnsemble::new();
        let mut views: Vec<(ViewId, Vec<WalkItem>, crate::Walk, Vec<WalkItem>)> = Vec::new();
        for (at, step) in history.iter().enumerate() {
            ensemble.run_step(step);
            let tree = &mut ensemble.leader;
            // Each walk advances by one znode for each step.
            for (_, _, walk, seen) in &mut views {
                seen.extend(tree.walk_next(walk));
            }
            if at % every == 0 {
                let expected = content(tree);
                let view = tree.open_view();
                views.push((view, expected, tree.walk(view, "/").unwrap(), Vec::new()));
            }
            if at % (3 * every) == 2 && views.len() > 1 {
                let (view, expected, mut walk, mut seen) = views.remove(at % views.len());
                seen.extend(core::iter::from_fn(|| tree.walk_next(&mut walk)));
                prop_assert_eq!(&seen, &expected);
                prop_assert_eq!(walk_all(tree, view, "/"), expected);
                tree.close_view(view);
            }
        }
        ensemble.apply_all();
        let tree = &mut ensemble.leader;
        for (view, expected, mut walk, mut seen) in views {
            seen.extend(core::iter::from_fn(|| tree.walk_next(&mut walk)));
            prop_assert_eq!(&seen, &expected);
            for item in &expected {
                let is_in_subtree = |other: &&WalkItem| quorate_types::path::is_at_or_below(&other.path, &item.path);
                let subtree: Vec<_> = expected.iter().filter(is_in_subtree).cloned().collect();
                prop_assert_eq!(walk_all(tree, view, &item.path), subtree);
            }
            prop_assert!(tree.walk(view, "/does/not/exist").is_none());
            tree.close_view(view);
        }
        while tree.sweep(10) {}
        prop_assert_eq!((tree.view_count(), tree.memory().views), (0, 0));
    }

    #[test]
    fn walks_skip_only_the_requested_subtrees(
        history in any_history(120), later in any_history(20), skipped in prop::collection::vec(any::<bool>(), 1..20),
    ) {
        let mut ensemble = TestEnsemble::new();
        for step in &history {
            ensemble.run_step(step);
        }
        ensemble.apply_all();
        let view = ensemble.leader.open_view();
        let mut walk = ensemble.leader.walk(view, "/").unwrap();
        let mut shown = Vec::new();
        let mut steps = later.iter();
        while let Some(item) = ensemble.leader.walk_next(&mut walk) {
            if skipped[shown.len() % skipped.len()] {
                walk.skip_below();
                // The second call has no effect.
                walk.skip_below();
            }
            shown.push(item);
            if let Some(step) = steps.next() {
                ensemble.run_step(step);
            }
        }
        let mut expected = Vec::new();
        let mut hidden = None::<String>;
        for item in walk_all(&ensemble.leader, view, "/") {
            if hidden.as_ref().is_some_and(|hidden| quorate_types::path::is_at_or_below(&item.path, hidden)) {
                continue;
            }
            hidden = skipped[expected.len() % skipped.len()].then(|| item.path.clone());
            expected.push(item);
        }
        prop_assert_eq!(shown, expected);
        ensemble.leader.close_view(view);
    }

    #[test]
    fn snapshots_restore_the_same_state_for_every_chunk_size(
        history in any_history(150), later in any_history(50), bytes_max in 1usize..3000,
    ) {
        let mut ensemble = TestEnsemble::new();
        for step in &history {
            ensemble.run_step(step);
        }
        ensemble.apply_all();
        let digest = ensemble.leader.digest();
        let zxid = ensemble.leader.applied();
        let expected = content(&mut ensemble.leader);
        let mut encoder = SnapshotEncoder::new(&mut ensemble.leader);
        let mut decoder = SnapshotDecoder::new(9);
        let mut later = later.iter();
        while let Some(chunk) = encoder.next_chunk(&ensemble.leader, bytes_max) {
            prop_assert!((1..=bytes_max.min(CHUNK_BYTES_MAX)).contains(&chunk.len()));
            prop_assert_eq!(decoder.push(&chunk), Ok(()));
            if let Some(step) = later.next() {
                ensemble.run_step(step);
            }
        }
        prop_assert_eq!((encoder.zxid(), encoder.verified_digest()), (zxid, Some(digest)));
        encoder.close(&mut ensemble.leader);
        let mut restored = decoder.finish().unwrap();
        prop_assert_eq!((restored.digest(), restored.applied()), (digest, zxid));
        prop_assert_eq!(content(&mut restored), expected);
        assert_consistent(&mut restored);

        // A follower with the restored state must apply later txns like the leader.
        let mut ensemble = TestEnsemble::new();
        for step in &history {
            ensemble.run_step(step);
        }
        ensemble.apply_all();
        prop_assert_eq!(ensemble.leader.digest(), digest);
        ensemble.follower = restored;
        for step in &history {
            ensemble.run_step(step);
        }
        ensemble.apply_all();
    }

    #[test]
    fn pages_contain_every_child_once(
        names in prop::collection::btree_set("[a-c]{1,3}", 0..30), limit in 1u32..8, after in "[a-c]{0,3}",
    ) {
        let mut ensemble = TestEnsemble::new();
        ensemble.must(create("/p"));
        for name in &names {
            ensemble.must(create(&format!("/p/{name}")));
        }
        let mut seen = Vec::new();
        let mut from = after.clone();
        loop {
            let path = to_path("/p");
            let after = from.clone();
            let op = ReadOp::Children { path, after, limit, with_stat: false, with_data: false };
            let Ok(Reply::Children { children, more, .. }) = ensemble.read(&op) else { panic!() };
            prop_assert!(children.len() <= limit as usize && (!more || children.len() == limit as usize));
            seen.extend(children.into_iter().map(|child| child.name));
            if !more {
                break;
            }
            from = seen.last().unwrap().clone();
        }
        prop_assert_eq!(seen, names.into_iter().filter(|name| *name > after).collect::<Vec<_>>());
    }
}
