//! `LiveWatches`: the streaming watches that get changes as soon as these are applied, and their progress markers.

use alloc::collections::BTreeSet;

use quorate_tree::Tenants;
use quorate_types::{WatchId, Zxid};

use super::event_fanout::EventFanout;
use super::registry::{GroupId, GroupKey, GroupMember, Registry};
use crate::history::Changes;
use crate::{Delivery, Effects, WatchItem};

/// Streaming watches that have caught up. Progress is tracked for [groups](super::registry), not for single watches.
#[derive(Debug)]
pub(super) struct LiveWatches {
    registry: Registry,
    /// The groups, by the time at which to check whether they need a progress marker. An event does not change that
    /// time.
    due: BTreeSet<(u64, GroupId)>,
    /// Whether the last [`LiveWatches::mark_progress`] has left groups to check.
    has_unmarked: bool,
    /// Whether the next one marks all groups, at once.
    marks_all: bool,
    now_ms: u64,
}

impl LiveWatches {
    pub(super) fn new(hash_seed: u64) -> LiveWatches {
        LiveWatches {
            registry: Registry::new(hash_seed),
            due: BTreeSet::new(),
            has_unmarked: false,
            marks_all: false,
            now_ms: 0,
        }
    }

    /// Adds watches with the same key. Returns the slot of the first one; the others are in the slots after it.
    pub(super) fn add(&mut self, key: &GroupKey, watches: &[WatchId]) -> GroupMember {
        let (member, first_due_ms) = self.registry.add(key, watches, self.now_ms);
        if let Some(due_ms) = first_due_ms {
            self.due.insert((due_ms, member.group));
        }
        member
    }

    /// Removes a watch. Returns the watch that has moved to the free slot, if any.
    pub(super) fn remove(&mut self, member: GroupMember) -> Option<WatchId> {
        let removed = self.registry.remove(member);
        if let Some(due_ms) = removed.emptied_due_ms {
            self.due.remove(&(due_ms, member.group));
        }
        removed.moved
    }

    /// Emits the changes of a txn to all matching watches.
    pub(super) fn emit(
        &mut self,
        tenants: &Tenants,
        changes: Changes<'_>,
        fanout: &mut EventFanout,
        out: &mut Effects,
    ) {
        fanout.emit(tenants, &mut self.registry, changes, self.now_ms, out);
    }

    pub(super) fn key(&self, group: GroupId) -> &GroupKey {
        self.registry.key(group)
    }

    pub(super) fn set_time(&mut self, now_ms: u64) {
        self.now_ms = self.now_ms.max(now_ms);
    }

    /// Sends a progress marker to groups without events during their interval: they have everything up to `applied`.
    /// Checks at most `groups_max` groups.
    pub(super) fn mark_progress(&mut self, applied: Zxid, groups_max: usize, out: &mut Effects) {
        if core::mem::take(&mut self.marks_all) {
            for (_, id) in &self.due {
                let group = self.registry.group(*id);
                let item = WatchItem::Progress(applied);
                out.outbox.push((group.key.outbox, Delivery::Watch { watches: group.recipients(), item }));
            }
        }
        for _ in 0..groups_max {
            let Some(id) = self.first_due() else { break };
            self.due.pop_first();
            let group = self.registry.group(id);
            let interval_ms = u64::from(group.key.options.progress_ms);
            if group.last_sent_ms + interval_ms <= self.now_ms {
                group.last_sent_ms = self.now_ms;
                let watches = group.recipients();
                out.outbox.push((group.key.outbox, Delivery::Watch { watches, item: WatchItem::Progress(applied) }));
            }
            group.due_ms = group.last_sent_ms + interval_ms;
            self.due.insert((group.due_ms, id));
        }
        self.has_unmarked = self.first_due().is_some();
    }

    pub(super) fn mark_all(&mut self) {
        self.marks_all = true;
        self.has_unmarked = true;
    }

    pub(super) fn has_unmarked(&self) -> bool {
        self.has_unmarked
    }

    fn first_due(&self) -> Option<GroupId> {
        self.due.first().filter(|(due_ms, _)| *due_ms <= self.now_ms).map(|(_, id)| *id)
    }

    pub(super) fn registry(&self) -> &Registry {
        &self.registry
    }
}
