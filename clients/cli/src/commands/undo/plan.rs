//! Makes the plan of an undo: the difference between the persistent znodes of an earlier state and the present ones.

use std::collections::{BTreeMap, HashSet};

use quorate_client::{CreateMode, TreeNode};

use super::earlier::{Earlier, is_lasting};
use super::selection::Selection;
use crate::commands::apply::plan::{Change, Plan};
use crate::commands::apply::present::{Kept, Present};
use crate::commands::export_document::ImportedZnode;
use crate::exposure::{lineage_of, parent_of};

pub(super) fn back_to<'a>(earlier: &'a Earlier, present: &'a Present, selection: &Selection) -> Plan<'a> {
    let wanted: HashSet<&str> = earlier.znodes.iter().map(|znode| znode.path.as_str()).collect();
    let untouchable = untouchable_subtrees(earlier, present, &wanted, selection);
    let mut plan = Plan::default();
    for znode in &earlier.znodes {
        match untouchable.top_above(&znode.path) {
            Some((top, Kept::Ephemeral)) if is_persistent(znode) => _ = plan.kept.insert(top, Kept::Ephemeral),
            Some((top, Kept::Unreadable)) => _ = plan.kept.insert(top, Kept::Unreadable),
            Some(_) => {}
            None => put_back(znode, present.znodes.get(&znode.path), &mut plan),
        }
    }
    plan.kept.extend(untouchable.0.iter().filter(|(_, reason)| matches!(reason, Kept::Unknown | Kept::Excluded)));
    delete_new(earlier, present, &wanted, &untouchable, &mut plan);
    plan
}

/// The tops of the subtrees in which an undo changes nothing, with the reasons.
struct Untouchable<'a>(BTreeMap<&'a str, Kept>);

impl<'a> Untouchable<'a> {
    /// The highest top at or above a path.
    fn top_above(&self, path: &str) -> Option<(&'a str, Kept)> {
        lineage_of(path).filter_map(|path| self.0.get_key_value(path)).last().map(|(top, reason)| (*top, *reason))
    }
}

fn untouchable_subtrees<'a>(
    earlier: &Earlier,
    present: &'a Present,
    wanted: &HashSet<&str>,
    selection: &Selection,
) -> Untouchable<'a> {
    let mut tops = Untouchable(BTreeMap::new());
    for (path, reason) in &present.foreign {
        if matches!(reason, Kept::Ephemeral | Kept::Unreadable | Kept::Reserved) {
            tops.0.insert(path, *reason);
        }
    }
    for (path, _) in selection.exclude.iter().filter_map(|path| present.znodes.get_key_value(path)) {
        tops.0.insert(path, Kept::Excluded);
    }
    for (path, znode) in &present.znodes {
        // The znode existed in the earlier state, so that state lacks it only because the caller could not read it.
        let was_hidden = !earlier.is_partial && !earlier.is_new(znode) && !wanted.contains(path.as_str());
        if was_hidden && tops.top_above(path).is_none() {
            tops.0.insert(path, Kept::Unknown);
        }
    }
    tops
}

fn put_back<'a>(earlier: &'a ImportedZnode, present: Option<&'a TreeNode>, plan: &mut Plan<'a>) {
    let Some(present) = present else { return plan.changes.push(Change::Create(earlier)) };
    if earlier.mode == CreateMode::Persistent && present.mode != CreateMode::Persistent {
        // A client has created the znode again as another kind, which it keeps.
        plan.kept.insert(&present.path, reason_of(present.mode));
    }
    if present.data == earlier.data {
        return plan.unchanged.push(present);
    }
    match present.mode {
        CreateMode::Persistent => plan.changes.push(Change::Update(present, earlier)),
        // The directory of a lock that has lost its value, or a parent that a client has created again.
        CreateMode::Container if is_persistent(earlier) => plan.changes.push(Change::Update(present, earlier)),
        mode => _ = plan.kept.insert(&present.path, reason_of(mode)),
    }
}

/// Deletes the persistent znodes that were created since, and the new containers that this leaves empty.
fn delete_new<'a>(
    earlier: &'a Earlier,
    present: &'a Present,
    wanted: &HashSet<&str>,
    untouchable: &Untouchable<'a>,
    plan: &mut Plan<'a>,
) {
    // For each parent, a child that stays and the reason.
    let mut staying: BTreeMap<&str, (&str, Kept)> = BTreeMap::new();
    for (top, reason) in &untouchable.0 {
        staying.extend(parent_of(top).map(|parent| (parent, (*top, *reason))));
    }
    for coming in earlier.znodes.iter().filter(|znode| !present.has_root(&znode.path)) {
        staying.extend(parent_of(&coming.path).map(|parent| (parent, (coming.path.as_str(), Kept::Later))));
    }
    let mut emptied = HashSet::new();
    // In this order, children come before their parents.
    for (path, znode) in present.znodes.iter().rev() {
        let Some(parent) = parent_of(path) else { continue };
        if wanted.contains(path.as_str()) || untouchable.top_above(path).is_some() {
            staying.entry(parent).or_insert((path, Kept::Later));
            continue;
        }
        // The history does not tell who has emptied a container, so one of a chosen txn goes with its last child.
        let is_new_container = znode.mode == CreateMode::Container && znode.stat.czxid > earlier.zxid;
        let goes_with_children = is_new_container && emptied.contains(path.as_str());
        if !earlier.is_new(znode) && !goes_with_children {
            staying.insert(parent, (path, Kept::Later));
            continue;
        }
        let is_deletable = match znode.mode {
            CreateMode::Container => emptied.contains(path.as_str()),
            mode => mode == CreateMode::Persistent,
        };
        if !is_deletable {
            staying.insert(parent, (path, reason_of(znode.mode)));
        } else if let Some(&child) = staying.get(path.as_str()) {
            plan.kept.extend([child, (path.as_str(), Kept::Parent)]);
            staying.insert(parent, (path, Kept::Parent));
        } else {
            plan.changes.push(Change::Delete(znode));
            emptied.insert(parent);
        }
    }
}

fn is_persistent(znode: &ImportedZnode) -> bool {
    is_lasting(znode.mode, znode.data.as_ref().is_some_and(|data| !data.is_empty()))
}

/// Why a znode stays as it is that is neither persistent nor ephemeral.
fn reason_of(mode: CreateMode) -> Kept {
    if mode == CreateMode::Container { Kept::Container } else { Kept::Ttl }
}
