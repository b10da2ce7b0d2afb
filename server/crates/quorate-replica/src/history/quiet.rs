//! Finds the watches that have missed nothing, without reading the changes and even after the window has dropped them.
//!
//! Invariant: a subtree is called quiet only if it is. Equal hashes can only make a quiet subtree look changed.

use alloc::vec;
use alloc::vec::Vec;
use core::hash::BuildHasher as _;

use foldhash::fast::FixedState;
use quorate_tree::Tree;
use quorate_types::{Resume, WatchScope, Zxid, path};

use super::ChangeHistory;

/// Deeper znodes count as their ancestor on this level. Each level costs every write one hash.
const LEVELS: usize = 6;

/// Slots of a table for each level. A table then takes 96 KiB, and stays in the processor's cache.
const SLOTS_MAX: usize = 1_024;

/// Maximum number of znodes whose stats one watch compares: some tens of microseconds.
const COMPARED_MAX: usize = 1_024;

/// The hashes of the paths from the top level down to a znode.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Prefixes {
    hashes: [u32; LEVELS],
    levels: usize,
}

impl Prefixes {
    pub(crate) fn of(path: &str) -> Prefixes {
        let mut prefixes = Prefixes::default();
        let mut hash = 0;
        for name in path.as_bytes().split(|byte| *byte == b'/').filter(|name| !name.is_empty()).take(LEVELS) {
            hash = FixedState::with_seed(hash).hash_one(name);
            prefixes.hashes[prefixes.levels] = (hash ^ hash >> 32) as u32;
            prefixes.levels += 1;
        }
        prefixes
    }

    fn hashes(self) -> impl Iterator<Item = usize> {
        self.hashes.into_iter().take(self.levels).map(|hash| hash as usize)
    }
}

/// The subtrees that have changes in a segment: a Bloom filter.
#[derive(Debug, Default)]
pub(super) struct ChangedSubtrees([u64; 32]);

impl ChangedSubtrees {
    pub(super) fn add(&mut self, path: Prefixes) {
        for hash in path.hashes() {
            self.0[hash >> 27] |= 1 << (hash >> 21 & 63);
        }
    }

    pub(super) fn may_contain(&self, path: Prefixes) -> bool {
        path.hashes().all(|hash| self.0[hash >> 27] & 1 << (hash >> 21 & 63) != 0)
    }
}

/// The last change in each subtree. Each level has slots of its own, so that a million names in one directory do not
/// hide that another directory is quiet.
#[derive(Debug)]
pub(super) struct LastChanges {
    anywhere: Resume,
    slots: Vec<Resume>,
    /// A power of two.
    level_slots: usize,
}

impl LastChanges {
    /// The table stays small beside a window of `history_bytes`.
    pub(super) fn new(history_bytes: usize) -> LastChanges {
        let level_slots = (history_bytes / 1_024).clamp(4, SLOTS_MAX).next_power_of_two();
        let never = Resume { zxid: Zxid::ZERO, index: 0 };
        LastChanges { anywhere: never, slots: vec![never; LEVELS * level_slots], level_slots }
    }

    /// Changes have to be added in their order.
    pub(super) fn add(&mut self, path: Prefixes, at: Resume) {
        self.anywhere = at;
        for slot in self.slots_of(path) {
            self.slots[slot] = at;
        }
    }

    fn is_quiet(&self, path: Prefixes, since: Resume) -> bool {
        self.anywhere <= since || self.slots_of(path).any(|slot| self.slots[slot] <= since)
    }

    fn slots_of(&self, path: Prefixes) -> impl Iterator<Item = usize> + use<> {
        let slots = self.level_slots;
        path.hashes().enumerate().map(move |(level, hash)| level * slots + (hash & (slots - 1)))
    }
}

impl ChangeHistory {
    /// Whether it is certain that no change after `since` concerns a watch, neither of data nor of an ACL.
    pub(crate) fn is_quiet(&self, path: &str, scope: WatchScope, since: Resume, tree: &Tree) -> bool {
        let prefixes = Prefixes::of(path);
        since >= Resume { zxid: self.known_after, index: u32::MAX }
            && self.last_without_stat.is_quiet(prefixes, since)
            && (self.last_changes.is_quiet(prefixes, since) || has_old_stats(path, scope, since, tree))
    }
}

/// For a watch that the table cannot tell from its busy neighbours or descendants.
fn has_old_stats(path: &str, scope: WatchScope, since: Resume, tree: &Tree) -> bool {
    let is_old = |zxid| Resume { zxid, index: u32::MAX } <= since;
    let Some(stat) = tree.stat(path) else {
        // If the znode had existed since, its nearest ancestor would have lost a child.
        let mut ancestors = core::iter::successors(path::parent(path), |at| path::parent(at)).take(LEVELS);
        return ancestors.find_map(|at| tree.stat(at)).is_some_and(|ancestor| is_old(ancestor.pzxid));
    };
    match scope {
        WatchScope::Node => is_old(stat.mzxid),
        WatchScope::Children => is_old(stat.pzxid),
        WatchScope::Recursive => (tree.subtree_stats(path).enumerate())
            .all(|(compared, stat)| compared < COMPARED_MAX && is_old(stat.mzxid.max(stat.pzxid))),
    }
}
