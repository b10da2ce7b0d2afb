//! `Tree`: the replicated state at one zxid, and the primitives from which its changes are built.
//!
//! Invariant: the derived data (`digest`, `sizes`, `quotas`, `tenants`, `tenant_usages`, `index`, `deadlines`,
//! `zookeeper_digest`, the ephemerals of sessions) matches the znodes. Every change of a znode first calls
//! [`Tree::save_version`], and updates the digest.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{Acl, AclChange, NodeKind, Path, SessionId, Stat, Takeover, Timeline, Zxid, path};
use smallvec::SmallVec;

use crate::acl_table::{AclId, AclTable};
use crate::ages::TxnAges;
use crate::children::ListedNames;
use crate::digest::{self, Digest, PathHash};
use crate::index::Index;
use crate::lifetimes::Deadlines;
use crate::quotas::{Quotas, Usage};
use crate::reserved;
use crate::restore::ActiveRestore;
use crate::sessions::{Session, Sessions};
use crate::shared_values::SharedValues;
use crate::slab::Slab;
use crate::stored_results::StoredResults;
use crate::takeover::ZookeeperDigest;
use crate::tenants::{TenantUsages, Tenants};
use crate::timeline;
use crate::view::Views;
use crate::znode::{NewZnode, Znode, ZnodeId};

/// See [`Tree::data_bound`].
const SHORT_DATA_BYTES: usize = 1024;

/// Maximum number of znode versions of closed views that each txn frees. This is more than a txn usually creates, and
/// few enough to take no noticeable time.
const SWEEP_PER_TXN: usize = 64;

/// Estimated memory of a session, including what a server stores about it outside of the tree.
const SESSION_BYTES: usize = 256;

/// Estimated memory of a znode outside of the slab. The allocator wastes about 16 bytes for its name and data, and its
/// entry in the parent's list of children has 4 to 8 bytes.
pub(crate) const ZNODE_EXTRA_BYTES: usize = 16 + 8;

/// Spreads the last timestamp over all bits of the digest. Odd, so that different timestamps have different terms.
const TIMESTAMP_FACTOR: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;

/// Znodes, sessions and stored results at [`Tree::applied`].
#[derive(Debug)]
pub struct Tree {
    pub(crate) slab: Slab,
    pub(crate) values: SharedValues,
    pub(crate) index: Index,
    pub(crate) acls: AclTable,
    pub(crate) sessions: Sessions,
    pub(crate) results: StoredResults,
    pub(crate) deadlines: Deadlines,
    pub(crate) views: Views,
    pub(crate) digest: Digest,
    pub(crate) applied: Zxid,
    pub(crate) last_time_ms: i64,
    /// Those of the last txn.
    pub(crate) acl_changes: Vec<AclChange>,
    pub(crate) timeline: Option<Timeline>,
    pub(crate) takeover: Option<Takeover>,
    /// The digest of the znodes as ZooKeeper computes it, in its lower half. Only while the state follows ZooKeeper's.
    pub(crate) zookeeper_digest: Option<ZookeeperDigest>,
    pub(crate) sizes: Sizes,
    pub(crate) quotas: Quotas,
    pub(crate) tenants: Arc<Tenants>,
    pub(crate) tenant_usages: TenantUsages,
    pub(crate) restoring: Option<Box<ActiveRestore>>,
    /// Znodes that are no longer used: those of a replaced state, and those of a backup that did not
    /// become the state. Freed one chunk at a time.
    pub(crate) replaced_znodes: Slab,
    pub(crate) listed_names: ListedNames,
    pub(crate) hash_seed: u64,
}

/// Sums over all znodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sizes {
    pub(crate) data_bytes: usize,
    /// Number of znodes with more than [`SHORT_DATA_BYTES`].
    pub(crate) with_long_data: usize,
    pub(crate) path_bytes: usize,
    /// Names and data, as stored.
    pub(crate) body_bytes: usize,
}

/// Estimated memory of the state, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Memory {
    /// Including their ACLs.
    pub znodes: usize,
    pub index: usize,
    pub results: usize,
    /// Old znode versions for views, and znodes that are no longer used after a restore.
    pub views: usize,
}

impl Tree {
    /// The initial state, with only the reserved znodes. `hash_seed` has no influence on the content.
    #[must_use]
    pub fn new(hash_seed: u64) -> Tree {
        let mut tree = Tree::without_znodes(hash_seed);
        let config_acl = tree.acls.acquire(&reserved::config_acl());
        for path in reserved::PATHS {
            let acl = if path == reserved::CONFIG { config_acl } else { AclId::OPEN };
            let parent = path::parent(path).map(|parent| tree.lookup(parent).expect("`PATHS` has parents first"));
            let name = path::name(path);
            let kind = NodeKind::Persistent;
            let parent = parent.unwrap_or(ZnodeId::ROOT);
            let new = NewZnode { parent, name, data: Some(b""), kind, acl, zxid: Zxid::ZERO, time_ms: 0, last_view: 0 };
            let mut znode = Znode::new(&new, &tree.values);
            if path == reserved::CONFIG {
                znode.aversion = reserved::CONFIG_AVERSION;
            }
            let id = tree.slab.insert(znode);
            if id != ZnodeId::ROOT {
                tree.update_stat_digest(parent, path::parent(path).unwrap_or("/"), Digest::subtract);
                tree.index.insert(&tree.slab, id);
                tree.link(parent, id);
                tree.update_stat_digest(parent, path::parent(path).unwrap_or("/"), Digest::add);
            }
            tree.add_usage(id, path);
            tree.update_digest(id, path, Digest::add);
        }
        tree
    }

    /// An empty state without a root, for the snapshot decoder.
    pub(crate) fn without_znodes(hash_seed: u64) -> Tree {
        Tree {
            slab: Slab::default(),
            values: SharedValues::default(),
            index: Index::new(hash_seed),
            acls: AclTable::new(hash_seed),
            sessions: Sessions::default(),
            results: StoredResults::default(),
            deadlines: Deadlines::new(hash_seed),
            views: Views::new(hash_seed),
            digest: Digest::default(),
            applied: Zxid::ZERO,
            last_time_ms: 0,
            acl_changes: Vec::new(),
            timeline: None,
            takeover: None,
            zookeeper_digest: None,
            sizes: Sizes::default(),
            quotas: Quotas::default(),
            tenants: Arc::default(),
            tenant_usages: TenantUsages::default(),
            restoring: None,
            replaced_znodes: Slab::default(),
            listed_names: ListedNames::default(),
            hash_seed,
        }
    }

    /// Zxid of the last applied record.
    #[must_use]
    pub fn applied(&self) -> Zxid {
        self.applied
    }

    /// Timestamp of the last txn.
    #[must_use]
    pub fn last_time_ms(&self) -> i64 {
        self.last_time_ms
    }

    /// Digest of the replicated state, except for its zxid and the chunks of an active restore.
    #[must_use]
    pub fn digest(&self) -> u128 {
        self.digest
            .0
            .wrapping_add(u128::from(self.last_time_ms as u64).wrapping_mul(TIMESTAMP_FACTOR))
            .wrapping_add(self.timeline.map_or(0, timeline::digest_term))
    }

    /// Applies a record that changes nothing, such as a marker or a configuration.
    ///
    /// # Panics
    /// If `zxid` is not after [`Tree::applied`].
    pub fn advance(&mut self, zxid: Zxid) {
        assert!(zxid > self.applied, "{zxid:?} is not after the last applied zxid {:?}", self.applied);
        self.acl_changes = Vec::new();
        if zxid.epoch() != self.applied.epoch() {
            // A restore ends with its epoch, see `restore`.
            self.end_restore();
        }
        self.applied = zxid;
        self.views.sweep(SWEEP_PER_TXN);
        self.replaced_znodes.free_chunk();
    }

    /// Takes a state that is no longer used, because freeing a million znodes at once would take too long.
    /// [`Tree::sweep`] and later txns free them.
    pub(crate) fn free_gradually(&mut self, mut unused: Tree) {
        unused.end_restore();
        self.inherit_values(&unused);
        self.replaced_znodes.add_unused(unused.replaced_znodes);
        self.replaced_znodes.add_unused(unused.slab);
        self.views.add_unused(unused.views);
    }

    pub(crate) fn link(&mut self, parent: ZnodeId, child: ZnodeId) {
        let mut children = core::mem::take(self.slab[parent].children_mut());
        children.insert(child, self.slab[child].name(), |id| self.slab[id].name());
        *self.slab[parent].children_mut() = children;
    }

    /// Like [`Tree::link`], for a child whose name is greater than all others.
    pub(crate) fn link_last(&mut self, parent: ZnodeId, child: ZnodeId) {
        let mut children = core::mem::take(self.slab[parent].children_mut());
        children.push_last(child, self.slab[child].name(), |id| self.slab[id].name());
        *self.slab[parent].children_mut() = children;
    }

    pub(crate) fn unlink(&mut self, parent: ZnodeId, child: ZnodeId) {
        let mut children = core::mem::take(self.slab[parent].children_mut());
        children.remove(self.slab[child].name(), |id| self.slab[id].name());
        *self.slab[parent].children_mut() = children;
    }

    /// Inserts a znode that has its stat already. The caller sets the parent's number of creations and pzxid.
    pub(crate) fn insert_znode(&mut self, path: &str, znode: Znode) {
        let parent = znode.parent;
        let parent_path = path::parent(path).unwrap_or("/");
        let id = self.slab.insert(znode);
        self.index.insert(&self.slab, id);
        self.update_stat(parent, parent_path, |tree| tree.link(parent, id));
        self.deadlines.update(parent, &self.slab[parent]);
        self.begin_lifetime(id, path);
        self.count_overhead(id, path, 1);
        if let NodeKind::Ephemeral(session) = self.slab[id].kind() {
            self.add_ephemeral(session, id);
        }
        self.add_usage(id, path);
        self.update_digest(id, path, Digest::add);
    }

    /// Registers a new ephemeral znode with its session and its ACL.
    pub(crate) fn add_ephemeral(&mut self, session: SessionId, id: ZnodeId) {
        self.sessions.add_ephemeral(session, id);
        self.acls.count_ephemeral(self.slab[id].acl, 1);
    }

    /// Replaces the data, the ACL and, by `set_stat`, the stat of a znode. Its kind and its children stay.
    pub(crate) fn replace_znode(
        &mut self,
        id: ZnodeId,
        path: &str,
        data: Option<&[u8]>,
        acl: &Acl,
        set_stat: impl FnOnce(&mut Znode),
    ) {
        self.save_version(id);
        self.update_digest(id, path, Digest::subtract);
        self.subtract_usage(id, path);
        self.replace_acl(id, path, acl);
        let znode = &mut self.slab[id];
        znode.replace_data(data, &self.values);
        set_stat(znode);
        self.deadlines.update(id, &self.slab[id]);
        self.add_usage(id, path);
        self.update_digest(id, path, Digest::add);
    }

    /// The caller updates the digest.
    pub(crate) fn replace_acl(&mut self, id: ZnodeId, path: &str, acl: &Acl) {
        self.count_overhead(id, path, -1);
        let acl = self.acls.acquire(acl);
        let old = core::mem::replace(&mut self.slab[id].acl, acl);
        if self.slab[id].kind().owner().is_some() {
            self.acls.count_ephemeral(old, -1);
            self.acls.count_ephemeral(acl, 1);
        }
        self.acls.release(old);
        self.count_overhead(id, path, 1);
    }

    /// Saves the znode for open views before it changes.
    pub(crate) fn save_version(&mut self, id: ZnodeId) {
        let znode = &mut self.slab[id];
        let acls = &self.acls;
        let acl = znode.acl;
        self.views.save_version(id, znode, || (acls.acl(acl).clone(), acls.share_of_memory(acl)));
    }

    /// Changes the stat, the ACL or the children of a znode by `change`, and updates the digest. The data must not
    /// change.
    pub(crate) fn update_stat(&mut self, id: ZnodeId, path: &str, change: impl FnOnce(&mut Tree)) {
        self.save_version(id);
        self.update_zookeeper_digest(id, path, Digest::subtract);
        let hash = PathHash::of(path);
        let znode = &self.slab[id];
        self.digest.subtract(digest::stat_term(hash, znode, self.acls.content_hash(znode.acl)));
        change(self);
        let znode = &self.slab[id];
        self.digest.add(digest::stat_term(hash, znode, self.acls.content_hash(znode.acl)));
        self.update_zookeeper_digest(id, path, Digest::add);
    }

    fn update_stat_digest(&mut self, id: ZnodeId, path: &str, update: impl Fn(&mut Digest, u128)) {
        let znode = &self.slab[id];
        update(&mut self.digest, digest::stat_term(PathHash::of(path), znode, self.acls.content_hash(znode.acl)));
    }

    /// Adds both terms of the znode to the digest, or subtracts them.
    pub(crate) fn update_digest(&mut self, id: ZnodeId, path: &str, update: impl Fn(&mut Digest, u128)) {
        self.update_zookeeper_digest(id, path, &update);
        let znode = &self.slab[id];
        let path = PathHash::of(path);
        update(&mut self.digest, digest::stat_term(path, znode, self.acls.content_hash(znode.acl)));
        update(&mut self.digest, digest::data_term(path, znode));
    }

    pub(crate) fn add_usage(&mut self, id: ZnodeId, path: &str) {
        let znode = &self.slab[id];
        self.sizes.data_bytes += znode.bytes().len();
        self.sizes.with_long_data += usize::from(znode.bytes().len() > SHORT_DATA_BYTES);
        self.sizes.body_bytes += znode.body_bytes();
        self.sizes.path_bytes += path.len();
        let usage = Usage::of(znode);
        self.quotas.add_usage(path, usage);
        self.tenant_usages.add(path, usage);
    }

    pub(crate) fn subtract_usage(&mut self, id: ZnodeId, path: &str) {
        let znode = &self.slab[id];
        self.sizes.data_bytes -= znode.bytes().len();
        self.sizes.with_long_data -= usize::from(znode.bytes().len() > SHORT_DATA_BYTES);
        self.sizes.body_bytes -= znode.body_bytes();
        self.sizes.path_bytes -= path.len();
        let usage = Usage::default() - Usage::of(znode);
        self.quotas.add_usage(path, usage);
        self.tenant_usages.add(path, usage);
    }

    /// `None` if the path is invalid, or has no znode.
    pub(crate) fn lookup(&self, path: &str) -> Option<ZnodeId> {
        match path.strip_prefix('/')? {
            "" => Some(ZnodeId::ROOT),
            rest => rest
                .as_bytes()
                .split(|byte| *byte == b'/')
                .try_fold(ZnodeId::ROOT, |parent, name| self.index.find(&self.slab, parent, name)),
        }
    }

    pub(crate) fn path_of(&self, id: ZnodeId) -> String {
        let mut names = SmallVec::<[&str; 16]>::new();
        let mut next = id;
        while next != ZnodeId::ROOT {
            names.push(self.slab[next].name_str());
            next = self.slab[next].parent;
        }
        if names.is_empty() {
            return String::from("/");
        }
        let mut path = String::with_capacity(names.iter().map(|name| 1 + name.len()).sum());
        for name in names.iter().rev() {
            path.push('/');
            path.push_str(name);
        }
        path
    }

    pub(crate) fn acl_of(&self, id: ZnodeId) -> &Acl {
        self.acls.acl(self.slab[id].acl)
    }

    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<Session> {
        self.sessions.get(id)
    }

    /// In the order of their ids.
    pub fn sessions(&self) -> impl Iterator<Item = Session> + '_ {
        self.sessions.iter()
    }

    /// The sessions with a greater id than `after`, in the order of their ids.
    pub fn sessions_after(&self, after: SessionId) -> impl Iterator<Item = Session> + '_ {
        self.sessions.iter_after(after)
    }

    #[must_use]
    pub fn session_count_of(&self, tenant: quorate_types::TenantId) -> u64 {
        self.sessions.count_of(tenant)
    }

    /// The paths of the session's ephemerals, sorted by their bytes.
    #[must_use]
    pub fn ephemerals(&self, session: SessionId) -> Vec<String> {
        self.some_ephemerals(session, usize::MAX)
    }

    /// The paths of any `max` ephemerals of the session, sorted by their bytes.
    #[must_use]
    pub fn some_ephemerals(&self, session: SessionId, max: usize) -> Vec<String> {
        let mut paths: Vec<_> = self.sessions.ephemerals(session).take(max).map(|id| self.path_of(id)).collect();
        paths.sort_unstable();
        paths
    }

    #[must_use]
    pub fn stat(&self, path: &str) -> Option<Stat> {
        self.lookup(path).map(|id| self.slab[id].stat())
    }

    /// The stats of a znode and of its descendants, parents first.
    pub fn subtree_stats(&self, path: &str) -> impl Iterator<Item = Stat> {
        let mut top = self.lookup(path);
        let mut lists = Vec::new();
        core::iter::from_fn(move || {
            let id = loop {
                match top.take().or_else(|| lists.last_mut().and_then(Iterator::next)) {
                    Some(id) => break id,
                    None => drop(lists.pop()?),
                }
            };
            lists.extend(self.slab[id].children().map(|children| children.iter()));
            Some(self.slab[id].stat())
        })
    }

    /// At least the length of a znode's data. Needs no lookup while all data are short.
    #[must_use]
    pub fn data_bound(&self, path: &str) -> usize {
        match self.sizes.with_long_data {
            0 => SHORT_DATA_BYTES,
            _ => self.lookup(path).map_or(0, |id| self.slab[id].bytes().len()),
        }
    }

    #[must_use]
    pub fn acl(&self, path: &str) -> Option<Acl> {
        self.lookup(path).map(|id| self.acl_of(id).clone())
    }

    /// The ACLs from the root down to `path`, as far as these znodes exist.
    pub fn acls_along(&self, path: &str) -> impl Iterator<Item = &Acl> {
        let mut names = path::components(path);
        let child = move |parent: &ZnodeId| self.index.find(&self.slab, *parent, names.next()?.as_bytes());
        core::iter::successors(Some(ZnodeId::ROOT), child).map(|id| self.acl_of(id))
    }

    /// The data of a znode, without an ACL check. The outer `None` means that there is no such znode, the inner `None`
    /// is null data.
    #[must_use]
    pub fn data(&self, path: &Path) -> Option<Option<Bytes>> {
        self.lookup(path.as_str()).map(|id| self.slab[id].read_data())
    }

    /// Advances the clock that measures the lifetimes of znodes.
    pub fn advance_clock(&mut self, elapsed_ms: u64) {
        self.deadlines.ages.advance(elapsed_ms);
    }

    /// Adds a mark to the ages: all txns up to [`Tree::applied`] exist now. Returns the ages, which the caller saves;
    /// `None` if there are neither containers nor TTL znodes.
    pub fn mark_ages(&mut self) -> Option<&TxnAges> {
        // The zxids that ZooKeeper gives to znodes are before all marks, which would make the znodes too old.
        if !self.takeover.as_ref().is_some_and(|takeover| takeover.phase.follows()) {
            self.deadlines.ages.mark(self.applied);
        }
        (!self.deadlines.is_empty()).then_some(&self.deadlines.ages)
    }

    /// Sets the saved ages after the state was loaded from a snapshot. If the server saved the ages before it applied
    /// the snapshot's last txn, all txns get the age zero.
    pub fn resume_ages(&mut self, mut ages: TxnAges) {
        ages.clear_unless_marked(self.applied);
        self.deadlines.resume(ages, &self.slab);
    }

    #[must_use]
    pub fn ages(&self) -> &TxnAges {
        &self.deadlines.ages
    }

    /// Includes the reserved znodes.
    #[must_use]
    pub fn znode_count(&self) -> usize {
        self.slab.len()
    }

    #[must_use]
    pub fn ephemeral_count(&self) -> usize {
        self.sessions.ephemeral_count()
    }

    #[must_use]
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }

    #[must_use]
    pub fn result_count(&self) -> usize {
        self.results.len()
    }

    #[must_use]
    pub fn has_protected_subtree(&self) -> bool {
        self.acls.any_protects_subtree()
    }

    /// Whether any znode has an ACL entry of the scheme `ip`.
    #[must_use]
    pub fn has_ip_acls(&self) -> bool {
        self.acls.any_names_address()
    }

    /// Number of distinct ACLs.
    #[must_use]
    pub fn acl_count(&self) -> usize {
        self.acls.len()
    }

    #[must_use]
    pub fn data_bytes(&self) -> usize {
        self.sizes.data_bytes
    }

    /// Bytes of all paths. Together with [`Tree::data_bytes`], this is ZooKeeper's approximate data size.
    #[must_use]
    pub fn path_bytes(&self) -> usize {
        self.sizes.path_bytes
    }

    /// Estimates the memory without traversing the state.
    #[must_use]
    pub fn memory(&self) -> Memory {
        Memory {
            znodes: self.slab.allocated_bytes()
                + self.sizes.body_bytes
                + self.acls.memory()
                + self.slab.len() * ZNODE_EXTRA_BYTES,
            index: self.index.allocated_bytes(),
            results: self.results.allocated_bytes(),
            views: self.views.total_bytes() + self.replaced_znodes.allocated_bytes(),
        }
    }

    /// Bytes of the shared values that are still referred to, although neither a znode nor a view has them any longer.
    #[must_use]
    pub fn outliving_bytes(&self) -> usize {
        self.values.outliving_bytes()
    }

    /// Lets [`Tree::outliving_bytes`] include the values of the state that this one replaces.
    pub fn inherit_values(&mut self, replaced: &Tree) {
        self.values.inherit(&replaced.values);
    }

    /// Memory of the state, including an active restore, and excluding memory that new znodes can use.
    #[must_use]
    pub fn memory_in_use(&self) -> usize {
        let Memory { znodes, index, results, views } = self.memory();
        let restoring = self.restoring.as_ref().map_or(0, |restoring| restoring.memory_in_use());
        znodes + index + results + views + restoring + self.sessions.len() * SESSION_BYTES - self.slab.free_bytes()
    }
}
