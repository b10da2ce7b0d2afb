//! `Backup`: the content of a backup file, which is the state of an ensemble at one zxid.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_storage::sim::Rng;
use quorate_storage::{DiskFile, SnapshotCopy, SnapshotError, SnapshotParser, SnapshotPart};
use quorate_tree::{
    CHUNK_BYTES_MAX, Pending, PrepareRequest, Prepared, SnapshotDecoder, SnapshotEncoder, Tree, WalkItem,
    strip_timeline,
};
use quorate_types::{
    Acl, Caller, CreateMode, Epoch, NodeKind, Path, RequestId, Route, SessionId, SessionSecret, Update, WriteOp, Zxid,
    path,
};

use super::invariants::shared_znodes::SHARED;

/// A backup, and the state that restoring it has to produce.
pub(crate) struct Backup {
    pub(crate) zxid: Zxid,
    /// Digest of the state.
    pub(crate) state_digest: u128,
    /// Digest of the restored state, which lacks the timeline id of the backup.
    pub(crate) restored_digest: u128,
    pub(crate) content: Bytes,
    /// The backup comes from another ensemble.
    pub(crate) is_foreign: bool,
    /// All znodes except ephemerals, in the order of [`Tree::walk`].
    znodes: Vec<WalkItem>,
    /// Parents of ephemerals. A restore deletes their ephemeral children.
    parents: BTreeSet<String>,
}

impl Backup {
    /// Reads a backup from a snapshot file of a server.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn from_file<F: DiskFile>(mut copy: SnapshotCopy<F>) -> Result<Backup, SnapshotError> {
        let mut parser = SnapshotParser::default();
        let mut content = Vec::new();
        while let Some(piece) = copy.next_piece()? {
            parser.push(&piece);
            while let Some(part) = parser.next().expect("a copy verifies each piece") {
                if let SnapshotPart::Chunk(chunk) = part {
                    content.extend_from_slice(&chunk);
                }
            }
        }
        let backup = Backup::new(content.into());
        let recorded = (copy.header().position.zxid, copy.footer().digest);
        assert_eq!(
            (backup.zxid, backup.state_digest),
            recorded,
            "SnapshotTruth: zxid and digest of the content differ from the header and the footer"
        );
        Ok(backup)
    }

    /// Creates a backup of another ensemble, with a later epoch than that of `after`.
    pub(crate) fn of_later_epoch(after: Zxid, rng: &mut Rng) -> Backup {
        let mut other = ForeignEnsemble::new(Epoch(after.epoch().0 + 1 + rng.below(3) as u32));
        let session = other.next_session();
        other.execute(SessionId::NONE, &Update::OpenSession { timeout_ms: 1_000, secret: SessionSecret::default() });
        // No client writes this value: the upper half of a client's values is the id of the client.
        let value = u64::from(u32::MAX) << 32 | u64::from(other.tree.applied().epoch().0);
        other.create(SessionId::NONE, SHARED[0], &value.to_string(), CreateMode::Persistent);
        other.create(session, "/e/other", "", CreateMode::Ephemeral);
        for _ in 0..rng.below(20) {
            other.create(session, "/other/n-", "other", CreateMode::PersistentSequential);
        }
        let mut encoder = SnapshotEncoder::new(&mut other.tree);
        let mut content = Vec::new();
        while let Some(chunk) = encoder.next_chunk(&other.tree, CHUNK_BYTES_MAX) {
            content.extend_from_slice(&chunk);
        }
        Backup { is_foreign: true, ..Backup::new(content.into()) }
    }

    fn new(content: Bytes) -> Backup {
        let mut decoder = SnapshotDecoder::new(0);
        decoder.push(&content).expect("SnapshotTruth: the content is valid");
        let mut tree = decoder.finish().expect("SnapshotTruth: the content is complete, and has its digest");
        let (ephemerals, mut znodes): (Vec<WalkItem>, _) = walk(&mut tree).into_iter().partition(is_ephemeral);
        let parents = ephemerals.iter().filter_map(|item| path::parent(&item.path)).map(str::to_owned).collect();
        clear_child_stats(&mut znodes, &parents);
        let zxid = tree.applied();
        let state_digest = tree.digest();
        let (content, timeline_digest) = strip_timeline(content);
        let restored_digest = state_digest.wrapping_sub(timeline_digest);
        Backup { zxid, state_digest, restored_digest, content, is_foreign: false, znodes, parents }
    }

    /// Version and data of a znode.
    pub(crate) fn value(&self, path: &str) -> Option<(i32, Vec<u8>)> {
        let found = self.znodes.iter().find(|znode| znode.path == path)?;
        Some((found.stat.version, found.data.as_deref().unwrap_or_default().to_vec()))
    }

    /// RestoreTruth: checks the state that a restore has produced.
    pub(crate) fn check(&self, tree: &mut Tree) {
        let zxid = tree.applied();
        let remaining = (tree.session_count(), tree.ephemeral_count(), tree.result_count());
        assert_eq!(remaining, (0, 0, 0), "RestoreTruth: old sessions, ephemerals or cached replies remain at {zxid:?}");
        let mut found = walk(tree);
        clear_child_stats(&mut found, &self.parents);
        assert_eq!(found.len(), self.znodes.len(), "RestoreTruth: number of znodes after the restore at {zxid:?}");
        for (found, expected) in found.iter().zip(&self.znodes) {
            assert_eq!(found, expected, "RestoreTruth: backup of {:?}, restored at {zxid:?}", self.zxid);
        }
    }
}

fn is_ephemeral(item: &WalkItem) -> bool {
    matches!(item.kind, NodeKind::Ephemeral(_))
}

fn walk(tree: &mut Tree) -> Vec<WalkItem> {
    let view = tree.open_view();
    let mut walk = tree.walk(view, "/").expect("the root exists");
    let items = std::iter::from_fn(|| tree.walk_next(&mut walk)).collect();
    tree.close_view(view);
    items
}

/// Clears the fields that a deletion of ephemeral children changes.
fn clear_child_stats(znodes: &mut [WalkItem], parents: &BTreeSet<String>) {
    for znode in znodes.iter_mut().filter(|znode| parents.contains(&znode.path)) {
        znode.stat.pzxid = Zxid::ZERO;
        znode.stat.cversion = 0;
        znode.stat.num_children = 0;
    }
}

/// Another ensemble with one server, for a backup that does not come from the simulated ensemble.
struct ForeignEnsemble {
    tree: Tree,
    pending: Pending,
    requests: u64,
}

impl ForeignEnsemble {
    fn new(epoch: Epoch) -> ForeignEnsemble {
        let mut tree = Tree::new(0);
        tree.advance(Zxid::new(epoch, 0));
        ForeignEnsemble { tree, pending: Pending::new(0), requests: 0 }
    }

    /// Id of the next session. Its server id does not exist in the simulated ensemble.
    fn next_session(&self) -> SessionId {
        SessionId(0xff << 56 | self.tree.applied().next().0)
    }

    fn create(&mut self, session: SessionId, path: &str, data: &str, mode: CreateMode) {
        let path = Path::new(path).unwrap();
        let data = Some(data.to_owned().into());
        let acl = Acl::OPEN.entries();
        self.execute(session, &Update::Write(WriteOp::Create { path, data, acl, mode, parents: true }));
    }

    fn execute(&mut self, session: SessionId, op: &Update) {
        self.requests += 1;
        let zxid = self.tree.applied().next();
        let request = PrepareRequest {
            op,
            caller: &Caller::anonymous(),
            session,
            request_id: Some(RequestId { client: 1, sequence: self.requests, acknowledged_through: 0 }),
            in_doubt_since_ms: None,
            route: Route::default(),
            zxid,
            wall_ms: 0,
            new_session: self.next_session(),
        };
        match self.pending.prepare(&self.tree, &request) {
            Prepared::Txn(txn) => drop(self.tree.apply(zxid, &txn)),
            other => panic!("{op:?} leads to {other:?}"),
        }
        self.pending.remove_applied(zxid);
    }
}
