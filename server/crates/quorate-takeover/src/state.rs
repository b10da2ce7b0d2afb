//! `State`: ZooKeeper's sessions and znodes, from its files or its leader, changed by its rules (`DataTree`).
//!
//! ZooKeeper writes a snapshot while the state changes, so the snapshot already contains some of the changes in the log
//! after it. Every rule here is therefore idempotent.

pub mod conversion;

use std::collections::{BTreeMap, HashMap, HashSet};

use foldhash::fast::RandomState;
use quorate_jute::disk::snapshot::OPEN_ACL_ID;
use quorate_jute::disk::{Created, LogRecord, SnapshotPart, StoredZnode, Txn};
use quorate_types::zookeeper::{StoredStat, ascii_path, owner};
use quorate_types::{Acl, AclEntry, NodeKind, SessionId, Zxid};

/// The path of a znode, not validated.
pub type Path = Box<[u8]>;

/// The version of ZooKeeper's digests that Quorate calculates.
pub const DIGEST_VERSION: i32 = 2;

/// The znode with the configuration of the ensemble. ZooKeeper also changes it without a txn: at the start of an epoch.
pub(crate) const CONFIG: &[u8] = b"/zookeeper/config";

#[derive(Debug, Default)]
pub struct State {
    /// Session timeouts in ms.
    pub(crate) sessions: BTreeMap<SessionId, i32>,
    pub(crate) znodes: HashMap<Path, Znode, RandomState>,
    pub(crate) acls: Acls,
    /// Paths of znodes by their `ephemeralOwner`, which can also encode a TTL; containers are not included.
    owned: HashMap<u64, HashSet<Path>>,
}

#[derive(Clone, Debug)]
pub(crate) struct Znode {
    data: Option<Box<[u8]>>,
    acl: AclNumber,
    stat: StoredStat,
}

/// Distinct ACLs.
#[derive(Debug, Default)]
pub(crate) struct Acls {
    distinct: Vec<Acl>,
    numbers: HashMap<Acl, AclNumber>,
    /// ACLs by their ids in the snapshot.
    by_snapshot_id: HashMap<i64, AclNumber>,
}

/// The number of an ACL in [`Acls`], from 1; `None` if the files do not contain it.
pub(crate) type AclNumber = Option<std::num::NonZeroU32>;

impl Acls {
    pub(crate) fn has_scheme(&self, scheme: &str) -> bool {
        self.distinct.iter().filter_map(Acl::restricted).flatten().any(|entry| entry.scheme == scheme)
    }

    fn get(&self, number: AclNumber) -> Option<&Acl> {
        number.map(|number| &self.distinct[number.get() as usize - 1])
    }

    fn add(&mut self, acl: Acl) -> AclNumber {
        if let Some(number) = self.numbers.get(&acl) {
            return *number;
        }
        self.distinct.push(acl.clone());
        let number = u32::try_from(self.distinct.len()).ok().and_then(std::num::NonZeroU32::new);
        self.numbers.insert(acl, number);
        number
    }
}

impl State {
    /// The initial state of ZooKeeper.
    #[must_use]
    pub fn new() -> State {
        let mut state = State::default();
        for path in ["/", "/zookeeper", "/zookeeper/quota"] {
            let znode =
                Znode { data: Some(Box::default()), acl: state.acls.add(Acl::OPEN), stat: StoredStat::default() };
            state.znodes.insert(path.as_bytes().into(), znode);
        }
        state
    }

    /// Adds a part of a snapshot.
    pub fn restore(&mut self, part: &SnapshotPart<'_>) {
        match part {
            SnapshotPart::Session { id, timeout_ms } => drop(self.sessions.insert(SessionId(*id), *timeout_ms)),
            SnapshotPart::Acl { id, entries } => {
                let number = self.acls.add(acl_of(entries.as_deref()));
                self.acls.by_snapshot_id.insert(*id, number);
            }
            SnapshotPart::Znode(StoredZnode { path, data, acl, stat }) => {
                let acl = match acl {
                    &OPEN_ACL_ID => self.acls.add(Acl::OPEN),
                    // An ACL created after the snapshot's ACLs were written is missing here. The log has it.
                    id => self.acls.by_snapshot_id.get(id).copied().flatten(),
                };
                self.insert(znode_path(path.0), Znode { data: data.map(Box::from), acl, stat: *stat });
            }
            SnapshotPart::Digest { .. } | SnapshotPart::Applied(_) => {}
        }
    }

    /// Applies a record of the log.
    pub fn apply(&mut self, record: &LogRecord<'_>) {
        let LogRecord { session, zxid, time_ms, txn, digest: _ } = record;
        match txn {
            Txn::OpenSession { timeout_ms } => drop(self.sessions.insert(*session, *timeout_ms)),
            Txn::CloseSession { paths } => {
                self.sessions.remove(session);
                for path in paths {
                    self.delete(znode_path(path.0), *zxid);
                }
                self.delete_ephemerals(*session, *zxid);
            }
            Txn::Multi(operations) if operations.contains(&Txn::Error) => {}
            Txn::Multi(operations) => {
                for txn in operations {
                    self.apply_change(txn, *zxid, *time_ms);
                }
            }
            txn => self.apply_change(txn, *zxid, *time_ms),
        }
    }

    fn apply_change(&mut self, txn: &Txn<'_>, zxid: Zxid, time_ms: i64) {
        match txn {
            Txn::Create(created) => self.create(created, zxid, time_ms),
            Txn::Delete { path } => self.delete(znode_path(path.0), zxid),
            Txn::SetData { path, data, version } => {
                if let Some(znode) = self.znodes.get_mut(znode_path(path.0)) {
                    znode.data = data.map(Box::from);
                    let stat = StoredStat { version: *version, mzxid: zxid, mtime_ms: time_ms, ..znode.stat };
                    znode.stat = stat;
                }
            }
            Txn::SetAcl { path, acl, aversion } => {
                let acl = self.acls.add(acl_of(acl.as_deref()));
                if let Some(znode) = self.znodes.get_mut(znode_path(path.0)) {
                    znode.acl = acl;
                    znode.stat.aversion = *aversion;
                }
            }
            Txn::OpenSession { .. } | Txn::CloseSession { .. } | Txn::Multi(_) | Txn::Check | Txn::Error => {}
        }
    }

    fn create(&mut self, created: &Created<'_>, zxid: Zxid, time_ms: i64) {
        let Created { path, data, acl, owner, parent_creations } = created;
        let path = znode_path(path.0);
        let acl = self.acls.add(acl_of(acl.as_deref()));
        let exists = self.znodes.contains_key(path);
        let Some(parent) = self.znodes.get_mut(parent(path)) else { return };
        let creations = match parent_creations {
            Some(creations) => *creations,
            // A znode that the snapshot contains is assumed to be counted there.
            None if exists => parent.stat.creations,
            None => parent.stat.creations.wrapping_add(1),
        };
        if creations > parent.stat.creations {
            parent.stat.creations = creations;
            parent.stat.pzxid = parent.stat.pzxid.max(zxid);
        }
        if let Some(znode) = self.znodes.get_mut(path) {
            znode.acl = acl;
            return;
        }
        let stat = StoredStat {
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime_ms: time_ms,
            mtime_ms: time_ms,
            owner: *owner,
            ..StoredStat::default()
        };
        self.insert(path, Znode { data: data.map(Box::from), acl, stat });
    }

    fn insert(&mut self, path: &[u8], znode: Znode) {
        if ![0, owner::CONTAINER].contains(&znode.stat.owner) {
            self.owned.entry(znode.stat.owner).or_default().insert(path.into());
        }
        self.znodes.insert(path.into(), znode);
    }

    /// Deletes a znode if it exists. The parent's pzxid is updated in any case: the snapshot may have the parent from
    /// before the delete, but no longer the znode.
    pub fn delete(&mut self, path: &[u8], zxid: Zxid) {
        if let Some(parent) = self.znodes.get_mut(parent(path)) {
            parent.stat.pzxid = parent.stat.pzxid.max(zxid);
        }
        let Some(znode) = self.znodes.remove(path) else { return };
        if let Some(owned) = self.owned.get_mut(&znode.stat.owner) {
            owned.remove(path);
        }
    }

    /// Deletes the ephemerals of a session. Returns their number.
    fn delete_ephemerals(&mut self, session: SessionId, zxid: Zxid) -> usize {
        let owned = self.owned.remove(&session.0).unwrap_or_default();
        for path in &owned {
            self.delete(path, zxid);
        }
        owned.len()
    }

    /// Deletes the ephemerals of missing sessions, as ZooKeeper does at its start. Returns their number.
    pub fn delete_lost_ephemerals(&mut self, zxid: Zxid) -> usize {
        let owners = self.owned.keys().map(|owner| owner::kind(*owner).owner());
        let is_lost = |session: &SessionId| session.is_some() && !self.sessions.contains_key(session);
        let lost: Vec<SessionId> = owners.filter(is_lost).collect();
        lost.into_iter().map(|session| self.delete_ephemerals(session, zxid)).sum()
    }

    /// The kind of a znode with this `ephemeralOwner`. The id of a session can look like the encoding of a TTL or a
    /// container.
    fn kind(&self, owner: u64) -> NodeKind {
        let session = SessionId(owner);
        if self.sessions.contains_key(&session) { NodeKind::Ephemeral(session) } else { owner::kind(owner) }
    }

    /// The zxid of the last txn that the znodes show.
    #[must_use]
    pub fn newest_zxid(&self) -> Zxid {
        let znodes = self.znodes.iter().filter(|(path, _)| path[..] != *CONFIG);
        let zxids = znodes.flat_map(|(_, Znode { stat, .. })| [stat.czxid, stat.mzxid, stat.pzxid]);
        zxids.max().unwrap_or(Zxid::ZERO)
    }

    /// The digest of all znodes, as in ZooKeeper since 3.6 (`DigestCalculator`): with paths in UTF-8, and in ASCII.
    #[must_use]
    pub fn digests(&self) -> [u64; 2] {
        self.znodes.iter().fold([0, 0], |[utf8, ascii], (path, Znode { stat, data, .. })| {
            let data = data.as_deref().unwrap_or_default();
            let term = stat.digest_term(path, data);
            let in_ascii = ascii_path(path).map_or(term, |path| stat.digest_term(&path, data));
            [utf8.wrapping_add(term), ascii.wrapping_add(in_ascii)]
        })
    }
}

/// The ACL with these entries. ZooKeeper treats an empty one as open.
pub(crate) fn acl_of(entries: Option<&[quorate_jute::Acl<'_>]>) -> Acl {
    let entries: Vec<AclEntry> = entries.unwrap_or_default().iter().map(AclEntry::from).collect();
    if entries.is_empty() { Acl::OPEN } else { Acl::new(entries) }
}

/// The path of a znode. Snapshots have an empty path for the root.
fn znode_path(path: Option<&[u8]>) -> &[u8] {
    path.filter(|path| !path.is_empty()).unwrap_or(b"/")
}

fn parent(path: &[u8]) -> &[u8] {
    match path.iter().rposition(|byte| *byte == b'/') {
        None | Some(0) => b"/",
        Some(slash) => &path[..slash],
    }
}
