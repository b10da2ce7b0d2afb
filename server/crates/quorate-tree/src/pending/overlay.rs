//! `Overlay`: the differences between the applied tree and the state after all pending txns.

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use hashbrown::hash_map::EntryRef;
use quorate_types::{Acl, NodeKind, SessionId, Stat, TenantId, Zxid};
use smallvec::SmallVec;

use super::sums::PendingSums;
use crate::quotas::Usage;
use crate::tenants::znode_overhead;
use crate::{Tree, acl_table};

/// The metadata of a znode, which all decisions depend on; its data is not needed.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ZnodeState {
    pub(super) stat: Stat,
    pub(super) creations: u64,
    pub(super) kind: NodeKind,
    pub(super) acl: Acl,
}

impl ZnodeState {
    fn usage(state: Option<&ZnodeState>) -> Usage {
        state.map_or(Usage::default(), |state| Usage { znodes: 1, bytes: state.stat.data_length.into() })
    }
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
struct PendingZnode {
    /// The last pending txn that changed the znode.
    zxid: Zxid,
    /// `None` if the znode will not exist.
    state: Option<ZnodeState>,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
struct PendingSession {
    /// The last pending txn that changed the session.
    zxid: Zxid,
    is_open: bool,
    tenant: TenantId,
    /// Number of ephemerals that the session will own.
    ephemerals: u32,
    /// Zxid and path of each ephemeral that a pending txn creates, even if a later pending txn deletes it. Oldest
    /// first.
    created: VecDeque<(Zxid, Arc<str>)>,
}

/// Reverts one change since the savepoint.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
enum Undo {
    /// The previous entry of a path, if there was one.
    Znode(Arc<str>, Option<PendingZnode>),
    /// The session had no entry.
    NewSession(SessionId),
    /// The previous entry of a session; `created` is the length of its list of paths.
    Session { id: SessionId, zxid: Zxid, is_open: bool, tenant: TenantId, ephemerals: u32, created: usize },
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
pub(super) struct Overlay {
    znodes: HashMap<Arc<str>, PendingZnode, FixedState>,
    sessions: HashMap<SessionId, PendingSession, FixedState>,
    /// The usage of subtrees that have a quota or belong to a tenant, by their tops.
    usage: PendingSums<Arc<str>, Usage>,
    /// The overhead of the znodes and ACLs of tenants, by their roots.
    overhead: PendingSums<Arc<str>, i64>,
    /// The number of znodes with an ACL, by the root of their tenant and the ACL.
    acls: PendingSums<(Arc<str>, Acl), i64>,
    /// Changes since the savepoint, oldest first.
    undo: Vec<Undo>,
}

impl Overlay {
    pub(super) fn new(hash_seed: u64) -> Overlay {
        let hasher = FixedState::with_seed(hash_seed);
        let znodes = HashMap::with_hasher(hasher.clone());
        let sessions = HashMap::with_hasher(hasher);
        let overhead = PendingSums::new(hash_seed);
        let acls = PendingSums::new(hash_seed);
        Overlay { znodes, sessions, usage: PendingSums::new(hash_seed), overhead, acls, undo: Vec::new() }
    }

    pub(super) fn znode(&self, tree: &Tree, path: &str) -> Option<ZnodeState> {
        match self.znodes.get(path) {
            Some(pending) => pending.state.clone(),
            None => tree.lookup(path).map(|id| {
                let znode = &tree.slab[id];
                ZnodeState {
                    stat: znode.stat(),
                    creations: znode.creations(),
                    kind: znode.kind(),
                    acl: tree.acl_of(id).clone(),
                }
            }),
        }
    }

    /// Whether an existing znode is in a protected subtree. None of these reaches from above into a tenant.
    pub(super) fn is_protected(&self, tree: &Tree, path: &str) -> bool {
        let start = tree.tenants.owner_with_root(path).map_or(1, |(root, _)| root.len());
        let ends = (start + 1..path.len()).filter(|end| path.as_bytes()[*end] == b'/');
        let mut applied = tree.lookup(&path[..start]);
        // From the top down, so that each znode takes one step in the index.
        core::iter::once(start).chain(ends).chain((path.len() > start).then_some(path.len())).any(|end| {
            let ancestor = &path[..end];
            if end > start {
                let name = quorate_types::path::name(ancestor).as_bytes();
                applied = applied.and_then(|parent| tree.index.find(&tree.slab, parent, name));
            }
            match self.znodes.get(ancestor) {
                Some(pending) => pending.state.as_ref().is_some_and(|state| state.acl.protects_subtree()),
                None => applied.is_some_and(|id| tree.acl_of(id).protects_subtree()),
            }
        })
    }

    /// Reserves capacity, so that a large request does not rehash repeatedly.
    pub(super) fn reserve(&mut self, count: usize) {
        self.znodes.reserve(count);
        self.undo.reserve(count);
    }

    pub(super) fn set(&mut self, zxid: Zxid, tree: &Tree, path: &str, state: Option<ZnodeState>) {
        let root = tree.tenants.owner_with_root(path).map(|(root, _)| root);
        if !tree.quotas.is_empty() || root.is_some() {
            let before = self.znode(tree, path);
            if let Some(root) = root
                && before.as_ref().map(|before| &before.acl) != state.as_ref().map(|state| &state.acl)
            {
                if let Some(before) = &before {
                    self.count_overhead(zxid, tree, root, path, before, -1);
                }
                if let Some(state) = &state {
                    self.count_overhead(zxid, tree, root, path, state, 1);
                }
            }
            let change = ZnodeState::usage(state.as_ref()) - ZnodeState::usage(before.as_ref());
            if change != Usage::default() {
                self.add_usage(zxid, tree, path, change);
            }
        }
        let pending = PendingZnode { zxid, state };
        let key = match self.znodes.get_key_value_mut(path) {
            Some((key, slot)) => {
                let before = core::mem::replace(slot, pending);
                self.undo.push(Undo::Znode(Arc::clone(key), Some(before)));
                return;
            }
            None => Arc::<str>::from(path),
        };
        self.znodes.insert(Arc::clone(&key), pending);
        self.undo.push(Undo::Znode(key, None));
    }

    /// Adds a change of the subtree at `path` to the usage of the quotas that cover the subtree, and of its tenant.
    pub(super) fn add_usage(&mut self, zxid: Zxid, tree: &Tree, path: &str, change: Usage) {
        let quotas = tree.quotas.covering(path).map(|(top, _)| top);
        // If the root of the tenant has a quota, `quotas` contains the root already.
        let tenant = tree.tenants.owner_with_root(path).map(|(root, _)| root);
        let tenant = tenant.filter(|root| !tree.quotas.contains(root));
        for top in quotas.chain(tenant) {
            self.usage.add(zxid, Arc::clone(top), change);
        }
    }

    /// The change of a subtree's usage by pending txns. `top` has a quota, or is the root of a tenant.
    pub(super) fn usage(&self, top: &str) -> Usage {
        self.usage.of(top)
    }

    /// As [`Tree::count_overhead`], for a znode of the tenant at `root`.
    fn count_overhead(&mut self, zxid: Zxid, tree: &Tree, root: &Arc<str>, path: &str, znode: &ZnodeState, sign: i64) {
        let mut bytes = znode_overhead(quorate_types::path::name(path).len(), znode.kind);
        if !znode.acl.is_open() {
            let key = (Arc::clone(root), znode.acl.clone());
            let applied = tree.acls.find(&znode.acl).map_or(0, |acl| tree.tenant_usages.znodes_with(root, acl));
            let before = applied + self.acls.of(&key);
            if before == 0 || before + sign == 0 {
                bytes += acl_table::memory_of(&znode.acl) as i64;
            }
            self.acls.add(zxid, key, sign);
        }
        self.overhead.add(zxid, Arc::clone(root), sign * bytes);
    }

    /// The change of a tenant's overhead by the znodes and ACLs of pending txns.
    pub(super) fn overhead(&self, root: &str) -> i64 {
        self.overhead.of(root)
    }

    /// Changed paths at or below `top`, with their states. Those of deleted znodes are `None`.
    pub(super) fn changed_below(&self, top: &str) -> impl Iterator<Item = (&Arc<str>, Option<&ZnodeState>)> {
        let changed = self.znodes.iter().filter(move |(path, _)| quorate_types::path::is_at_or_below(path, top));
        changed.map(|(path, pending)| (path, pending.state.as_ref()))
    }

    /// Changed paths at or below `top` that will exist.
    pub(super) fn pending_below(&self, top: &str) -> impl Iterator<Item = &Arc<str>> {
        self.changed_below(top).filter_map(|(path, state)| state.and(Some(path)))
    }

    /// Number of znodes that pending txns changed.
    pub(super) fn len(&self) -> usize {
        self.znodes.len()
    }

    pub(super) fn is_pending(&self, path: &str) -> bool {
        self.znodes.contains_key(path)
    }

    pub(super) fn is_session_open(&self, tree: &Tree, id: SessionId) -> bool {
        match self.sessions.get(&id) {
            Some(session) => session.is_open,
            None => tree.session(id).is_some(),
        }
    }

    /// Whether the tree or a pending txn contains a session with this id, even if a pending txn closes it.
    pub(super) fn session_exists(&self, tree: &Tree, id: SessionId) -> bool {
        self.sessions.contains_key(&id) || tree.session(id).is_some()
    }

    /// Number of ephemerals that the session will own.
    pub(super) fn ephemeral_count(&self, tree: &Tree, id: SessionId) -> u32 {
        match self.sessions.get(&id) {
            Some(session) => session.ephemerals,
            None => tree.session(id).map_or(0, |session| session.ephemerals),
        }
    }

    pub(super) fn open_session(&mut self, zxid: Zxid, id: SessionId, tenant: TenantId) {
        let created = VecDeque::new();
        self.sessions.insert(id, PendingSession { zxid, is_open: true, tenant, ephemerals: 0, created });
        self.undo.push(Undo::NewSession(id));
    }

    pub(super) fn bind_session(&mut self, zxid: Zxid, tree: &Tree, id: SessionId, tenant: TenantId) {
        self.session_mut(zxid, tree, id).tenant = tenant;
    }

    pub(super) fn session_tenant(&self, tree: &Tree, id: SessionId) -> TenantId {
        match self.sessions.get(&id) {
            Some(session) => session.tenant,
            None => tree.session(id).map_or(TenantId::NONE, |session| session.tenant),
        }
    }

    /// Number of open sessions of a tenant after all pending txns.
    pub(super) fn sessions_of(&self, tree: &Tree, tenant: TenantId) -> u64 {
        let mut count = tree.sessions.count_of(tenant);
        for (id, pending) in self.sessions.iter().filter(|(_, pending)| pending.tenant == tenant) {
            let was_counted = tree.session(*id).is_some_and(|session| session.tenant == tenant);
            match (was_counted, pending.is_open) {
                (false, true) => count += 1,
                (true, false) => count -= 1,
                (false, false) | (true, true) => {}
            }
        }
        count
    }

    pub(super) fn close_session(&mut self, zxid: Zxid, tree: &Tree, id: SessionId) {
        self.session_mut(zxid, tree, id).is_open = false;
    }

    /// Adds an ephemeral, whose znode was set before, to its session.
    pub(super) fn add_ephemeral(&mut self, zxid: Zxid, tree: &Tree, id: SessionId, path: &str) {
        let (key, _) = self.znodes.get_key_value(path).expect("the znode was set before");
        let key = Arc::clone(key);
        let session = self.session_mut(zxid, tree, id);
        session.ephemerals += 1;
        session.created.push_back((zxid, key));
    }

    pub(super) fn remove_ephemerals(&mut self, zxid: Zxid, tree: &Tree, id: SessionId, count: u32) {
        self.session_mut(zxid, tree, id).ephemerals -= count;
    }

    /// Paths at which pending txns created ephemerals of the session. Their znodes may have been deleted or replaced
    /// since.
    pub(super) fn created_by(&self, id: SessionId) -> impl Iterator<Item = &str> {
        let session = self.sessions.get(&id);
        session.into_iter().flat_map(|session| session.created.iter().map(|(_, path)| &**path))
    }

    fn session_mut(&mut self, zxid: Zxid, tree: &Tree, id: SessionId) -> &mut PendingSession {
        let undo = &mut self.undo;
        let session = self.sessions.entry(id).and_modify(|session| {
            let PendingSession { zxid, is_open, tenant, ephemerals, ref created } = *session;
            undo.push(Undo::Session { id, zxid, is_open, tenant, ephemerals, created: created.len() });
        });
        let session = session.or_insert_with(|| {
            undo.push(Undo::NewSession(id));
            let applied = tree.session(id);
            let ephemerals = applied.map_or(0, |session| session.ephemerals);
            let tenant = applied.map_or(TenantId::NONE, |session| session.tenant);
            PendingSession { zxid, is_open: applied.is_some(), tenant, ephemerals, created: VecDeque::new() }
        });
        session.zxid = zxid;
        session
    }

    /// Reverts all changes since the savepoint.
    pub(super) fn roll_back(&mut self) {
        self.usage.roll_back();
        self.overhead.roll_back();
        self.acls.roll_back();
        while let Some(undo) = self.undo.pop() {
            match undo {
                Undo::Znode(path, Some(before)) => {
                    self.znodes.insert(path, before);
                }
                Undo::Znode(path, None) => {
                    self.znodes.remove(&path);
                }
                Undo::NewSession(id) => {
                    self.sessions.remove(&id);
                }
                Undo::Session { id, zxid, is_open, tenant, ephemerals, created } => {
                    let session = self.sessions.get_mut(&id).expect("a changed session is in the overlay");
                    session.created.truncate(created);
                    session.zxid = zxid;
                    session.is_open = is_open;
                    session.tenant = tenant;
                    session.ephemerals = ephemerals;
                }
            }
        }
    }

    /// Sets a savepoint. Returns the znodes and sessions that were changed since the last savepoint.
    pub(super) fn set_savepoint(&mut self) -> (SmallVec<[Arc<str>; 2]>, SmallVec<[SessionId; 1]>) {
        self.usage.set_savepoint();
        self.overhead.set_savepoint();
        self.acls.set_savepoint();
        let mut paths = SmallVec::new();
        let mut sessions = SmallVec::new();
        for undo in self.undo.drain(..) {
            match undo {
                Undo::Znode(path, _) => paths.push(path),
                Undo::NewSession(id) | Undo::Session { id, .. } => sessions.push(id),
            }
        }
        (paths, sessions)
    }

    /// Removes the entries that no txn after `zxid` has changed, because the tree now contains their state.
    pub(super) fn remove_applied(&mut self, zxid: Zxid, paths: &[Arc<str>], sessions: &[SessionId]) {
        self.usage.remove_applied(zxid);
        self.overhead.remove_applied(zxid);
        self.acls.remove_applied(zxid);
        for path in paths {
            if let EntryRef::Occupied(pending) = self.znodes.entry_ref(path)
                && pending.get().zxid <= zxid
            {
                pending.remove();
            }
        }
        for id in sessions {
            let Some(pending) = self.sessions.get_mut(id) else { continue };
            if pending.zxid <= zxid {
                self.sessions.remove(id);
                continue;
            }
            // The entry of a busy session can stay for hours, so its list must not grow with every applied txn.
            while pending.created.front().is_some_and(|(created, _)| *created <= zxid) {
                pending.created.pop_front();
            }
        }
    }

    pub(super) fn clear(&mut self) {
        self.znodes.clear();
        self.sessions.clear();
        self.usage.clear();
        self.overhead.clear();
        self.acls.clear();
        self.undo.clear();
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        let has_no_sums = self.usage.is_empty() && self.overhead.is_empty() && self.acls.is_empty();
        has_no_sums && self.znodes.is_empty() && self.sessions.is_empty() && self.undo.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_types::txn;

    #[test]
    fn busy_session_keeps_only_paths_of_pending_txns() {
        let tree = Tree::new(1);
        let mut overlay = Overlay::new(1);
        let id = SessionId(1);
        overlay.open_session(Zxid(1), id, TenantId::NONE);
        let kind = NodeKind::Ephemeral(id);
        for (zxid, path) in [(Zxid(2), "/a"), (Zxid(3), "/b"), (Zxid(4), "/c")] {
            let stat = txn::initial_stat(zxid, 0, None, kind);
            overlay.set(zxid, &tree, path, Some(ZnodeState { stat, creations: 0, kind, acl: Acl::OPEN }));
            overlay.add_ephemeral(zxid, &tree, id, path);
        }
        let (paths, sessions) = overlay.set_savepoint();
        overlay.remove_applied(Zxid(3), &paths, &sessions);
        assert_eq!(overlay.created_by(id).collect::<Vec<_>>(), ["/c"]);
        overlay.remove_applied(Zxid(4), &paths, &sessions);
        assert!(overlay.is_empty());
    }
}
