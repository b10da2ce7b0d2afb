//! `ZooKeeper`: a model of the ensemble that is taken over. It commits at once, and never loses a txn.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_storage::sim::Rng;
use quorate_tree::{Import, ImportedZnode, SnapshotEncoder, Tree};
use quorate_types::takeover::{FollowedChange, FollowedOp, FollowedTxn};
use quorate_types::zookeeper::{StoredStat, owner, password};
use quorate_types::{Acl, Epoch, NodeKind, Path, SessionId, Zxid};

/// Short, so that an ensemble that let ZooKeeper's sessions expire would do so in a run.
const SESSION_TIMEOUT_MS: u32 = 1_000;

/// A state is loaded within one epoch, and the epochs of some seeds have few txns.
const CHUNKS: usize = 3;

/// All znodes except `/zookeeper` are children of the root. They have no data.
#[derive(Clone)]
pub(super) struct ZooKeeper {
    pub(super) epoch: Epoch,
    pub(super) znodes: BTreeMap<String, StoredStat>,
    pub(super) sessions: BTreeSet<SessionId>,
    /// The zxid of the state before `txns`.
    base: Zxid,
    txns: Vec<FollowedTxn>,
}

impl ZooKeeper {
    pub(super) fn new(epoch: Epoch) -> ZooKeeper {
        let znodes = ["/", "/zookeeper"].map(|path| (path.to_owned(), StoredStat::default())).into();
        ZooKeeper { epoch, znodes, sessions: BTreeSet::new(), base: Zxid::new(epoch, 0), txns: Vec::new() }
    }

    /// A ZooKeeper that starts with an export of `tree` at `zxid`.
    pub(super) fn from_export(tree: &Tree, paths: impl Iterator<Item = String>, zxid: Zxid) -> ZooKeeper {
        let stored = |path: String| {
            let stat = tree.stat(&path)?;
            let creations = if path == "/" { (i64::from(stat.cversion) + i64::from(stat.num_children)) / 2 } else { 0 };
            Some((path, StoredStat::of(&stat, owner::kind(stat.ephemeral_owner.0), creations as u64)))
        };
        let znodes = paths.filter_map(stored).collect();
        let sessions = tree.sessions().map(|session| session.id).collect();
        ZooKeeper { znodes, sessions, ..ZooKeeper::new(zxid.epoch().next()) }
    }

    pub(super) fn last(&self) -> Zxid {
        self.txns.last().map_or(self.base, |txn| txn.zxid)
    }

    /// `None` if only a snapshot can continue a state at `zxid`.
    pub(super) fn txns_after(&self, zxid: Zxid) -> Option<&[FollowedTxn]> {
        (zxid >= self.base).then(|| &self.txns[self.txns.partition_point(|txn| txn.zxid <= zxid)..])
    }

    /// The chunks and the digest with which Quorate loads the state.
    pub(super) fn snapshot(&self) -> (Vec<Bytes>, u128) {
        let mut import = Import::new(1, self.last(), 0);
        self.sessions.iter().for_each(|id| import.add_session(*id, SESSION_TIMEOUT_MS, password(*id)).unwrap());
        for (path, stat) in &self.znodes {
            let StoredStat { czxid, mzxid, pzxid, ctime_ms, mtime_ms, version, aversion, creations, owner } = *stat;
            let path = &Path::new(path.as_str()).unwrap();
            let acl = &Acl::OPEN;
            let kind = owner::kind(owner);
            let creations = creations as u64;
            let znode = ImportedZnode {
                path,
                data: None,
                acl,
                kind,
                czxid,
                mzxid,
                pzxid,
                ctime_ms,
                mtime_ms,
                version,
                aversion,
                creations,
            };
            import.add_znode(&znode).unwrap();
        }
        let mut tree = import.finish();
        tree.mark_as_followed();
        let mut encoder = SnapshotEncoder::new(&mut tree);
        let bytes: Vec<u8> = std::iter::from_fn(|| encoder.next_chunk(&tree, 1 << 20)).flatten().collect();
        (bytes.chunks(bytes.len().div_ceil(CHUNKS)).map(Bytes::copy_from_slice).collect(), tree.digest())
    }

    // ---- Txns -------------------------------------------------------------------------------------------------------

    pub(super) fn create(&mut self, path: &str, kind: NodeKind) {
        let zxid = self.next_zxid();
        let root = self.znodes.get_mut("/").unwrap();
        root.creations += 1;
        root.pzxid = zxid;
        let parent_creations = root.creations as u32;
        let stat =
            StoredStat { czxid: zxid, mzxid: zxid, pzxid: zxid, owner: owner::of(kind), ..StoredStat::default() };
        self.znodes.insert(path.to_owned(), stat);
        let op =
            FollowedOp::Create { path: Path::new(path).unwrap(), data: None, acl: Acl::OPEN, kind, parent_creations };
        self.commit(FollowedChange::Znodes(vec![op]));
    }

    /// Commits a txn that changes nothing, and returns its zxid.
    pub(super) fn fail(&mut self) -> Zxid {
        self.commit(FollowedChange::Znodes(Vec::new()));
        self.last()
    }

    /// Elects a leader, or commits a txn that no client waits for.
    pub(super) fn act(&mut self, rng: &mut Rng) {
        let zxid = self.next_zxid();
        let session = self.sessions.first().copied();
        match (rng.below(20), session) {
            (0, _) => self.epoch = self.epoch.next(),
            (1..8, Some(id)) => self.create(&format!("/member-{zxid}"), NodeKind::Ephemeral(id)),
            (8..12, Some(id)) => {
                let before = self.znodes.len();
                self.znodes.retain(|_, stat| stat.owner != id.0);
                if self.znodes.len() < before {
                    self.znodes.get_mut("/").unwrap().pzxid = zxid;
                }
                self.sessions.remove(&id);
                self.commit(FollowedChange::CloseSession(id));
            }
            (12..15, _) => {
                let root = self.znodes.get_mut("/").unwrap();
                root.version += 1;
                root.mzxid = zxid;
                let op = FollowedOp::SetData { path: Path::new("/").unwrap(), data: None, version: root.version };
                self.commit(FollowedChange::Znodes(vec![op]));
            }
            _ => {
                self.sessions.insert(SessionId(zxid.0));
                self.commit(FollowedChange::OpenSession { id: SessionId(zxid.0), timeout_ms: SESSION_TIMEOUT_MS });
            }
        }
    }

    fn next_zxid(&self) -> Zxid {
        self.last().max(Zxid::new(self.epoch, 0)).next()
    }

    fn commit(&mut self, change: FollowedChange) {
        let terms = self.znodes.iter().map(|(path, stat)| stat.digest_term(path.as_bytes(), b""));
        let digest = Some(terms.fold(0, u64::wrapping_add));
        self.txns.push(FollowedTxn { after: self.last(), zxid: self.next_zxid(), time_ms: 0, digest, change });
    }
}
