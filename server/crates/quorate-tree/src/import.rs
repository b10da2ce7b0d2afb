//! `Import`: builds a state from the znodes and sessions of another system, with their original stats.
//!
//! The import uses the same steps as every other change of the tree, so digest, sizes, deadlines and the ephemerals of
//! sessions are consistent.

use core::fmt;

use quorate_types::{Acl, NodeKind, Path, SessionId, SessionSecret, TenantId, Zxid, limits, path};

use crate::znode::{NewZnode, Znode};
use crate::{Tree, reserved};

/// The state under construction. It contains the reserved znodes from the beginning.
#[derive(Debug)]
pub struct Import {
    pub(crate) tree: Tree,
}

/// A znode of another system.
#[derive(Clone, Copy, Debug)]
pub struct ImportedZnode<'a> {
    pub path: &'a Path,
    /// `None` for null data.
    pub data: Option<&'a [u8]>,
    pub acl: &'a Acl,
    pub kind: NodeKind,
    pub czxid: Zxid,
    pub mzxid: Zxid,
    pub pzxid: Zxid,
    pub ctime_ms: i64,
    pub mtime_ms: i64,
    pub version: i32,
    pub aversion: i32,
    /// Number of children ever created, which is the suffix of the next sequential child.
    pub creations: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportError {
    /// The session id is 0 or a duplicate.
    Session(SessionId),
    /// The owner of an ephemeral is not a session of this state.
    Owner(SessionId),
    /// The parent is missing or ephemeral.
    Parent,
    /// The path was imported before, or is reserved and the znode is not persistent.
    Exists,
    /// Length of the data, more than [`limits::HIGHEST_DATA_BYTES`].
    Data(usize),
    /// The znode has a later zxid than the whole state.
    Zxid(Zxid),
}

impl fmt::Display for ImportError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ImportError::Session(id) => write!(f, "the session id {id} is 0 or a duplicate"),
            ImportError::Owner(id) => write!(f, "the ephemeral znode belongs to session {id}, which does not exist"),
            ImportError::Parent => f.write_str("the parent is missing or ephemeral"),
            ImportError::Exists => f.write_str("the path is a duplicate, or reserved for a persistent znode"),
            ImportError::Data(bytes) => {
                write!(f, "the data has {bytes} bytes; the maximum is {}", limits::HIGHEST_DATA_BYTES)
            }
            ImportError::Zxid(zxid) => write!(f, "the znode's zxid {zxid} is after the zxid of the whole state"),
        }
    }
}

impl core::error::Error for ImportError {}

impl Import {
    /// `time_ms` is the timestamp of the last txn, the one at `zxid`.
    #[must_use]
    pub fn new(hash_seed: u64, zxid: Zxid, time_ms: i64) -> Import {
        let mut tree = Tree::new(hash_seed);
        tree.applied = zxid;
        tree.last_time_ms = time_ms;
        Import { tree }
    }

    /// Adds an open session. Its ephemerals must be added later.
    ///
    /// # Errors
    /// [`ImportError::Session`].
    pub fn add_session(&mut self, id: SessionId, timeout_ms: u32, secret: SessionSecret) -> Result<(), ImportError> {
        if !id.is_some() || self.tree.session(id).is_some() {
            return Err(ImportError::Session(id));
        }
        self.tree.open_session(id, timeout_ms, secret, TenantId::NONE);
        Ok(())
    }

    /// Adds a znode, after its parent. Replaces a reserved znode, except `/zookeeper/config`, which only the server
    /// writes.
    ///
    /// # Errors
    /// [`ImportError`]; the znode is then skipped.
    pub fn add_znode(&mut self, znode: &ImportedZnode<'_>) -> Result<(), ImportError> {
        let path = znode.path.as_str();
        let newest = znode.czxid.max(znode.mzxid).max(znode.pzxid);
        if newest > self.tree.applied {
            return Err(ImportError::Zxid(newest));
        }
        if let Some(data) = znode.data.filter(|data| data.len() > limits::HIGHEST_DATA_BYTES) {
            return Err(ImportError::Data(data.len()));
        }
        match self.tree.lookup(path) {
            Some(_) if path == reserved::CONFIG => Ok(()),
            Some(id) if reserved::contains(path) && znode.kind == NodeKind::Persistent => {
                self.tree.replace_znode(id, path, znode.data, znode.acl, |replaced| znode.set_stat(replaced));
                Ok(())
            }
            Some(_) => Err(ImportError::Exists),
            None => self.insert(znode),
        }
    }

    #[must_use]
    pub fn finish(mut self) -> Tree {
        self.tree.load_quotas();
        self.tree.load_tenants();
        self.tree
    }

    fn insert(&mut self, imported: &ImportedZnode<'_>) -> Result<(), ImportError> {
        let ImportedZnode { path, data, acl, kind, czxid, ctime_ms, .. } = *imported;
        let tree = &mut self.tree;
        let path = path.as_str();
        let parent_path = path::parent(path).unwrap_or("/");
        let parent = tree.lookup(parent_path).filter(|parent| !tree.slab[*parent].kind().owner().is_some());
        let parent = parent.ok_or(ImportError::Parent)?;
        if kind.owner().is_some() && tree.session(kind.owner()).is_none() {
            return Err(ImportError::Owner(kind.owner()));
        }
        let name = path::name(path);
        let acl = tree.acls.acquire(acl);
        let last_view = tree.views.last_view();
        let new = NewZnode { parent, name, data, kind, acl, zxid: czxid, time_ms: ctime_ms, last_view };
        let mut znode = Znode::new(&new, &tree.values);
        imported.set_stat(&mut znode);
        tree.insert_znode(path, znode);
        Ok(())
    }
}

impl ImportedZnode<'_> {
    fn set_stat(&self, znode: &mut Znode) {
        znode.czxid = self.czxid;
        znode.mzxid = self.mzxid;
        znode.ctime_ms = self.ctime_ms;
        znode.mtime_ms = self.mtime_ms;
        znode.version = self.version;
        znode.aversion = self.aversion;
        znode.set_creations_and_pzxid(self.creations, self.pzxid);
    }
}
