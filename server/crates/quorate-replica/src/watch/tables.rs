//! `Tables`: the ZooKeeper watches of all connections, indexed by path and by connection.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use foldhash::fast::FixedState;
use quorate_tree::GradualMap;
use quorate_types::{OutboxId, TenantName, path};

use super::tenant_counts::{TenantCounts, weight};
use crate::Map;

/// Estimated memory of a watched path besides its text, of the first node of a [`ModesByOutbox`], of a watch in it, and
/// of a connection with watches.
const PATH_BYTES: usize = 190;
const LIST_BYTES: usize = 120;
const WATCH_BYTES: usize = 48;
const CONNECTION_BYTES: usize = 300;

/// The modes of a connection's watches in one table at one path: a set of `STANDARD` and `PERSISTENT`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Modes(u8);

impl Modes {
    /// A one-shot watch, which its first event removes.
    pub(super) const STANDARD: Modes = Modes(1);
    /// A watch that stays until the client removes it.
    pub(super) const PERSISTENT: Modes = Modes(2);
    pub(super) const ALL: Modes = Modes(3);

    fn with(self, other: Modes) -> Modes {
        Modes(self.0 | other.0)
    }

    fn without(self, other: Modes) -> Modes {
        Modes(self.0 & !other.0)
    }

    fn intersects(self, other: Modes) -> bool {
        self.0 & other.0 != 0
    }

    fn is_empty(self) -> bool {
        self.0 == 0
    }

    fn len(self) -> usize {
        self.0.count_ones() as usize
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Table {
    /// Changes of the znode itself.
    Data,
    /// Creation and deletion of its children.
    Child,
    /// Changes of the znode and of everything below it. ZooKeeper has a mode in its data table for this. Quorate has a
    /// separate table, so that a change visits only the recursive watches of the ancestors, not their data watches.
    Recursive,
}

/// The watches in one table at one path, by connection. No set of modes is empty.
type ModesByOutbox = BTreeMap<OutboxId, Modes>;

/// The watches at one path.
#[derive(Debug, Default)]
struct PathTables {
    data: ModesByOutbox,
    child: ModesByOutbox,
    recursive: ModesByOutbox,
}

impl PathTables {
    fn table(&mut self, table: Table) -> &mut ModesByOutbox {
        match table {
            Table::Data => &mut self.data,
            Table::Child => &mut self.child,
            Table::Recursive => &mut self.recursive,
        }
    }

    fn has(&self, outbox: OutboxId) -> bool {
        [&self.data, &self.child, &self.recursive].into_iter().any(|watching| watching.contains_key(&outbox))
    }

    fn is_empty(&self) -> bool {
        self.data.is_empty() && self.child.is_empty() && self.recursive.is_empty()
    }
}

pub(super) type Paths = GradualMap<Arc<str>, ()>;

/// The watched paths of one connection.
#[derive(Debug)]
struct WatchedPaths {
    paths: Paths,
    /// The sum of their weights.
    weight: usize,
    /// The tenant whose limit includes these paths.
    tenant: Option<TenantName>,
}

#[derive(Debug)]
pub(super) struct Tables {
    by_path: GradualMap<Arc<str>, PathTables>,
    by_outbox: Map<OutboxId, WatchedPaths>,
    /// Weight of the watched paths of each tenant: those of its connections together.
    paths_by_tenant: TenantCounts,
    /// Closed connections, with the paths at which they still have watches.
    closed: VecDeque<(OutboxId, Paths)>,
    /// Paths that were added to any connection since the last [`Tables::remove_closed`].
    added_paths: usize,
    hash_seed: u64,
    /// Number of watches in the recursive table. If 0, the ancestors of a changed znode are not looked up.
    recursive: usize,
    /// Number of watches: see [`Tables::count`].
    count: usize,
    /// The length of all watched paths.
    text_bytes: usize,
    /// Buffer for connections whose one-shot watches were just removed.
    removed_from: Vec<OutboxId>,
}

impl Tables {
    pub(super) fn new(hash_seed: u64) -> Tables {
        Tables {
            by_path: GradualMap::new(hash_seed),
            by_outbox: Map::with_hasher(FixedState::with_seed(hash_seed)),
            paths_by_tenant: TenantCounts::default(),
            closed: VecDeque::new(),
            added_paths: 0,
            hash_seed,
            recursive: 0,
            count: 0,
            text_bytes: 0,
            removed_from: Vec::new(),
        }
    }

    /// The number of watches. Each mode of a connection in a table at a path counts as one.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Estimated memory of the tables.
    pub(super) fn bytes(&self) -> usize {
        let lists_max = self.count.min(2 * self.by_path.len() + self.recursive.min(self.by_path.len()));
        let paths = self.by_path.len() * PATH_BYTES + self.text_bytes + lists_max * LIST_BYTES;
        paths + self.count * WATCH_BYTES + self.by_outbox.len() * CONNECTION_BYTES
    }

    pub(super) fn watched_path_count(&self) -> usize {
        self.by_path.len()
    }

    /// The connections with watches, and the watched paths of each, in no particular order.
    pub(super) fn watched(&self) -> impl ExactSizeIterator<Item = (OutboxId, &Paths)> {
        self.by_outbox.iter().map(|(outbox, watched)| (*outbox, &watched.paths))
    }

    /// The number of watches of a connection at a path.
    pub(super) fn count_at(&self, outbox: OutboxId, path: &str) -> usize {
        let tables = self.by_path.get(path).into_iter().flat_map(|at| [&at.data, &at.child, &at.recursive]);
        tables.filter_map(|watching| watching.get(&outbox)).map(|modes| modes.len()).sum()
    }

    pub(super) fn path_count(&self, outbox: OutboxId) -> usize {
        self.by_outbox.get(&outbox).map_or(0, |watched| watched.paths.len())
    }

    /// The weight of the watched paths of a tenant. If several connections watch a path, it counts for each.
    pub(super) fn paths_of_tenant(&self, tenant: &TenantName) -> usize {
        self.paths_by_tenant.of(tenant)
    }

    /// Counts the watched paths of a connection towards the limit of `tenant`.
    pub(super) fn set_tenant(&mut self, outbox: OutboxId, tenant: &TenantName) {
        if let Some(watched) = self.by_outbox.get_mut(&outbox) {
            self.paths_by_tenant.assign(&mut watched.tenant, Some(tenant), watched.weight);
        }
    }

    /// Whether a connection has any watch at a path.
    pub(super) fn is_watching(&self, outbox: OutboxId, path: &str) -> bool {
        self.by_outbox.get(&outbox).is_some_and(|watched| watched.paths.get(path).is_some())
    }

    /// Whether a connection has a watch at a path in this table, in one of these modes.
    pub(super) fn has(&mut self, outbox: OutboxId, path: &str, table: Table, modes: Modes) -> bool {
        let watching = self.by_path.get_mut(path).map(|watchers| watchers.table(table));
        watching.and_then(|watching| watching.get(&outbox)).is_some_and(|current| current.intersects(modes))
    }

    pub(super) fn add(&mut self, outbox: OutboxId, path: &str, table: Table, modes: Modes) {
        let shared = match self.by_path.get_key_value(path) {
            Some((shared, _)) => Arc::clone(shared),
            None => {
                self.text_bytes += path.len();
                Arc::from(path)
            }
        };
        let watchers = self.by_path.get_or_default(Arc::clone(&shared));
        let current = watchers.table(table).entry(outbox).or_default();
        let added = modes.without(*current).len();
        *current = current.with(modes);
        self.count += added;
        self.recursive += if table == Table::Recursive { added } else { 0 };
        let new = || WatchedPaths { paths: Paths::new(self.hash_seed), weight: 0, tenant: None };
        let watched = self.by_outbox.entry(outbox).or_insert_with(new);
        if watched.paths.insert(shared, ()).is_none() {
            self.added_paths += 1;
            watched.weight += weight(path);
            self.paths_by_tenant.add(watched.tenant.as_ref(), weight(path));
        }
    }

    pub(super) fn remove(&mut self, outbox: OutboxId, path: &str, table: Table, modes: Modes) {
        let Some(watchers) = self.by_path.get_mut(path) else { return };
        let watching = watchers.table(table);
        let Some(current) = watching.get_mut(&outbox) else { return };
        let left = current.without(modes);
        let removed = current.len() - left.len();
        *current = left;
        if left.is_empty() {
            watching.remove(&outbox);
        }
        self.count -= removed;
        self.recursive -= if table == Table::Recursive { removed } else { 0 };
        self.remove_unwatched_path(outbox, path);
    }

    /// Ends all watches of a connection. They count and can be triggered until [`Tables::remove_closed`] removes them.
    pub(super) fn close(&mut self, outbox: OutboxId) {
        let Some(WatchedPaths { paths, weight, tenant }) = self.by_outbox.remove(&outbox) else { return };
        self.paths_by_tenant.subtract(tenant.as_ref(), weight);
        self.closed.push_back((outbox, paths));
    }

    /// Removes the watches of closed connections at `paths_max` paths. Removes as many more as were added since the last
    /// call, so that clients cannot add them faster. Returns whether any are left.
    pub(super) fn remove_closed(&mut self, paths_max: usize) -> bool {
        let mut left = paths_max + core::mem::take(&mut self.added_paths);
        while left > 0
            && let Some((outbox, paths)) = self.closed.front_mut()
        {
            for (path, ()) in paths.take(left) {
                left -= 1;
                let Some(watchers) = self.by_path.get_mut(&path) else { continue };
                let [data, child, recursive] = [Table::Data, Table::Child, Table::Recursive]
                    .map(|table| watchers.table(table).remove(outbox).map_or(0, Modes::len));
                self.count -= data + child + recursive;
                self.recursive -= recursive;
                if watchers.is_empty() {
                    self.by_path.remove_and_shrink(&path);
                    self.text_bytes -= path.len();
                }
            }
            if paths.is_empty() {
                self.closed.pop_front();
            }
        }
        !self.closed.is_empty()
    }

    /// All watched paths, in byte order.
    pub(super) fn paths(&self) -> Vec<Arc<str>> {
        let mut paths: Vec<Arc<str>> = self.by_path.keys().cloned().collect();
        paths.sort_unstable();
        paths
    }

    /// The connections with a recursive watch at a path.
    pub(super) fn recursive_at(&self, path: &str) -> impl Iterator<Item = OutboxId> {
        self.by_path.get(path).into_iter().flat_map(|watchers| watchers.recursive.keys().copied())
    }

    /// Triggers all watches in a table at `path`, and for [`Table::Data`] also the recursive watches at `path`. Adds
    /// their connections to `triggered`, each once and sorted, and removes one-shot watches. `triggered` has to be
    /// empty.
    pub(super) fn trigger_all(&mut self, path: &str, table: Table, triggered: &mut Vec<OutboxId>) {
        self.trigger(path, table, triggered);
        if table == Table::Data {
            triggered.extend(self.recursive_at(path));
            triggered.sort_unstable();
            triggered.dedup();
        }
    }

    /// Triggers the data watches at `path`, and the recursive watches at `path` and its ancestors. Adds their
    /// connections to `triggered`, each once and sorted, and removes one-shot watches. `triggered` has to be empty.
    pub(super) fn trigger_data(&mut self, path: &str, triggered: &mut Vec<OutboxId>) {
        self.trigger(path, Table::Data, triggered);
        if self.recursive == 0 {
            return;
        }
        let mut at = Some(path);
        while let Some(ancestor) = at {
            triggered.extend(self.recursive_at(ancestor));
            at = path::parent(ancestor);
        }
        triggered.sort_unstable();
        triggered.dedup();
    }

    /// Triggers the child watches at `path`. Appends their connections to `triggered`, sorted, and removes one-shot
    /// watches.
    pub(super) fn trigger_child(&mut self, path: &str, triggered: &mut Vec<OutboxId>) {
        self.trigger(path, Table::Child, triggered);
    }

    fn trigger(&mut self, path: &str, table: Table, triggered: &mut Vec<OutboxId>) {
        let Some(watchers) = self.by_path.get_mut(path) else { return };
        let removed_from = &mut self.removed_from;
        let mut count = 0;
        watchers.table(table).retain(|outbox, modes| {
            triggered.push(*outbox);
            if modes.intersects(Modes::STANDARD) {
                *modes = modes.without(Modes::STANDARD);
                count += 1;
                removed_from.push(*outbox);
            }
            !modes.is_empty()
        });
        self.count -= count;
        while let Some(outbox) = self.removed_from.pop() {
            self.remove_unwatched_path(outbox, path);
        }
    }

    /// Removes the path from the index of a connection that has no more watches there.
    fn remove_unwatched_path(&mut self, outbox: OutboxId, path: &str) {
        if self.by_path.get(path).is_some_and(|watchers| watchers.has(outbox)) {
            return;
        }
        if let Some(watched) = self.by_outbox.get_mut(&outbox) {
            if watched.paths.remove_and_shrink(path).is_some() {
                watched.weight -= weight(path);
                self.paths_by_tenant.subtract(watched.tenant.as_ref(), weight(path));
            }
            if watched.paths.is_empty() {
                self.by_outbox.remove(&outbox);
            }
        }
        if self.by_path.get(path).is_some_and(PathTables::is_empty) {
            self.by_path.remove_and_shrink(path);
            self.text_bytes -= path.len();
        }
    }
}

#[cfg(test)]
mod tests;
