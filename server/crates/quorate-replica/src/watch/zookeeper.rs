//! `ZooKeeperWatches`: the watches of ZooKeeper's protocol. They belong to a connection and are removed with it.
//!
//! Their triggers, the order of events and the removal of one-shot watches follow ZooKeeper (`DataTree`,
//! `WatchManager.triggerWatch`). [`super::tables`] stores the watches.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::{Tenants, Tree, acl};
use quorate_types::limits::PATH_BYTES_MAX;
use quorate_types::{
    Acl, Caller, Change, ChangeKind, Code, Error, OutboxId, Path, Perms, PreviousWatches, ReadOp, Reply, Response,
    Stat, WatchClass, WatchOp, Zxid, path,
};
use smallvec::SmallVec;

use super::tables::{Modes, Table, Tables};
use super::tenant_counts::{WatchAllowance, weight};
use super::visibility::Visibility;
use crate::{Delivery, Effects, Map, ZkEvent};

#[derive(Debug)]
pub(super) struct ZooKeeperWatches {
    tables: Tables,
    /// The current caller of each outbox with watches, who determines which events the outbox gets.
    callers: Map<OutboxId, Arc<Caller>>,
    /// Maximum number of watched paths of one connection.
    paths_max: usize,
    /// Buffer for the connections whose watches the current change triggers.
    triggered: Vec<OutboxId>,
}

/// The tables of a persistent watch that is not recursive.
const PERSISTENT: &[Table] = &[Table::Data, Table::Child];

/// The tables of a persistent recursive watch.
const PERSISTENT_RECURSIVE: &[Table] = &[Table::Recursive];

/// Returns the event that a restored watch has missed, if any, from the znode's stat and the last zxid that the client
/// has received.
type MissedEvent = fn(Option<Stat>, Zxid) -> Option<ZkEvent>;

impl ZooKeeperWatches {
    pub(super) fn new(hash_seed: u64, paths_max: usize) -> ZooKeeperWatches {
        let callers = Map::with_hasher(foldhash::fast::FixedState::with_seed(hash_seed));
        ZooKeeperWatches { tables: Tables::new(hash_seed), callers, paths_max, triggered: Vec::new() }
    }

    /// The number of watches of all connections.
    pub(super) fn count(&self) -> usize {
        self.tables.count()
    }

    pub(super) fn tables(&self) -> &Tables {
        &self.tables
    }

    pub(super) fn caller(&self, outbox: OutboxId) -> Option<&Arc<Caller>> {
        self.callers.get(&outbox)
    }

    /// Emits the events of one txn, in the order of its changes, and removes triggered one-shot watches.
    pub(super) fn on_applied(&mut self, tenants: &Tenants, changes: &[Change], out: &mut Effects) {
        if self.tables.count() > 0 {
            for change in changes {
                self.trigger(tenants, change, out);
            }
        }
    }

    /// Handles the replacement of the subtree at `top` at `zxid`. The changes are unknown, so every watch in it is
    /// triggered. If its znode has not changed, the client only reads it unnecessarily.
    pub(super) fn on_replaced(&mut self, top: &str, tree: &Tree, zxid: Zxid, out: &mut Effects) {
        for path in self.tables.paths().into_iter().filter(|path| path::is_at_or_below(path, top)) {
            let acl = tree.acl(&path);
            let (data, children) = match acl {
                Some(_) => (ZkEvent::Node(ChangeKind::DataChanged), ZkEvent::ChildrenChanged),
                None => (ZkEvent::Node(ChangeKind::Deleted), ZkEvent::Node(ChangeKind::Deleted)),
            };
            let is_missing = acl.is_none();
            let acl = acl.unwrap_or(Acl::OPEN);
            let mut znode = Visibility::new(tree.tenants(), &path);
            let mut triggered = core::mem::take(&mut self.triggered);
            self.tables.trigger_all(&path, Table::Data, &mut triggered);
            self.notify(&triggered, data, &mut znode, zxid, &acl, out);
            let mut triggered_children = Vec::new();
            self.tables.trigger_all(&path, Table::Child, &mut triggered_children);
            if is_missing {
                // If a connection watches both the znode and its children, it gets one event for the deletion.
                triggered_children.retain(|outbox| triggered.binary_search(outbox).is_err());
            }
            self.notify(&triggered_children, children, &mut znode, zxid, &acl, out);
            triggered.clear();
            self.triggered = triggered;
        }
    }

    /// The connections of super users whose recursive watches include znodes at or below `top`.
    pub(super) fn looking_into(&self, top: &str) -> Vec<OutboxId> {
        (self.tables.paths().iter())
            .filter(|path| path::is_at_or_below(path, top) || path::is_at_or_below(top, path))
            .flat_map(|path| self.tables.recursive_at(path))
            .filter(|outbox| self.caller(*outbox).is_some_and(|caller| acl::is_super(caller)))
            .collect()
    }

    /// Registers the watch of a read with the `watch` flag, if `response` allows one.
    pub(super) fn add_read_watch(
        &mut self,
        allowance: WatchAllowance,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        op: &ReadOp,
        response: &Response,
    ) -> Result<(), Error> {
        let is_missing = matches!(response, Err(error) if error.code() == Code::NoNode);
        let (table, path) = match op {
            ReadOp::Get { path } if response.is_ok() => (Table::Data, path),
            ReadOp::Exists { path } if response.is_ok() || is_missing => (Table::Data, path),
            ReadOp::Children { path, .. } | ReadOp::ChildNames { path } if response.is_ok() => (Table::Child, path),
            ReadOp::Get { .. }
            | ReadOp::Exists { .. }
            | ReadOp::Children { .. }
            | ReadOp::ChildNames { .. }
            | ReadOp::GetAcl { .. }
            | ReadOp::Blocker { .. }
            | ReadOp::Access { .. }
            | ReadOp::Ephemerals { .. }
            | ReadOp::CountDescendants { .. } => return Ok(()),
        };
        self.admit(allowance, outbox, caller, [path])?;
        self.tables.add(outbox, path.as_str(), table, Modes::STANDARD);
        self.count_for_tenant(outbox, caller);
        Ok(())
    }

    /// Executes an operation on ZooKeeper watches. Emits the events that restored watches have missed.
    pub(super) fn operate(
        &mut self,
        tree: &Tree,
        allowance: WatchAllowance,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        op: &WatchOp,
        out: &mut Effects,
    ) -> Response {
        match op {
            WatchOp::AddPersistent { path, recursive } => {
                tree.check_tenant(path.as_str(), caller)?;
                self.admit(allowance, outbox, caller, [path])?;
                self.add_persistent(outbox, path, if *recursive { PERSISTENT_RECURSIVE } else { PERSISTENT });
            }
            WatchOp::RemoveWatches { path, class, check_only } => {
                let path = path.as_str();
                let found = tables_of(*class).iter().fold(false, |found, (table, modes)| {
                    let exists = self.tables.has(outbox, path, *table, *modes);
                    if exists && !check_only {
                        self.tables.remove(outbox, path, *table, *modes);
                    }
                    found || exists
                });
                if !found {
                    return Err(Error::at(Code::NoWatcher, path, "this connection has no such watch at this path"));
                }
            }
            WatchOp::Restore(watches) => {
                let PreviousWatches { since, data, exists, children, persistent, recursive } = &**watches;
                // Watches outside of the caller's tenant end without an event.
                let is_visible = |path: &&Path| tree.is_visible(path.as_str(), caller);
                let all = [data, exists, children, persistent, recursive].into_iter().flatten();
                self.admit(allowance, outbox, caller, all.filter(is_visible))?;
                let [data, exists, children, persistent, recursive] =
                    [data, exists, children, persistent, recursive].map(|paths| paths.iter().filter(is_visible));
                let since = *since;
                self.restore(tree, outbox, since, Table::Data, data, missed_data, out);
                self.restore(tree, outbox, since, Table::Data, exists, missed_creation, out);
                self.restore(tree, outbox, since, Table::Child, children, missed_children, out);
                for path in persistent {
                    self.add_persistent(outbox, path, PERSISTENT);
                }
                for path in recursive {
                    self.add_persistent(outbox, path, PERSISTENT_RECURSIVE);
                }
            }
            WatchOp::UpdateCaller => {
                if let Some(known) = self.callers.get_mut(&outbox) {
                    known.clone_from(caller);
                }
            }
            WatchOp::Create(_) | WatchOp::Cancel(_) => unreachable!("`Watches::operate` handles streaming watches"),
        }
        self.count_for_tenant(outbox, caller);
        Ok(Reply::WatchDone)
    }

    /// Ends the watches of a connection: without a caller, it gets no events.
    pub(super) fn on_closed(&mut self, outbox: OutboxId) {
        self.callers.remove(&outbox);
        self.tables.close(outbox);
    }

    /// See [`Tables::remove_closed`].
    pub(super) fn remove_closed(&mut self, paths_max: usize) -> bool {
        self.tables.remove_closed(paths_max)
    }

    /// Stores the caller, and checks that the connection may also watch `paths`.
    fn admit<'a>(
        &mut self,
        allowance: WatchAllowance,
        outbox: OutboxId,
        caller: &Arc<Caller>,
        paths: impl IntoIterator<Item = &'a Path>,
    ) -> Result<(), Error> {
        self.callers.insert(outbox, Arc::clone(caller));
        let paths = paths.into_iter().map(Path::as_str);
        let mut new: SmallVec<[&str; 1]> = paths.filter(|path| !self.tables.is_watching(outbox, path)).collect();
        // Several restored watches can have the same path, which counts once.
        new.sort_unstable();
        new.dedup();
        // The limit bounds the memory, so it is lower for paths of more than `PATH_BYTES_MAX`, which only ZooKeeper's
        // clients may name.
        let longest = new.iter().map(|path| path.len()).fold(PATH_BYTES_MAX, usize::max);
        let max = self.paths_max * PATH_BYTES_MAX / longest;
        if !new.is_empty() && self.tables.path_count(outbox) + new.len() > max {
            let detail = format!("a connection may watch at most {max} paths; remove watches first");
            return Err(Error::new(Code::QuotaExceeded, detail));
        }
        allowance.check(new.iter().map(|path| weight(path)).sum())
    }

    /// Counts the watches of the connection for the caller's tenant.
    fn count_for_tenant(&mut self, outbox: OutboxId, caller: &Caller) {
        if let Some(tenant) = &caller.tenant {
            self.tables.set_tenant(outbox, tenant);
        }
    }

    fn add_persistent(&mut self, outbox: OutboxId, path: &Path, tables: &[Table]) {
        for table in tables {
            self.tables.add(outbox, path.as_str(), *table, Modes::PERSISTENT);
        }
    }

    /// Restores one-shot watches of one kind. A watch that has missed an event ends, even if the caller may not get the
    /// event.
    #[expect(clippy::too_many_arguments, reason = "table, paths and missed event differ for each kind of watch")]
    fn restore<'a>(
        &mut self,
        tree: &Tree,
        outbox: OutboxId,
        since: Zxid,
        table: Table,
        paths: impl Iterator<Item = &'a Path>,
        missed: MissedEvent,
        out: &mut Effects,
    ) {
        for path in paths {
            match missed(tree.stat(path.as_str()), since) {
                None => self.tables.add(outbox, path.as_str(), table, Modes::STANDARD),
                Some(event) => {
                    // Every caller may know that a znode does not exist.
                    let acl = tree.acl(path.as_str());
                    let mut znode = Visibility::new(tree.tenants(), path.as_str());
                    self.notify(&[outbox], event, &mut znode, Zxid::ZERO, &acl.unwrap_or(Acl::OPEN), out);
                }
            }
        }
    }

    /// Emits the events of one change.
    fn trigger(&mut self, tenants: &Tenants, change: &Change, out: &mut Effects) {
        let Change { kind, zxid, path, acl, parent_acl, .. } = change;
        let event = ZkEvent::Node(*kind);
        let mut znode = Visibility::new(tenants, path);
        let mut triggered = core::mem::take(&mut self.triggered);
        self.tables.trigger_data(path, &mut triggered);
        self.notify(&triggered, event, &mut znode, *zxid, acl, out);
        if *kind == ChangeKind::Deleted {
            let data_count = triggered.len();
            self.tables.trigger_child(path, &mut triggered);
            // If a connection watches both the znode and its children, it gets one event for the deletion.
            let (before, only_children) = triggered.split_at(data_count);
            let only_children: Vec<OutboxId> =
                only_children.iter().copied().filter(|one| before.binary_search(one).is_err()).collect();
            self.notify(&only_children, event, &mut znode, *zxid, acl, out);
        }
        if let (ChangeKind::Created | ChangeKind::Deleted, Some(parent)) = (*kind, path::parent(path)) {
            triggered.clear();
            self.tables.trigger_child(parent, &mut triggered);
            let mut parent = Visibility::new(tenants, parent);
            self.notify(&triggered, ZkEvent::ChildrenChanged, &mut parent, *zxid, parent_acl, out);
        }
        triggered.clear();
        self.triggered = triggered;
    }

    /// Emits an event to the callers that may read the znode. One-shot watches of other callers end without an event.
    fn notify(
        &self,
        triggered: &[OutboxId],
        event: ZkEvent,
        znode: &mut Visibility<'_>,
        zxid: Zxid,
        acl: &Acl,
        out: &mut Effects,
    ) {
        for outbox in triggered {
            let Some(caller) = self.callers.get(outbox) else { continue };
            if znode.includes(caller) && acl::permits(acl, caller, Perms::READ) {
                out.outbox.push((*outbox, Delivery::Notify { event, path: String::from(znode.path()), zxid }));
            }
        }
    }
}

/// The tables and modes of a class of watches.
fn tables_of(class: WatchClass) -> &'static [(Table, Modes)] {
    match class {
        WatchClass::Children => &[(Table::Child, Modes::STANDARD)],
        WatchClass::Data => &[(Table::Data, Modes::STANDARD)],
        WatchClass::Any => &[(Table::Data, Modes::ALL), (Table::Child, Modes::ALL), (Table::Recursive, Modes::ALL)],
        WatchClass::Persistent => &[(Table::Data, Modes::PERSISTENT), (Table::Child, Modes::PERSISTENT)],
        WatchClass::PersistentRecursive => &[(Table::Recursive, Modes::PERSISTENT)],
    }
}

fn missed_data(stat: Option<Stat>, since: Zxid) -> Option<ZkEvent> {
    match stat {
        None => Some(ZkEvent::Node(ChangeKind::Deleted)),
        Some(stat) => (stat.mzxid > since).then_some(ZkEvent::Node(ChangeKind::DataChanged)),
    }
}

fn missed_creation(stat: Option<Stat>, _since: Zxid) -> Option<ZkEvent> {
    stat.map(|_| ZkEvent::Node(ChangeKind::Created))
}

fn missed_children(stat: Option<Stat>, since: Zxid) -> Option<ZkEvent> {
    match stat {
        None => Some(ZkEvent::Node(ChangeKind::Deleted)),
        Some(stat) => (stat.pzxid > since).then_some(ZkEvent::ChildrenChanged),
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
