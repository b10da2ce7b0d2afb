//! Ends watches and streams when the whole state is replaced, or a backup is restored into a tenant.
//!
//! The changes between the two states are unknown, so no events can be sent for them. Clients have to read the new
//! state and create new watches.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use quorate_tree::{Tree, acl};
use quorate_types::tenant::TENANTS;
use quorate_types::{Code, Error, OutboxId, WatchId, WatchScope, Zxid, path};

use super::Watches;
use super::event_fanout::EventFanout;
use super::job::JobKind;
use super::live::LiveWatches;
use super::registry::GroupKey;
use super::tenant_counts::TenantCounts;
use crate::history::ChangeHistory;
use crate::{Delivery, Effects, WatchItem};

impl GroupKey {
    /// Whether this is the watch of a super user, and includes znodes at or below `top`. Other callers cannot watch a
    /// tenant while it is restored, because it is suspended.
    fn looks_into(&self, top: &str) -> bool {
        let is_above = self.scope == WatchScope::Recursive && path::is_at_or_below(top, &self.path);
        (is_above || path::is_at_or_below(&self.path, top)) && acl::is_super(&self.caller)
    }

    /// Refuses a watch of znodes that a restore is replacing. So a copy keeps its content until they are complete.
    pub(super) fn check_not_being_replaced(&self, tree: &Tree) -> Result<(), Error> {
        if tree.tenant_being_replaced().is_some_and(|tenant| self.looks_into(tenant.root())) {
            let detail = "a backup is being restored into a watched tenant; try again when that is complete";
            return Err(Error::new(Code::Unavailable, detail));
        }
        Ok(())
    }

    /// Whether a restore into a tenant may have replaced watched znodes after `zxid`. It changes the tenant's record.
    pub(super) fn was_replaced_since(&self, zxid: Zxid, history: &ChangeHistory, tree: &Tree) -> bool {
        zxid < history.last_tenant_restore
            && self.looks_into(TENANTS)
            && tree.tenants().owner_of(&self.path).is_none_or(|record| zxid < record.mzxid)
    }
}

impl Watches {
    /// Ends the streaming watches of a tenant's znodes before a restore replaces the first of them. Triggers the
    /// ZooKeeper watches when the restore has ended.
    pub(super) fn follow_tenant_restore(&mut self, tree: &Tree, out: &mut Effects) {
        let tenant = tree.tenant_being_replaced();
        if tenant == self.replaced_tenant.as_ref() {
            return;
        }
        if let Some(restored) = core::mem::replace(&mut self.replaced_tenant, tenant.cloned()) {
            self.zookeeper.on_replaced(restored.root(), tree, tree.applied(), out);
            self.outdated = self.zookeeper.looking_into(restored.root());
        }
        let behind = self.streams.values().flat_map(|streams| streams.catch_up.groups()).map(|(_, group)| group);
        let groups = self.live.registry().groups().chain(behind).map(|group| (&group.key, &group.watches[..]));
        let jobs = self.streams.values().flat_map(|streams| streams.jobs.values()).filter_map(|job| match &job.kind {
            JobKind::Initial(initial) => Some((&initial.key, core::slice::from_ref(&initial.watch))),
            JobKind::Tree(_) => None,
        });
        let mut ended = BTreeMap::new();
        for (key, watches) in groups.chain(jobs) {
            if let Err(error) = key.check_not_being_replaced(tree) {
                ended.extend(watches.iter().map(|watch| ((key.outbox, *watch), error.clone())));
            }
        }
        for ((outbox, watch), error) in ended {
            let Some(resume) = self.remove(outbox, watch) else { continue };
            let item = WatchItem::Canceled { error: Some(error), resume, compacted: None };
            out.outbox.push((outbox, Delivery::to_watch(watch, item)));
        }
    }

    /// Returns the connections that have to be closed after a restore into a tenant. No event of ZooKeeper says that a
    /// whole subtree has changed, but clients with recursive watches read it again when they reconnect.
    pub(crate) fn take_outdated(&mut self) -> Vec<OutboxId> {
        core::mem::take(&mut self.outdated)
    }

    /// Handles the replacement of the state by another one at `zxid`. Streaming watches and streamed trees end.
    /// ZooKeeper watches cannot end with a reason, so each gets an event as if its znode had changed. The views of the
    /// old state no longer exist.
    pub(crate) fn on_state_replaced(&mut self, tree: &Tree, zxid: Zxid, out: &mut Effects) {
        let mut outboxes: Vec<OutboxId> = self.streams.keys().copied().collect();
        outboxes.sort_unstable();
        for outbox in outboxes {
            self.end_streams(outbox, zxid, out);
        }
        self.zookeeper.on_replaced("/", tree, zxid, out);
        let seed = self.config.hash_seed;
        self.live = LiveWatches::new(seed);
        self.fanout = EventFanout::new(seed);
        self.streams.clear();
        self.closed.clear();
        self.runnable.clear();
        self.viewing.clear();
        self.turns.clear();
        self.waiting_for_view.clear();
        self.woken.clear();
        self.abandoned.clear();
        self.streaming_by_tenant = TenantCounts::default();
        self.streaming = 0;
        self.history.push_gap(zxid, tree.last_time_ms());
    }

    fn end_streams(&self, outbox: OutboxId, zxid: Zxid, out: &mut Effects) {
        let Some(streams) = self.streams.get(&outbox) else { return };
        for job in streams.jobs.values() {
            if let JobKind::Tree(stream) = &job.kind {
                let detail = "the state was replaced while the tree was streamed; request the tree again";
                let error = Error::new(Code::Unavailable, detail);
                out.outbox.push((outbox, Delivery::Reply { tag: stream.tag, zxid, response: Err(error) }));
            }
        }
        let watches: Vec<WatchId> = streams.watches.keys().copied().collect();
        if !watches.is_empty() {
            let detail = "the whole state was replaced; read the new state and create another watch";
            let error = Some(Error::new(Code::Compacted, detail));
            // No watch can resume from before the replacement.
            let item = WatchItem::Canceled { error, resume: Zxid::ZERO, compacted: Some(zxid) };
            out.outbox.push((outbox, Delivery::Watch { watches: watches.into(), item }));
        }
    }
}
