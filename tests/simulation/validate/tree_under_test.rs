//! `TreeUnderTest`: a leader's tree with its pending txns, and a follower's tree, which applies the encoded txns.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_simulation::model::{Model, UpdateRequest};
use quorate_tree::{Pending, PrepareRequest, Prepared, SnapshotDecoder, SnapshotEncoder, Tree};
use quorate_types::txn::Route;
use quorate_types::{Acl, Change, Path, Txn, Update, Zxid};

use super::step::User;

/// Small, so that a snapshot has many chunks.
const CHUNK_BYTES: usize = 100;

pub(super) struct TreeUnderTest {
    leader: Tree,
    follower: Tree,
    pending: Pending,
    /// Txns that are proposed and not yet applied, oldest first.
    proposed: VecDeque<(Zxid, Txn)>,
}

impl TreeUnderTest {
    pub(super) fn new() -> TreeUnderTest {
        // The hash seeds differ, because they must not influence the content.
        TreeUnderTest {
            leader: Tree::new(1),
            follower: Tree::new(2),
            pending: Pending::new(3),
            proposed: VecDeque::new(),
        }
    }

    pub(super) fn applied(&self) -> &Tree {
        &self.leader
    }

    /// Whether a pending txn has to be applied before the request can be decided.
    pub(super) fn must_wait(&self, op: &Update) -> bool {
        self.pending.must_wait(op)
    }

    /// Decides a request, and proposes its txn.
    pub(super) fn prepare(&mut self, request: &UpdateRequest) -> Prepared {
        let prepared = self.pending.prepare(
            &self.leader,
            &PrepareRequest {
                op: &request.op,
                caller: &request.caller,
                session: request.session,
                request_id: request.request_id,
                in_doubt_since_ms: None,
                route: Route::default(),
                zxid: request.zxid,
                wall_ms: request.wall_ms,
                new_session: request.new_session,
            },
        );
        if let Prepared::Txn(txn) = &prepared {
            self.proposed.push_back((request.zxid, txn.clone()));
        }
        prepared
    }

    /// Applies the oldest proposal to both trees. Returns its changes, or an error that says how the trees differ.
    pub(super) fn apply(&mut self) -> Result<Vec<Change>, String> {
        let (zxid, txn) = self.proposed.pop_front().expect("a txn is pending");
        let encoded = txn.encode();
        assert_eq!(encoded.len(), txn.encoded_len(), "`encoded_len` is wrong for {txn:?}");
        let changes = self.leader.apply(zxid, &txn);
        self.pending.remove_applied(zxid);
        let decoded =
            Txn::decode(Bytes::from(encoded)).map_err(|error| format!("{txn:?} cannot be decoded: {error}"))?;
        let follower_changes = self.follower.apply(zxid, &decoded);
        if changes != follower_changes {
            return Err(format!("the leader reports {changes:?}, the follower {follower_changes:?}"));
        }
        if self.leader.digest() != self.follower.digest() {
            return Err(format!("the digests of leader and follower differ after {zxid:?}, {txn:?}"));
        }
        compare_with_rebuilt(zxid, &txn, &changes)?;
        Ok(changes)
    }

    /// Writes a snapshot of the leader's tree, and replaces the leader's tree by the decoded snapshot.
    pub(super) fn restart_from_snapshot(&mut self) -> Result<(), String> {
        let digest = self.leader.digest();
        let mut encoder = SnapshotEncoder::new(&mut self.leader);
        let mut decoder = SnapshotDecoder::new(7);
        while let Some(chunk) = encoder.next_chunk(&self.leader, CHUNK_BYTES) {
            decoder.push(&chunk).map_err(|error| format!("the snapshot is invalid: {error:?}"))?;
        }
        encoder.close(&mut self.leader);
        self.leader = decoder.finish().map_err(|error| format!("the snapshot is invalid: {error:?}"))?;
        if self.leader.digest() == digest { Ok(()) } else { Err("the snapshot changes the digest".to_owned()) }
    }

    /// Compares all znodes and sessions of the applied state with the model.
    pub(super) fn compare(&self, model: &Model) -> Result<(), String> {
        let tree = &self.leader;
        if tree.znode_count() != model.znodes().len() {
            let paths: Vec<&String> = model.znodes().keys().collect();
            return Err(format!("the tree has {} znodes, the model has {paths:?}", tree.znode_count()));
        }
        for (text, znode) in model.znodes() {
            let path = Path::new(text.as_str()).expect("a znode has a valid path");
            let stat = tree.stat(text);
            let expected = model.stat(text);
            if stat != Some(expected) {
                return Err(format!("the stat of {text} is {stat:?}, in the model {expected:?}"));
            }
            let data = tree.data(&path);
            let acl = tree.acl(text);
            if data.as_ref() != Some(&znode.data) {
                return Err(format!("the data of {text} is {data:?}, in the model {:?}", znode.data));
            }
            if acl.as_ref() != Some(&Acl::new(znode.acl.clone())) {
                return Err(format!("the ACL of {text} is {acl:?}, in the model {:?}", znode.acl));
            }
        }
        for user in [User::Anonymous, User::Alice, User::Bob, User::Super] {
            let expected = model.is_unrestricted(&user.caller());
            if tree.is_unrestricted(&user.caller()) != expected {
                return Err(format!("the tree denies the model's verdict {expected} that no ACL restricts {user:?}"));
            }
        }
        let sessions: Vec<_> = tree.sessions().map(|session| session.id).collect();
        let expected: Vec<_> = model.sessions().collect();
        if sessions != expected {
            return Err(format!("the open sessions are {sessions:?}, in the model {expected:?}"));
        }
        for session in sessions {
            let owned = tree.ephemerals(session);
            let expected = model.ephemerals(session);
            if owned != expected {
                return Err(format!("{session} owns {owned:?}, in the model {expected:?}"));
            }
        }
        Ok(())
    }
}

/// After a restart, the changes are rebuilt from the log. They must equal the original changes, except for previous
/// data.
fn compare_with_rebuilt(zxid: Zxid, txn: &Txn, reported: &[Change]) -> Result<(), String> {
    let Some(rebuilt) = txn.changes(zxid) else { return Ok(()) };
    let reported: Vec<Change> = reported
        .iter()
        .map(|change| Change {
            previous_data: None,
            previous_acl: quorate_types::Acl::OPEN,
            before_image: None,
            ..change.clone()
        })
        .collect();
    if rebuilt == reported {
        Ok(())
    } else {
        Err(format!("reported {reported:?}, but rebuilt {rebuilt:?} from the log"))
    }
}
