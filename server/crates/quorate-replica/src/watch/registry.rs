//! `Registry`: streaming watches at the same position in the history, indexed by path.
//!
//! Watches of one outbox that get exactly the same events form a *group*. So a change costs one lookup for each
//! ancestor of the changed znode and one step for each matching group, for any number of watches.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use quorate_tree::{GradualMap, GradualSlab, Tenants, acl};
use quorate_types::{
    Acl, ByteCounter, Caller, ChangeFilter, ChangeKind, CountedBytes, FoundAccess, OutboxId, Perms, StreamWatch,
    WatchId, WatchScope, path,
};
use smallvec::SmallVec;

use super::visibility::Visibility;
use crate::WatchIds;
use crate::history::{ChangeRef, Changes};

/// Estimated memory of a group besides the text of its path, and of an entry in the index by path.
const GROUP_BYTES: usize = 520;
const INDEXED_PATH_BYTES: usize = 190;

/// The id of a group within its registry.
pub(super) type GroupId = u32;

/// Everything that determines the events of a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GroupKey {
    pub(super) outbox: OutboxId,
    pub(super) path: Arc<str>,
    pub(super) scope: WatchScope,
    pub(super) options: Options,
    pub(super) caller: Arc<Caller>,
    /// As of the start, if the watch reports changes of access.
    pub(super) access: Option<FoundAccess>,
    /// That of the group. A watch that joins an existing group drops its own key.
    _memory: Arc<CountedBytes>,
}

/// The options of a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) with_data: bool,
    pub(super) with_previous_data: bool,
    pub(super) exclude: ChangeFilter,
    pub(super) progress_ms: u32,
}

impl GroupKey {
    pub(super) fn new(
        outbox: OutboxId,
        watch: &StreamWatch,
        progress_ms: u32,
        caller: &Arc<Caller>,
        memory: &ByteCounter,
    ) -> GroupKey {
        let StreamWatch {
            id: _, path, scope, start: _, send_initial: _, with_data, with_previous_data, exclude, ..
        } = watch;
        let options =
            Options { with_data: *with_data, with_previous_data: *with_previous_data, exclude: *exclude, progress_ms };
        GroupKey {
            outbox,
            path: path.as_str().into(),
            scope: *scope,
            options,
            caller: Arc::clone(caller),
            access: None,
            _memory: Arc::new(memory.count(GROUP_BYTES + path.as_str().len())),
        }
    }
}

impl Hash for GroupKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.outbox.hash(state);
        self.path.hash(state);
        (self.scope as u8).hash(state);
        let Options { with_data, with_previous_data, exclude, progress_ms } = self.options;
        (with_data, with_previous_data, exclude.0, progress_ms).hash(state);
        self.caller.hash(state);
    }
}

/// A change that matches a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Match {
    /// The index of the change in its [`Changes`].
    pub(super) change: u32,
    /// Whether the event may contain data. A caller with READ on the parent can lack it on the child.
    pub(super) shows_data: bool,
    /// Whether the previous data is secret even so, because the caller has got access only in the same txn.
    pub(super) hides_previous_data: bool,
    /// Whether the znode is the root of a tenant, of which the caller may only learn that it exists.
    pub(super) is_hidden: bool,
}

/// The changes of one txn that match a group.
pub(super) type Matches = SmallVec<[Match; 1]>;

/// Watches with the same key, at least one.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) key: GroupKey,
    pub(super) watches: Vec<WatchId>,
    /// A copy of `watches` for items, until `watches` changes.
    shared: Option<Arc<[WatchId]>>,
    /// When the group got its last item.
    pub(super) last_sent_ms: u64,
    /// The time of the next check whether a progress marker is due.
    pub(super) due_ms: u64,
    /// The matches in the txn that [`Registry::find`] has searched.
    matches: Matches,
    /// The group's index in its list in [`PathWatchers`].
    list_index: u32,
}

impl Group {
    /// The watches that get an item of the group.
    pub(super) fn recipients(&mut self) -> WatchIds {
        WatchIds::share(&self.watches, &mut self.shared)
    }
}

/// The group of a watch, and the watch's index in [`Group::watches`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct GroupMember {
    pub(super) group: GroupId,
    pub(super) slot: u32,
}

/// The result of [`Registry::remove`].
#[derive(Debug, Default)]
pub(super) struct Removed {
    /// The watch that has moved to the slot of the removed one.
    pub(super) moved: Option<WatchId>,
    /// The `due_ms` of the group, if this was its last watch: the group is removed, too.
    pub(super) emptied_due_ms: Option<u64>,
}

/// The groups that watch one path, by their scope.
#[derive(Debug, Default)]
struct PathWatchers {
    node: Vec<GroupId>,
    children: Vec<GroupId>,
    recursive: Vec<GroupId>,
}

impl PathWatchers {
    fn list(&mut self, scope: WatchScope) -> &mut Vec<GroupId> {
        match scope {
            WatchScope::Node => &mut self.node,
            WatchScope::Children => &mut self.children,
            WatchScope::Recursive => &mut self.recursive,
        }
    }

    fn is_empty(&self) -> bool {
        self.node.is_empty() && self.children.is_empty() && self.recursive.is_empty()
    }
}

#[derive(Debug)]
pub(super) struct Registry {
    groups: GradualSlab<GroupId, Group>,
    by_key: GradualMap<GroupKey, GroupId>,
    by_path: GradualMap<Arc<str>, PathWatchers>,
    /// Number of recursive groups. If 0, ancestors above the parent are not looked up.
    recursive: usize,
    /// Number of watches in all groups.
    watches: usize,
}

impl Registry {
    pub(super) fn new(hash_seed: u64) -> Registry {
        Registry {
            groups: GradualSlab::default(),
            by_key: GradualMap::new(hash_seed),
            by_path: GradualMap::new(hash_seed),
            recursive: 0,
            watches: 0,
        }
    }

    /// Adds watches with the same key. Returns the slot of the first one; the others are in the slots after it. Also
    /// returns the group's `due_ms` if the group is new.
    pub(super) fn add(&mut self, key: &GroupKey, watches: &[WatchId], now_ms: u64) -> (GroupMember, Option<u64>) {
        self.watches += watches.len();
        let known = self.by_key.get(key).copied();
        let group = known.unwrap_or_else(|| self.add_group(key.clone(), now_ms));
        let entry = &mut self.groups[group];
        let slot = entry.watches.len() as u32;
        entry.watches.extend_from_slice(watches);
        entry.shared = None;
        (GroupMember { group, slot }, known.is_none().then_some(entry.due_ms))
    }

    pub(super) fn remove(&mut self, member: GroupMember) -> Removed {
        self.watches -= 1;
        let group = &mut self.groups[member.group];
        group.watches.swap_remove(member.slot as usize);
        group.shared = None;
        let moved = group.watches.get(member.slot as usize).copied();
        let emptied_due_ms = group.watches.is_empty().then(|| self.remove_group(member.group).due_ms);
        Removed { moved, emptied_due_ms }
    }

    pub(super) fn group(&mut self, group: GroupId) -> &mut Group {
        &mut self.groups[group]
    }

    pub(super) fn key(&self, group: GroupId) -> &GroupKey {
        &self.groups[group].key
    }

    pub(super) fn get(&self, group: GroupId) -> &Group {
        &self.groups[group]
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.values()
    }

    /// The groups that watch this path, with any scope.
    pub(super) fn groups_at(&self, path: &str) -> impl Iterator<Item = GroupId> {
        let watchers = self.by_path.get(path).into_iter();
        watchers.flat_map(|watchers| [&watchers.node, &watchers.children, &watchers.recursive]).flatten().copied()
    }

    pub(super) fn into_groups(self) -> impl Iterator<Item = Group> {
        self.groups.into_values()
    }

    /// The number of watches, not of groups.
    pub(super) fn len(&self) -> usize {
        self.watches
    }

    pub(super) fn is_empty(&self) -> bool {
        self.watches == 0
    }

    /// Estimated memory of the index by path.
    pub(super) fn index_bytes(&self) -> usize {
        self.by_path.len() * INDEXED_PATH_BYTES
    }

    #[cfg(test)]
    pub(super) fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// Finds the groups that match any of these changes, sorted by outbox, and stores their matches for
    /// [`Registry::take_matches`].
    pub(super) fn find(&mut self, tenants: &Tenants, changes: Changes<'_>, found: &mut Vec<GroupId>) {
        found.clear();
        if self.watches == 0 {
            return;
        }
        for index in 0..changes.len() {
            self.find_one(tenants, index as u32, changes.get(index), found);
        }
        let groups = &self.groups;
        found.sort_unstable_by_key(|group| (groups[*group].key.outbox, *group));
    }

    /// Takes the matches that [`Registry::find`] has stored.
    pub(super) fn take_matches(&mut self, group: GroupId) -> Matches {
        core::mem::take(&mut self.groups[group].matches)
    }

    fn find_one(&mut self, tenants: &Tenants, index: u32, change: ChangeRef<'_>, found: &mut Vec<GroupId>) {
        let Registry { groups, by_path, recursive, .. } = self;
        let mut ancestor = path::parent(change.path);
        let mut znode = Visibility::new(tenants, change.path);
        let mut parent = Visibility::new(tenants, ancestor.unwrap_or(change.path));
        let mut add_match = |group: GroupId, relation: Relation| {
            let entry = &mut groups[group];
            if let Some(matched) = entry.key.match_change(index, change, relation, &mut znode, &mut parent) {
                if entry.matches.is_empty() {
                    found.push(group);
                }
                entry.matches.push(matched);
            }
        };
        let changes_children = match change.kind {
            ChangeKind::Created | ChangeKind::Deleted => true,
            ChangeKind::DataChanged => false,
        };
        if let Some(watchers) = by_path.get(change.path) {
            for group in &watchers.node {
                add_match(*group, Relation::Watched);
            }
            for group in &watchers.recursive {
                add_match(*group, Relation::Watched);
            }
            if changes_children {
                for group in &watchers.children {
                    add_match(*group, Relation::Watched);
                }
            }
        }
        let mut is_parent = true;
        while let Some(at) = ancestor {
            if *recursive == 0 && !(is_parent && changes_children) {
                break;
            }
            if let Some(watchers) = by_path.get(at) {
                if is_parent && changes_children {
                    for group in &watchers.children {
                        add_match(*group, Relation::Child);
                    }
                }
                for group in &watchers.recursive {
                    add_match(*group, Relation::Watched);
                }
            }
            ancestor = path::parent(at);
            is_parent = false;
        }
    }

    fn add_group(&mut self, key: GroupKey, now_ms: u64) -> GroupId {
        let add_to_list = |watchers: &mut PathWatchers, group: GroupId| {
            let list = watchers.list(key.scope);
            list.push(group);
            (list.len() - 1) as u32
        };
        let due_ms = now_ms + u64::from(key.options.progress_ms);
        let group = Group {
            key: key.clone(),
            watches: Vec::new(),
            shared: None,
            last_sent_ms: now_ms,
            due_ms,
            matches: Matches::new(),
            list_index: 0,
        };
        let group = self.groups.insert(group);
        // The key of `by_path` shares the path of the first group.
        let list_index = match self.by_path.get_mut(&key.path) {
            Some(watchers) => add_to_list(watchers, group),
            None => add_to_list(self.by_path.get_or_default(Arc::clone(&key.path)), group),
        };
        self.groups[group].list_index = list_index;
        self.recursive += usize::from(key.scope == WatchScope::Recursive);
        self.by_key.insert(key, group);
        group
    }

    fn remove_group(&mut self, id: GroupId) -> Group {
        let group = self.groups.remove(id);
        self.by_key.remove_and_shrink(&group.key);
        self.recursive -= usize::from(group.key.scope == WatchScope::Recursive);
        let watchers = self.by_path.get_mut(&group.key.path).expect("a group is in the list of its path");
        let list = watchers.list(group.key.scope);
        list.swap_remove(group.list_index as usize);
        if let Some(moved) = list.get(group.list_index as usize) {
            self.groups[*moved].list_index = group.list_index;
        } else if watchers.is_empty() {
            self.by_path.remove_and_shrink(&group.key.path);
        }
        group
    }
}

/// The relation of a changed znode to a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relation {
    /// The watch is on the znode, or recursive on an ancestor: the znode's own tenant and ACL decide.
    Watched,
    /// The watch is on the children of the znode's parent: the parent's tenant and ACL decide.
    Child,
}

impl GroupKey {
    /// Returns the match of the change at `index`; `None` if the group does not get an event for the change. `znode`
    /// and `parent` are the visibility of the changed znode and of its parent.
    fn match_change(
        &self,
        index: u32,
        change: ChangeRef<'_>,
        relation: Relation,
        znode: &mut Visibility<'_>,
        parent: &mut Visibility<'_>,
    ) -> Option<Match> {
        if self.options.exclude.contains(change.kind) {
            return None;
        }
        let hides_previous_data = self.options.with_previous_data && !self.may_read(change.previous_acl());
        match relation {
            Relation::Watched => {
                let may_read = znode.includes(&self.caller) && self.may_read(change.acl());
                may_read.then_some(Match { change: index, shows_data: true, hides_previous_data, is_hidden: false })
            }
            Relation::Child => {
                let may_read = parent.includes(&self.caller) && self.may_read(change.parent_acl());
                may_read.then(|| {
                    let wants_data = self.options.with_data || self.options.with_previous_data;
                    let is_hidden = !znode.includes(&self.caller);
                    // Without data, this flag has no effect. It is then the same for all callers, so that their watches
                    // can share an event.
                    let shows_data = !wants_data || !is_hidden && self.may_read(change.acl());
                    Match { change: index, shows_data, hides_previous_data, is_hidden }
                })
            }
        }
    }

    pub(super) fn may_read(&self, acl: &Acl) -> bool {
        acl.is_open() || acl::permits(acl, &self.caller, Perms::READ)
    }
}
