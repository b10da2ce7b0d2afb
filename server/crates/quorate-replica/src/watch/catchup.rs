//! `CatchUp`: the watches of one outbox that are behind the end of the history.
//!
//! Watches at the same position form a *cohort*, with an index by path like that of the live watches. The cohort that
//! is furthest behind is processed first. When it reaches the position of another cohort, the two are merged. So the
//! history is read about once, however many watches resume. A cohort stores no events: they stay in the history.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use quorate_tree::{GradualSlab, Tenants};
use quorate_types::{WatchId, Zxid};

use super::event_fanout::EventFanout;
use super::registry::{Group, GroupKey, GroupMember, Registry, Removed};
use super::slice::Slice;
use crate::Effects;
use crate::history::{ChangeHistory, HistoryCursor, Prefixes};
use crate::outbox::own_delivery_bytes;

/// The time of all items in cohorts. It is not used, because only live watches get progress markers at intervals.
const UNUSED_TIME_MS: u64 = 0;

/// Maximum number of groups for which a cohort skips the segments without their paths. Many groups share one reading.
const SKIPPING_GROUPS_MAX: usize = 32;

/// The id of a cohort within its outbox.
pub(super) type CohortId = u32;

/// Watches at the same position in the history.
#[derive(Debug)]
struct Cohort {
    registry: Registry,
    cursor: HistoryCursor,
    /// Everything up to this txn was sent.
    sent_zxid: Zxid,
}

#[derive(Debug)]
pub(super) struct CatchUp {
    cohorts: GradualSlab<CohortId, Cohort>,
    /// The cohorts by position. No two cohorts have the same position.
    by_cursor: BTreeMap<HistoryCursor, CohortId>,
    hash_seed: u64,
}

/// The result of [`CatchUp::work`].
#[derive(Debug)]
pub(super) enum Outcome {
    /// The slice is used up, or another cohort is furthest behind now.
    Paused,
    /// The next txn needs this much memory.
    LacksRoom(usize),
    /// Two cohorts were merged: watches have moved to the cohort with this id. Each list of watches is in consecutive
    /// slots, of which the first is given.
    Merged(CohortId, Vec<(GroupMember, Vec<WatchId>)>),
    /// Watches have reached the end of the history.
    CaughtUp(Vec<Group>),
    /// The history has moved past the watches.
    Lost { groups: Vec<Group>, sent_zxid: Zxid },
}

impl CatchUp {
    pub(super) fn new(hash_seed: u64) -> CatchUp {
        CatchUp { cohorts: GradualSlab::default(), by_cursor: BTreeMap::new(), hash_seed }
    }

    /// Adds a watch at `cursor` whose client has everything up to `sent_zxid`.
    pub(super) fn add(
        &mut self,
        cursor: HistoryCursor,
        sent_zxid: Zxid,
        key: &GroupKey,
        watch: WatchId,
    ) -> (CohortId, GroupMember) {
        let cohorts = &mut self.cohorts;
        let hash_seed = self.hash_seed;
        let id = *self
            .by_cursor
            .entry(cursor)
            .or_insert_with(|| cohorts.insert(Cohort { registry: Registry::new(hash_seed), cursor, sent_zxid }));
        let cohort = &mut cohorts[id];
        cohort.sent_zxid = cohort.sent_zxid.max(sent_zxid);
        let (member, _) = cohort.registry.add(key, &[watch], UNUSED_TIME_MS);
        (id, member)
    }

    /// Removes a watch. Returns the watch that has moved to the free slot, if any, and the txn up to which everything
    /// was sent to the removed one.
    pub(super) fn remove(&mut self, id: CohortId, member: GroupMember) -> (Option<WatchId>, Zxid) {
        let cohort = &mut self.cohorts[id];
        let Removed { moved, .. } = cohort.registry.remove(member);
        let sent_zxid = cohort.sent_zxid;
        if cohort.registry.is_empty() {
            let cohort = self.cohorts.remove(id);
            self.by_cursor.remove(&cohort.cursor);
        }
        (moved, sent_zxid)
    }

    /// Each group, after the txn up to which everything was sent to it.
    pub(super) fn groups(&self) -> impl Iterator<Item = (Zxid, &Group)> {
        let cohorts = self.by_cursor.values().map(|id| &self.cohorts[*id]);
        cohorts.flat_map(|cohort| cohort.registry.groups().map(|group| (cohort.sent_zxid, group)))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_cursor.is_empty()
    }

    /// Processes the cohort that is furthest behind, until the slice is used up or another cohort is as far behind.
    pub(super) fn work(
        &mut self,
        tenants: &Tenants,
        history: &ChangeHistory,
        fanout: &mut EventFanout,
        slice: &mut Slice,
        out: &mut Effects,
    ) -> Outcome {
        let Some((_, id)) = self.by_cursor.pop_first() else { return Outcome::Paused };
        let next = self.by_cursor.first_key_value().map(|(cursor, _)| *cursor);
        let cohort = &mut self.cohorts[id];
        let Some(mut reader) = history.read(cohort.cursor) else {
            let Cohort { registry, sent_zxid, cursor: _ } = self.cohorts.remove(id);
            return Outcome::Lost { groups: registry.into_groups().collect(), sent_zxid };
        };
        let groups = cohort.registry.groups().take(SKIPPING_GROUPS_MAX + 1);
        let paths: Vec<_> = groups.map(|group| Prefixes::of(&group.key.path)).collect();
        let mut outcome = Outcome::Paused;
        while slice.has_budget() && next.is_none_or(|cursor| cohort.cursor < cursor) {
            if let Some(skipped) = (paths.len() <= SKIPPING_GROUPS_MAX).then(|| reader.skip_others(&paths)).flatten() {
                cohort.cursor = reader.cursor();
                cohort.sent_zxid = cohort.sent_zxid.max(skipped);
                slice.charge(1, 0);
                continue;
            }
            let Some((zxid, changes)) = reader.next() else {
                let cohort = self.cohorts.remove(id);
                return Outcome::CaughtUp(cohort.registry.into_groups().collect());
            };
            let first = out.outbox.len();
            fanout.emit(tenants, &mut cohort.registry, changes, UNUSED_TIME_MS, out);
            let bytes = out.outbox[first..].iter().map(|(_, delivery)| own_delivery_bytes(delivery)).sum();
            if bytes > slice.available_bytes {
                out.outbox.truncate(first);
                slice.charge(changes.len(), 0);
                outcome = Outcome::LacksRoom(bytes);
                break;
            }
            slice.charge_deliveries(changes.len(), &out.outbox[first..]);
            cohort.cursor = reader.cursor();
            cohort.sent_zxid = cohort.sent_zxid.max(zxid);
        }
        // The cohort reads whole txns. So it passes cohorts that resume within a txn, and may meet any later one.
        match self.by_cursor.insert(cohort.cursor, id) {
            Some(other) => self.merge(id, other),
            None => outcome,
        }
    }

    /// Merges two cohorts that have met, by moving the watches of the smaller one.
    fn merge(&mut self, one: CohortId, other: CohortId) -> Outcome {
        let (small, large) = if self.cohorts[one].registry.len() <= self.cohorts[other].registry.len() {
            (one, other)
        } else {
            (other, one)
        };
        let Cohort { registry, cursor, sent_zxid } = self.cohorts.remove(small);
        let into = &mut self.cohorts[large];
        into.sent_zxid = into.sent_zxid.max(sent_zxid);
        self.by_cursor.insert(cursor, large);
        let moved = registry
            .into_groups()
            .map(|group| {
                let (first, _) = into.registry.add(&group.key, &group.watches, UNUSED_TIME_MS);
                (first, group.watches)
            })
            .collect();
        Outcome::Merged(large, moved)
    }
}
