//! Decides which of the large initial states and trees are sent at the same time. Each needs a view of the tree. The
//! others wait for their turn, which tenants share fairly.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use quorate_tree::{Tenants, Tree};
use quorate_types::{Code, Error, OutboxId, TenantName};

use super::Watches;
use crate::{Effects, limits};

/// A client that takes longer to read a slice is slow. It goes on, but another one gets its turn.
const SLOW_MS: u64 = 250;

impl Watches {
    /// Takes the turns of slow clients, and gives them back to those that are fast again. Slow clients above their
    /// maximum keep their turns, so others may have to wait for them.
    pub(super) fn update_turns(&mut self, now_ms: u64, out: &mut Effects) {
        let mut slow = self.slow_viewers(now_ms);
        if slow.len() > self.config.slow_views_max {
            let has_timed_out = |(since_ms, _): &(u64, OutboxId)| now_ms - since_ms >= self.config.read_timeout_ms;
            let evicted = slow.partition_point(has_timed_out).min(self.waiting_for_view.len());
            for (_, outbox) in slow.drain(..evicted) {
                let detail = "the client paused for read_timeout_ms while others waited to read a tree; request the \
                              tree or the watch again";
                self.abort_job(outbox, Error::new(Code::Lagged, detail), out);
                self.queue(outbox);
            }
        }
        self.turns = self.viewing.clone();
        for (_, outbox) in slow.iter().take(self.config.slow_views_max) {
            self.turns.remove(outbox);
        }
    }

    /// Returns the outboxes whose views wait for slow clients, each with the start of that wait, the earliest first.
    fn slow_viewers(&mut self, now_ms: u64) -> Vec<(u64, OutboxId)> {
        let mut slow = Vec::new();
        for outbox in &self.viewing {
            let Some(blocked) = self.streams.get_mut(outbox).filter(|streams| !streams.is_queued) else { continue };
            let since_ms = *blocked.blocked_since_ms.get_or_insert(now_ms);
            if now_ms > since_ms + SLOW_MS {
                slow.push((since_ms, *outbox));
            }
        }
        slow.sort_unstable();
        slow
    }

    pub(super) fn end_viewing(&mut self, outbox: OutboxId) {
        self.viewing.remove(&outbox);
        self.turns.remove(&outbox);
    }

    /// Aborts jobs whose views pin too many old versions of znodes, because their clients read too slowly.
    pub(super) fn abort_pinning_jobs(&mut self, tree: &Tree, out: &mut Effects) {
        let bytes_max = self.old_versions_bytes_max();
        if self.viewing.is_empty() || tree.memory().views <= bytes_max {
            return;
        }
        let pins_too_much = |outbox: &OutboxId| {
            let job = self.streams.get(outbox).and_then(|streams| streams.jobs.values().next());
            job.is_some_and(|job| job.pinned_bytes(tree) > bytes_max)
        };
        let slowest: Vec<OutboxId> = self.viewing.iter().copied().filter(pins_too_much).collect();
        for outbox in slowest {
            let detail =
                "the client read too slowly while too many znodes changed; request the tree or the watch again";
            self.abort_job(outbox, Error::new(Code::Lagged, detail), out);
            self.queue(outbox);
        }
    }

    /// Aborts the trees of the past that have rolled back the most, while all of them together take too much memory.
    pub(super) fn abort_largest_rollbacks(&mut self, out: &mut Effects) {
        let bytes_max = self.old_versions_bytes_max();
        while self.rolled_back_bytes() > bytes_max {
            let Some((bytes, outbox)) = self.rollbacks().max() else { return };
            let error = if bytes > bytes_max {
                let detail = "too much of this subtree has changed since then; read smaller subtrees, or a later state";
                Error::new(Code::TooLarge, detail)
            } else {
                Error::new(Code::Throttled, "other trees of the past take the memory that this one needs; try again")
            };
            self.abort_job(outbox, error, out);
            self.queue(outbox);
        }
    }

    /// Memory of the znodes that the trees of the past have rolled back.
    pub(crate) fn rolled_back_bytes(&self) -> usize {
        self.rollbacks().map(|(bytes, _)| bytes).sum()
    }

    /// The outboxes with an open view, each after the bytes that its job has rolled back.
    fn rollbacks(&self) -> impl Iterator<Item = (usize, OutboxId)> {
        self.viewing.iter().filter_map(|outbox| {
            let job = self.streams.get(outbox)?.jobs.values().next()?;
            Some((job.rolled_back_bytes(), *outbox))
        })
    }

    fn old_versions_bytes_max(&self) -> usize {
        self.config.pinned_bytes_max.min(self.spare_memory.share_bytes)
    }

    /// Queues as many waiting outboxes as there are free views. Each outbox in `woken` will probably use one of them.
    pub(super) fn wake_waiting(&mut self, tenants: &Tenants) {
        if self.waiting_for_view.is_empty() {
            return;
        }
        let mut shares = self.view_shares(tenants, self.turns.iter().chain(&self.woken));
        let mut open = self.turns.len() + self.woken.len();
        for _ in 0..self.waiting_for_view.len() {
            if open >= self.config.views_max {
                return;
            }
            let Some(outbox) = self.waiting_for_view.pop_front() else { return };
            let Some(streams) = self.streams.get_mut(&outbox) else { continue };
            if !streams.has_work() || streams.free_outbox_bytes == 0 {
                // If the outbox has spent its budget of bytes, it is queued when its client has read them.
                streams.waiting_job = None;
                continue;
            }
            let tenant = streams.served_tenant(tenants);
            if shares.allows(open, tenant) {
                shares.add(tenant);
                open += 1;
                streams.waiting_job = None;
                self.woken.insert(outbox);
                self.queue(outbox);
            } else {
                self.waiting_for_view.push_back(outbox);
            }
        }
    }

    /// Returns the shares of the tenants, with one view for each of these outboxes.
    pub(super) fn view_shares<'a>(
        &self,
        tenants: &Tenants,
        outboxes: impl Iterator<Item = &'a OutboxId>,
    ) -> ViewShares {
        let mut shares = ViewShares::new(self.config.views_max, !tenants.is_empty());
        if shares.has_tenants() {
            for outbox in outboxes {
                shares.add(self.streams.get(outbox).and_then(|streams| streams.served_tenant(tenants)));
            }
        }
        shares
    }
}

/// How many views of the tree each tenant has open.
#[derive(Debug)]
pub(super) struct ViewShares {
    /// Maximum number of open views.
    max: usize,
    /// The views of each tenant, and of callers without one. `None` on a server without tenants.
    by_tenant: Option<BTreeMap<Option<TenantName>, usize>>,
}

impl ViewShares {
    fn new(max: usize, has_tenants: bool) -> ViewShares {
        ViewShares { max, by_tenant: has_tenants.then(BTreeMap::new) }
    }

    pub(super) fn has_tenants(&self) -> bool {
        self.by_tenant.is_some()
    }

    /// Adds an open view.
    pub(super) fn add(&mut self, tenant: Option<&TenantName>) {
        if let Some(by_tenant) = &mut self.by_tenant {
            *by_tenant.entry(tenant.cloned()).or_default() += 1;
        }
    }

    /// Whether the tenant may open another view while `open` views are open.
    pub(super) fn allows(&self, open: usize, tenant: Option<&TenantName>) -> bool {
        let is_within_share = |by_tenant: &BTreeMap<Option<TenantName>, usize>| {
            let own = by_tenant.get(&tenant.cloned()).copied().unwrap_or_default();
            own < limits::share(self.max, open, own)
        };
        open < self.max && self.by_tenant.as_ref().is_none_or(is_within_share)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_tenants(max: usize) -> ViewShares {
        let has_tenants = true;
        ViewShares::new(max, has_tenants)
    }

    #[test]
    fn each_tenant_gets_half_of_the_views_that_are_left() {
        let mut shares = with_tenants(8);
        let mut open = 0;
        let mut open_all = |tenant: Option<&str>| {
            let tenant = tenant.map(|name| TenantName::new(name).unwrap());
            let before = open;
            while shares.allows(open, tenant.as_ref()) {
                shares.add(tenant.as_ref());
                open += 1;
            }
            open - before
        };
        assert_eq!([Some("a"), Some("b"), None, Some("c"), Some("d")].map(&mut open_all), [4, 2, 1, 1, 0]);
    }

    #[test]
    fn all_views_are_free_without_tenants() {
        let has_tenants = false;
        let mut shares = ViewShares::new(2, has_tenants);
        shares.add(None);
        assert!(shares.allows(1, None) && !shares.allows(2, None));
    }
}
